// Each program has a process of its own, because fake timers and the resolution of imports belong to one.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

describe("a program with the client", () => {
  let endpoint = "";
  before(async () => void (endpoint = (await startCluster({ nodes: 1 })).endpoint("n1")));

  async function run(body: string): Promise<{ stdout: string; stderr: string }> {
    const program = `import { connect } from "@raftkv/client";
      const client = await connect({ endpoints: "${endpoint}", timeoutMs: 60000 });
      ${body};
      await client.close();`;
    const cwd = new URL("..", import.meta.url);
    return promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], { cwd });
  }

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
