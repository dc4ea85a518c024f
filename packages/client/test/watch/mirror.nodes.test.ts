import { append, del, put } from "@raftkv/client";
import { PATIENCE_MS, codeOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { z } from "zod";
import { realCluster } from "../support/real-cluster.js";

describe("A mirror", () => {
  const real = realCluster({ nodes: 1 });

  it("shows typed values, reports each transaction once, and keeps the last valid value", async () => {
    const client = real.client.namespace("typed/");
    // Of these three keys, the second has a value that is not JSON, and the third, "f/\xff", is not UTF-8.
    await client
      .txn()
      .then(put("f/a", "1"), put("f/bad", "one"), put(Uint8Array.of(102, 47, 255), "1"))
      .commit();
    const [changes, invalid]: [unknown[], string[]] = [[], []];
    const flags = await client.mirror(
      { prefix: "f/" },
      {
        schema: z.number(),
        onChange: (all) => changes.push(all),
        onInvalid: (key, { code }) => invalid.push(`${key} ${code}`),
      },
    );
    const first: number | undefined = flags.get("f/a");
    expect([first, flags.size, flags.has("f/bad")]).to.deep.equal([1, 1, true]);
    expect(() => flags.get("f/bad"))
      .to.throw()
      .with.property("code", "INVALID_VALUE");
    await client
      .txn()
      .then(
        put("f/a", "true"),
        put("f/b", "2"),
        put("f/.raftkv-types", "{}"),
        append("f/stream", [{ body: "x" }]),
      )
      .commit();
    await client.put("f/b", "2");
    await flags.reach((await client.txn().then(del("f/bad")).commit()).revision);
    expect(Object.fromEntries(flags)).to.deep.equal({ "f/a": 1, "f/b": 2 });
    await flags.reach((await client.delete("f/a")).revision);
    expect([flags.get("f/a"), flags.get("f/bad"), flags.has("f/bad")]).to.deep.equal([
      undefined,
      undefined,
      false,
    ]);
    expect(changes).to.deep.equal([
      [{ key: "f/b", value: 2, previous: undefined }],
      [{ key: "f/a", value: undefined, previous: 1 }],
    ]);
    expect(invalid).to.deep.equal(["f/bad", "f/\uFFFD", "f/a"].map((key) => `${key} INVALID_VALUE`));
    await flags[Symbol.asyncDispose]();
  });

  it("reaches a revision that changed nothing in its range, but not a future one", async () => {
    const { client } = real;
    await client.stream("idle/stream").append([{ body: "x" }]);
    const idle = await client.mirror({ prefix: "idle/" });
    const { revision } = await client.put("elsewhere", "v");
    await idle.reach(revision);
    expect(idle.revision).to.equal(revision);
    expect(await codeOf(idle.reach(revision + 1000))).to.equal("FUTURE_REVISION");
    expect(await codeOf(idle.reach(undefined as never))).to.equal("INVALID_ARGUMENT");
    idle.close();
    expect([await codeOf(idle.reach(revision + 1)), idle.connected, idle.size]).to.deep.equal([
      "CLOSED",
      false,
      0,
    ]);
  });

  it("ends with TOO_LARGE beyond maxBytes", async () => {
    const { client } = real;
    await client.put("big/a", "12345");
    expect(await codeOf(client.mirror({ prefix: "big/" }, { maxBytes: 9 }))).to.equal("TOO_LARGE");
    const big = await client.mirror({ prefix: "big/" }, { maxBytes: 10 });
    await big.reach((await client.txn().then(put("big/b", "54321"), del("big/a")).commit()).revision);
    expect(big.get("big/b")).to.equal("54321");
    expect(await codeOf(big.reach((await client.put("big/c", "")).revision))).to.equal("TOO_LARGE");
    expect(() => big.get("big/b")).to.throw("maxBytes");
  });

  it("keeps its contents in an outage, goes on afterwards, and ends with its client", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const client = await cluster.connect({ timeoutMs: 300 });
    const patient = { timeoutMs: PATIENCE_MS };
    await client.put("k", "before", patient);
    const all = await client.mirror({ prefix: "" }, patient);
    await cluster.kill("n1");
    await until("the mirror notices the outage", () => !all.connected);
    expect(all.get("k")).to.equal("before");
    await cluster.start("n1");
    await client.put("k", "after", patient);
    await until("the mirror follows again", () => all.connected && all.get("k") === "after");
    await client.close();
    expect([all.signal.reason.code, all.get("k")]).to.deep.equal(["CLOSED", "after"]);
  });
});
