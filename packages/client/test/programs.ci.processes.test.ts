// Each program has a process of its own, because warnings, fake timers and the resolution of imports belong to one.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

describe("a program with the client", () => {
  let endpoint = "";
  before(async () => void (endpoint = (await startCluster({ nodes: 1 })).endpoint("n1")));

  async function run(body: string): Promise<{ stdout: string; stderr: string }> {
    const program = `import { compare, connect, get, put, txn as nested } from "@raftkv/client";
      const client = await connect({ endpoints: "${endpoint}", timeoutMs: 60000 });
      const txn = client.txn(), isNew = compare("k").version.equals(0);
      ${body};
      await client.close();`;
    const cwd = new URL("..", import.meta.url);
    return promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], { cwd });
  }

  const SLIPS = [
    ["then", 'for (const key of "ab") txn.then(put(key, "1")); await txn.commit(); await txn.commit()'],
    ["then", 'for (const key of "ab") txn.then(put(key, "1")); await txn.then(get("a")).commit()'],
    [
      "then",
      'for (const key of "ab") txn.then(put(key, "1")); const one = txn.then(get("a")); one.build(); await one.commit()',
    ],
    ["if", 'txn.if(isNew); await txn.then(put("a", "1")).commit()'],
    ["if", 'txn.if(isNew).then(put("a", "1")); await txn.commit()'],
    ["else", 'const inner = nested(); inner.else(get("a")); await txn.then(inner).commit()'],
  ] as const;
  for (const [method, body] of SLIPS)
    it(`is warned once, with the mend, of: ${body}`, async () => {
      const { stderr } = await run(body);
      expect(stderr.match(/RAFTKV_DROPPED_STEP/g)).to.have.length(1);
      expect(stderr).to.contain(`txn = txn.${method}(`);
    });

  it("is not warned of a template, or of a loop that keeps each step", async () => {
    const { stderr } = await run(`const base = txn.if(isNew);
      const variants = [..."abc"].map((key) => base.then(put(key, "1")));
      await base.commit();
      for (const variant of variants) await variant.commit();
      await base.else(get("k")).commit();
      let filled = client.txn();
      for (const key of "ab") filled = filled.then(put(key, "1"));
      filled.if(...[]);
      await filled.commit()`);
    expect(stderr).to.equal("");
  });

  it("is not warned of a spare variant, of a template in steady use, or of a list that is committed slowly or backwards", async () => {
    const { stderr } = await run(`const spare = txn.then(put("a", "1"));
      for (let at = 0; at < 20; at += 1) await txn.then(put("a", String(at))).commit();
      const other = client.txn(), unused = other.else(get("a"));
      await other.else(...[]).commit();
      const stacked = client.txn(), stack = [..."abcdefgh"].map((key) => stacked.then(put(key, "1")));
      while (stack.length > 2) await stack.pop().commit();
      const base = client.txn();
      for (const prepared of [..."abcdefgh"].map((key) => base.then(put(key, "1")))) {
        await prepared.commit();
        await client.get("a");
      }`);
    expect(stderr).to.equal("");
  });

  it("refuses to load with a msgpackr that cannot write into a given buffer", async () => {
    const program = `import { createRequire } from "node:module";
      const { Packr } = createRequire(import.meta.resolve("@raftkv/protocol"))("msgpackr/index-no-eval");
      Packr.prototype.useBuffer = (buffer) => { throw new TypeError("as in 1.11.2"); };
      await import("@raftkv/client").catch(({ code }) => console.log(code));`;
    const cwd = new URL("..", import.meta.url);
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], {
      cwd,
    });
    expect(stdout).to.equal("UNSUPPORTED_PLATFORM\n");
  });

  it("keeps a lock while fake timers leap a day, and ends by itself (C33)", async () => {
    const { stdout } = await run(`const { install } = await import("@sinonjs/fake-timers");
      const lock = await client.lock("l", { ttlSeconds: 600 }), clock = install();
      clock.tick(86_400_000);
      const isHeld = lock.remainingMs > 0;
      await client.get("k");
      clock.uninstall();
      console.log(isHeld, lock.remainingMs > 0, lock.signal.aborted)`);
    expect(stdout).to.equal("true true false\n");
  });

  it("connects if its imports resolve as in a browser, as under Jest with jsdom", async () => {
    const hooks = `export const resolve = (name, context, next) =>
      next(name, name === "ws" ? { ...context, conditions: ["browser"] } : context);`;
    const program = `(await import("node:module")).register(${JSON.stringify(`data:text/javascript,${encodeURIComponent(hooks)}`)});
      const client = await (await import("@raftkv/client")).connect({ endpoints: "${endpoint}", timeoutMs: 60000 });
      console.log(await client.get("none"));
      await client.close();`;
    const cwd = new URL("..", import.meta.url);
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], {
      cwd,
    });
    expect(stdout).to.equal("null\n");
  });
});
