import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { runInNewContext } from "node:vm";
import * as ours from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import { failure, withFakeNodes } from "./support/help.js";

/** Installs the client and the protocol once more below `directory`, and loads that copy. */
async function loadCopy(directory: string): Promise<typeof ours> {
  const folderOf = (name: string): string =>
    dirname(createRequire(import.meta.url).resolve(`${name}/package.json`));
  const modules = join(directory, "node_modules");
  const filter = (path: string): boolean => !/\.(?:map|ts|tsbuildinfo)$/.test(path);
  for (const name of ["@raftkv/base", "@raftkv/client", "@raftkv/protocol"]) {
    for (const part of ["package.json", "dist"]) {
      cpSync(join(folderOf(name), part), join(modules, name, part), { recursive: true, filter });
    }
  }
  symlinkSync(folderOf("ws"), join(modules, "ws"));
  symlinkSync(
    join(folderOf("@raftkv/protocol"), "node_modules"),
    join(modules, "@raftkv/protocol/node_modules"),
  );
  return (await import(pathToFileURL(join(modules, "@raftkv/client/dist/index.js")).href)) as typeof ours;
}

describe("two copies of the library in one program", () => {
  let directory: string;
  let theirs: typeof ours;

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "raftkv-copy-"));
    theirs = await loadCopy(directory);
    expect(theirs.RaftKvError).not.to.equal(ours.RaftKvError);
  });
  after(() => rmSync(directory, { recursive: true, force: true }));
  withFakeNodes();

  it("accept each other's transactions, compares, operations and leases", async () => {
    const { connect, leader } = await fakeCluster();
    const client = await connect();
    const other = await theirs.connect({ endpoints: [leader.address] });
    try {
      const lease = await other.lease({ ttlSeconds: 60 });
      const inner = theirs
        .txn()
        .if(ours.compare("a").version.equals(0))
        .then(theirs.put("a", "1", { lease }));
      const { results } = await client
        .txn()
        .if(theirs.compare("b").version.equals(0))
        .then(inner, theirs.txn().else(ours.txn()))
        .then(ours.put("b", "2", { lease }))
        .commit();
      expect(results.map(({ kind }) => kind)).to.deep.equal(["txn", "txn", "put"]);
      await client.appender().append([theirs.del("b")]);
      expect((await other.getRange({ prefix: "" })).entries.map((kv) => [kv.key, kv.lease])).to.deep.equal([
        ["a", lease.id],
      ]);
    } finally {
      await other.close();
    }
  });

  it("recognize each other's errors with instanceof, and distinguish the subclasses", () => {
    class OwnError extends theirs.RaftKvError {
      override readonly name = "OwnError";
    }
    const kinds = (error: unknown): boolean[] =>
      [ours.RaftKvError, ours.ProtocolError, OwnError].map((kind) => error instanceof kind);
    expect(kinds(new theirs.RaftKvError("TIMEOUT", "late"))).to.deep.equal([true, false, false]);
    expect(kinds(new theirs.ProtocolError("bad"))).to.deep.equal([true, true, false]);
    expect(kinds(new OwnError("TIMEOUT", "late"))).to.deep.equal([true, false, true]);
    expect(new ours.RaftKvError("TIMEOUT", "late")).to.be.instanceOf(theirs.RaftKvError);
    const fields = { name: "RaftKvError", code: "TIMEOUT", outcomeKnown: true };
    for (const other of [
      null,
      undefined,
      "TIMEOUT",
      fields,
      Object.assign(new Error("other"), { code: "TIMEOUT" }),
    ]) {
      expect(kinds(other)).to.deep.equal([false, false, false]);
    }
  });
});

describe("arguments from another vm context, as under Jest", () => {
  withFakeNodes();

  const foreign = (code: string): never => runInNewContext(code) as never;

  it("are taken as keys, values, ranges and options", async () => {
    const client = await (await fakeCluster()).connect();
    const key: Uint8Array = foreign("new Uint8Array([0, 107, 0]).subarray(1, 2)");
    await client.put(key, foreign("new Uint8Array([118])"), foreign("({ timeoutMs: 30000 })"));
    expect((await client.get(key))?.toJSON?.()).to.include({ key: "k", value: "v" });
    expect(await client.count({ prefix: key })).to.equal(1);
    await client.stm(async (tx) => tx.put("copy", (await tx.get(key))?.value ?? ""));
    const { succeeded } = await client
      .txn()
      .if(ours.compare(key).version.equals(1))
      .then(ours.del(key))
      .commit();
    expect(succeeded).to.equal(true);
    expect((await client.get("copy"))?.text()).to.equal("v");
  });

  it("work when the global Uint8Array and Error come from another context than Buffer", async () => {
    const { connect } = await fakeCluster();
    const own = { Uint8Array, Error };
    Object.assign(globalThis, foreign("({ Uint8Array, Error })"));
    try {
      const client = await connect();
      const value = "v".repeat(100_000);
      await client.put("text", value);
      await client
        .txn()
        .then(ours.put(Buffer.from("bytes"), Buffer.from(value)), ours.put("more", value))
        .commit();
      const { entries } = await client.getRange({ prefix: "" });
      expect(entries.map((kv) => kv.text())).to.deep.equal([value, value, value]);
    } finally {
      Object.assign(globalThis, own);
    }
  });

  it("are validated like any other arguments", async () => {
    const client = await (await fakeCluster()).connect();
    await failure(client.put("k", foreign("new Uint16Array(1)")), "INVALID_ARGUMENT");
    await failure(client.put("k", "v", foreign("({ previous: true, ttl: 1 })")), "INVALID_ARGUMENT");
  });
});
