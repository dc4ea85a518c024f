import { compare, connect, del, get, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expiringKeysAt } from "@raftkv/client/internal";
import { PATIENCE_MS } from "@raftkv/kit";
import { expect } from "chai";
import { failure } from "./support/help.js";
import { all, realCluster } from "./support/real-cluster.js";
import { warningsOf } from "./support/warnings.js";

/** Passes a value as JavaScript would, without types. */
const js = (value: unknown): never => value as never;

const ALL = ["a", "o/1", "o/2", "o/3", "z"];
const WHOLE_PREFIX = { prefix: "o/" };

describe("a range with a prefix and also a start or an end", () => {
  const real = realCluster({ nodes: 1 });
  let client: Client;
  let tests = 0;

  beforeEach(async () => {
    client = real.client.namespace(`${(tests += 1)}/`);
    await client
      .txn()
      .then(...ALL.map((key) => put(key, key)))
      .commit();
  });

  const keysOf = ({ entries }: { entries: readonly { key: unknown }[] }): unknown[] =>
    entries.map(({ key }) => key);
  const remainingKeys = async (): Promise<unknown[]> => keysOf(await client.getRange({ prefix: "" }));
  const refusal = async (call: () => unknown): Promise<string> =>
    (await failure((async () => call())(), "INVALID_ARGUMENT")).message;

  it("reads, compares, watches and mirrors only the keys within the bounds", async () => {
    const middle = { prefix: "o/", start: "o/2", end: "o/3" };
    const warnings = await warningsOf(async () => {
      expect(keysOf(await client.getRange({ prefix: "o/", start: "o/1\0" }))).to.deep.equal(["o/2", "o/3"]);
      expect(keysOf(await client.getRange({ prefix: "o/", end: "o/2" }))).to.deep.equal(["o/1"]);
      expect(await client.count({ prefix: "o/", start: "o/", end: "o0" })).to.equal(3);
      const txn = client
        .txn()
        .if(compare(middle).value.equals("o/2"))
        .then(get(middle, { countOnly: true }));
      expect((await txn.commit()).results[0]).to.include({ count: 1 });
      const mirror = await client.mirror(middle, js({ onInvalid: () => undefined }));
      const watch = client.watch(middle);
      await watch.started;
      for (const key of ALL) await client.put(key, "1");
      for await (const { key } of watch) {
        expect(key).to.equal("o/2");
        break;
      }
      expect([mirror.has("o/1"), mirror.has("o/3")]).to.deep.equal([false, false]);
      mirror.close();
    });
    expect(warnings).to.deep.equal([]);
  });

  it("deletes only the keys within the bounds", async () => {
    await client.delete({ prefix: "o/", end: "o/2" });
    await client
      .txn()
      .then(del({ prefix: Buffer.from("o/"), start: Buffer.from("o/3") }))
      .commit();
    expect(await remainingKeys()).to.deep.equal(["a", "o/2", "z"]);
  });

  it("grants only the keys within the bounds", async () => {
    await real.client.auth.addRole("narrow");
    await real.client.auth.allow("narrow", "read", { prefix: "o/", end: "o/2" });
    const { permissions } = await real.client.auth.role("narrow");
    expect(permissions.map(({ range }) => Buffer.from(range.end ?? []).toString())).to.deep.equal(["o/2"]);
  });

  it("refuses a bound outside the prefix", async () => {
    for (const bound of [{ end: "2" }, { end: "p" }, { start: "a" }, { start: "o0" }]) {
      const keys = js({ ...WHOLE_PREFIX, ...bound });
      for (const call of [
        () => client.delete(keys),
        () => del(keys),
        () => client.count(keys),
        () => client.auth.allow("r", "read", keys),
      ])
        expect(await refusal(call)).to.include("outside it");
    }
    expect(await refusal(() => client.delete({ prefix: "o/", end: "o/" }))).to.include("before its start");
    expect(await remainingKeys()).to.deep.equal(ALL);
  });

  it("refuses an unsupported field if ignoring it would destroy or expose more than was meant", async () => {
    // Each row has the field that the error must name, and a call that passes it.
    const cases: readonly (readonly [string, () => unknown])[] = [
      ["end", () => client.delete(WHOLE_PREFIX, js({ end: "o/2" }))],
      ["end", () => client.delete({ start: "o/" }, js({ end: "o0" }))],
      ["prefix", () => client.delete({ prefix: "" }, js(WHOLE_PREFIX))],
      ["to", () => client.delete(js({ ...WHOLE_PREFIX, to: "o/2" }))],
      ["ned", () => client.delete(js({ ...WHOLE_PREFIX, ned: "o/2" }))],
      ["lt", () => client.delete(js({ start: "o/", lt: "o/2" }))],
      ["limit", () => client.delete(WHOLE_PREFIX, js({ limit: "1" }))],
      ["maxModRevision", () => client.delete(WHOLE_PREFIX, js({ maxModRevision: 1 }))],
      ["minCreateRevision", () => del(js({ ...WHOLE_PREFIX, minCreateRevision: 9 }))],
      ["revision", () => client.delete(WHOLE_PREFIX, js({ revision: 1 }))],
      ["countOnly", () => del(WHOLE_PREFIX, js({ countOnly: true }))],
      ["dryRun", () => client.delete(WHOLE_PREFIX, js({ dryRun: true }))],
      [
        "dryRun",
        () =>
          client
            .txn()
            .then(del(WHOLE_PREFIX))
            .commit(js({ dryRun: true })),
      ],
      ["ifVersion", () => client.delete("a", js({ ifVersion: 7 }))],
      ["onlyIfExists", () => client.put("new", "v", js({ onlyIfExists: true }))],
      ["NX", () => client.put("a", "v", js({ NX: true }))],
      ["expiresIn", () => client.put("new", "v", js({ expiresIn: 60 }))],
      ["keepTtl", () => client.put("a", "v", js({ keepTtl: "true" }))],
      ["fence", () => client.stream("s").trim(1, js({ fence: "7" }))],
      ["olderThanMs", () => client.queue("q").purge("all", js({ olderThanMs: 5 }))],
      ["ttlSeconds", () => client.auth.grant("u", "r", js({ ttlSeconds: 60 }))],
      ["end", () => client.auth.allow("r", "read", WHOLE_PREFIX, js({ end: "o/2" }))],
      ["witness", () => client.members.add("n2", js({ peer: "127.0.0.1:1", witness: "true" }))],
    ];
    for (const [name, call] of cases) expect(await refusal(call)).to.include(`"${name}"`);
    expect(await remainingKeys()).to.deep.equal(ALL);
  });

  it("accepts the fields of a record, and a bound in the options that only repeats the range", async () => {
    await client.put("z", "v", js({ key: "z", expires: 1 }));
    await client.delete({ prefix: "o/1" }, js({ prefix: "o/" }));
    const query = { prefix: "o/", end: "o/3" };
    await client.delete(query, js(query));
    expect(await remainingKeys()).to.deep.equal(["a", "o/3", "z"]);
  });
});

describe("a user who was granted a narrowed prefix", () => {
  const real = realCluster({ nodes: 1 });

  it("sees the past times to live of those keys only (A3)", async () => {
    const { auth } = real.client;
    await real.client.put("o/1", "v", { ttlSeconds: 600 });
    const { revision } = await real.client.put("o/2", "v", { ttlSeconds: 600 });
    for (const name of ["root", "ann"]) await auth.addUser(name, "a password");
    await auth.addRole("narrow");
    await auth.allow("narrow", "read", { prefix: "o/", end: "o/2" });
    await auth.grant("root", "root");
    await auth.grant("ann", "narrow");
    await auth.enable({ force: true });
    const ann = await connect({
      endpoints: real.cluster.endpoints,
      user: "ann",
      password: "a password",
      timeoutMs: PATIENCE_MS,
    });
    const upTo = (end: string) =>
      all(expiringKeysAt(ann, { start: Buffer.from("o/"), end: Buffer.from(end) }, { revision }));
    try {
      expect(await upTo("o/2")).to.have.length(1);
      await failure(upTo("o0"), "PERMISSION_DENIED");
    } finally {
      await ann.close();
    }
  });
});
