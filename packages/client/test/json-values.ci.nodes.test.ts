import { put } from "@raftkv/client";
import type { Schema } from "@raftkv/client";
import { until, codeOf } from "@raftkv/kit";
import { expect } from "chai";
import { z } from "zod";
import { all, realCluster } from "./support/real-cluster.js";

describe("client.json()", () => {
  const real = realCluster({ nodes: 1 });
  const schema = z.object({
    name: z.string(),
    visits: z.number().default(0),
    at: z.coerce.date().optional(),
  });
  let made = 0;
  const fresh = () => {
    const prefix = `json-${(made += 1)}/`;
    return { prefix, users: real.client.json({ prefix, schema }) };
  };

  it("leaves the entries of locks out of its listings, but no value that is named after its lease", async () => {
    const { prefix, users } = fresh();
    for (const name of ["6", "7", "8"]) await users.put(name, { name });
    const lease = await real.client.lease({ ttlSeconds: 600 });
    const own = `9/${lease.id.toString(16)}`;
    await users.put(own, { name: own }, { lease });
    await real.client.put(`${prefix}6/${lease.id.toString(16)}`, "", { lease });
    await real.client.lock(`${prefix}7`);
    await real.client.election(`${prefix}z`).campaign("a leader");
    const namesOf = (entries: readonly (readonly [string, unknown])[]) => entries.map(([name]) => name);
    expect(namesOf(await all(users.entries()))).to.deep.equal(["6", "7", "8", own]);
    expect(namesOf(await all(users.entries({ limit: 3 })))).to.deep.equal(["6", "7", "8"]);
    const first = await users.page({ limit: 2 });
    const second = await users.page({ limit: 2, after: first.next });
    expect([namesOf(first.entries), namesOf(second.entries), second.next]).to.deep.equal([
      ["6", "7"],
      ["8", own],
      null,
    ]);
    await real.client.put(`${prefix}7/00000000000001`, "");
    expect(await codeOf(users.page())).to.equal("INVALID_VALUE");
  });

  it("does not write back a number of another language's program that JavaScript would round", async () => {
    const values = real.client.json<object>({ prefix: "é/" });
    const changes = [
      () => values.update("n", (value) => ({ ...value, seen: true })),
      () => real.client.stm(async (tx) => values.in(tx).put("n", { ...(await values.in(tx).get("n")) })),
    ];
    for (const change of changes) {
      for (const number of [
        "9007199254740993",
        "-1152921504606846976",
        "0.12345678901234567891",
        "1e400",
        "1E-400",
      ]) {
        await real.client.put("é/n", `{"id":${number}}`);
        expect(await codeOf(change()), number).to.equal("INVALID_VALUE");
        expect((await real.client.get("é/n"))?.text()).to.equal(`{"id":${number}}`);
      }
      const exact =
        '[9007199254740992,0.30000000000000004,0.10000000000000001,1.0,0,1e300,"\\"9007199254740993"]';
      await real.client.put("é/n", `{"list":${exact}}`);
      await change();
      expect(await values.get("n")).to.deep.include({ list: JSON.parse(exact) as unknown });
    }
  });

  it("does not move such a number to another key, but writes other values beside it", async () => {
    const values = real.client.json<object>({ prefix: "moves/" });
    await real.client.put("moves/big", '{"id":12345678901234567891}');
    const copy = (change: (value: object | null) => object) =>
      real.client.stm(async (tx) => values.in(tx).put("copy", change(await values.in(tx).get("big"))));
    expect(await codeOf(copy((value) => ({ value })))).to.equal("INVALID_VALUE");
    await copy(() => ({ id: Number.MAX_SAFE_INTEGER }));
    expect(await values.delete("copy", { id: "copy" } as object)).to.equal(true);
  });

  it("reads values back with the schema's type, defaults and transformations", async () => {
    const { prefix, users } = fresh();
    await users.put("7", { name: "Alice", at: new Date(5) });
    const user = await users.get("7");
    const visits: number | undefined = user?.visits;
    expect([visits, user?.at]).to.deep.equal([0, new Date(5)]);
    expect((await real.client.get(`${prefix}7`))?.json().name).to.equal("Alice");
    expect([await users.delete("7"), await users.delete("7"), await users.get("7")]).to.deep.equal([
      true,
      false,
      null,
    ]);
  });

  it("refuses to write a value that a reader would reject", async () => {
    const { prefix, users } = fresh();
    const cyclic: Record<string, unknown> = {};
    cyclic["self"] = cyclic;
    for (const value of [{ name: 1 }, { name: "a", visits: Number.NaN }, undefined, 1n, cyclic])
      expect(await codeOf(users.put("bad", value as never))).to.equal("INVALID_VALUE");
    for (const value of [Promise.resolve(1), { inner: new Map([[1, 2]]) }])
      expect(await codeOf(real.client.json({ prefix }).put("bad", value))).to.equal("INVALID_VALUE");
    expect(await real.client.count({ prefix })).to.equal(0);
  });

  it("names the key and the field of a bad value, and never quotes the value", async () => {
    const { prefix, users } = fresh();
    await real.client
      .txn()
      .then(
        put(`${prefix}a`, '{"name":5}'),
        put(`${prefix}b`, "secret"),
        put(`${prefix}c`, Uint8Array.of(34, 255, 34)),
      )
      .commit();
    const messages = await Promise.all(
      ["a", "b", "c"].map((name) => users.get(name).catch(({ message }) => message)),
    );
    expect(messages[0]).to.include(`"${prefix}a" does not match the schema: name: `);
    expect(messages.slice(1)).to.deep.equal(
      ["b", "c"].map((name) => `the value of "${prefix}${name}" is not JSON in UTF-8`),
    );
  });

  it("KeyValue.json() accepts a byte order mark and a final CRLF", async () => {
    await real.client.put("saved", "\uFEFF[1]\r\n");
    expect((await real.client.get("saved"))?.json()).to.deep.equal([1]);
  });

  it("updates a value atomically, and keeps its TTL", async () => {
    const { prefix, users } = fresh();
    await users.put("7", { name: "Alice" }, { ttlSeconds: 3600 });
    const visit = (name: string) => users.update(name, (user) => ({ name, visits: (user?.visits ?? 0) + 1 }));
    await Promise.all(["7", "7", "7", "8", "8"].map(visit));
    expect((await all(users.entries())).map(([name, { visits }]) => [name, visits])).to.deep.equal([
      ["7", 3],
      ["8", 2],
    ]);
    expect((await real.client.timeToLive(`${prefix}7`))?.remainingMs).to.be.above(0);
  });

  it("writes a value as an operation of a txn, and lists values without the streams under the prefix", async () => {
    const { prefix, users } = fresh();
    await real.client.stream(`${prefix}events`).append([{ body: "x" }]);
    await real.client
      .txn()
      .then(users.operation("7", { name: "Alice" }))
      .commit();
    expect(await all(users.entries())).to.deep.equal([["7", { name: "Alice", visits: 0 }]]);
  });

  it("reads and writes within an stm transaction, all or nothing", async () => {
    const { users } = fresh();
    await users.put("old", { name: "Bob" });
    const rename = (name: unknown) =>
      real.client.stm(async (tx) => {
        const within = users.in(tx);
        const user = await within.get("old");
        within.delete("old");
        within.put("new", { ...user, name: name as string }, { ttlSeconds: 600 });
        return [await within.get("old"), await within.get("new")];
      });
    expect(await codeOf(rename(7))).to.equal("INVALID_VALUE");
    expect(await all(users.entries())).to.deep.equal([["old", { name: "Bob", visits: 0 }]]);
    expect(await rename("Rob")).to.deep.equal([null, { name: "Rob", visits: 0 }]);
    expect(await all(users.entries())).to.deep.equal([["new", { name: "Rob", visits: 0 }]]);
  });

  it("writes in the transaction that completes a queue's job", async () => {
    const { prefix, users } = fresh();
    const queue = real.client.queue<string>(prefix.slice(0, -1));
    await queue.add("Alice");
    const worker = queue.work(({ data }, tx) => users.in(tx).put("7", { name: data }));
    expect(await until("the job has ended", () => users.get("7"))).to.deep.equal({
      name: "Alice",
      visits: 0,
    });
    await worker.close();
  });

  it("refuses in() with a transaction of another namespace, or with a txn() builder", async () => {
    const { users } = fresh();
    expect(await codeOf(real.client.namespace("other/").stm((tx) => users.in(tx)))).to.equal(
      "INVALID_ARGUMENT",
    );
    expect(() => users.in(real.client.txn() as never)).to.throw("in() takes the transaction");
  });

  it("lists values page by page, in both orders and never beyond the prefix", async () => {
    const { prefix, users } = fresh();
    for (const name of ["a", "b/1", "b/2", "b/3", "b/é", "c"]) await users.put(name, { name });
    await real.client.stream(`${prefix}b/ü`).append([{ body: "x" }]);
    const pages = async (options: Parameters<typeof users.page>[0]): Promise<string[][]> => {
      const { entries, next } = await users.page({ prefix: "b/", limit: 2, ...options });
      const names = entries.map(([name]) => name);
      return next === null ? [names] : [names, ...(await pages({ ...options, after: next }))];
    };
    const ascending = [
      ["b/1", "b/2"],
      ["b/3", "b/é"],
    ];
    for (const after of [undefined, null, "", "b/0"]) expect(await pages({ after })).to.deep.equal(ascending);
    expect(await pages({ order: "descending", limit: 3 })).to.deep.equal([["b/é", "b/3", "b/2"], ["b/1"]]);
    expect([await pages({ after: "b/é" }), await pages({ after: "b/", order: "descending" })]).to.deep.equal([
      [[]],
      [[]],
    ]);
    await users.put("", { name: "" });
    expect((await pages({ prefix: "", limit: 1 })).slice(0, 2)).to.deep.equal([[""], ["a"]]);
    for (const bad of [
      { limit: 0 },
      { limit: "2" },
      { after: 2 },
      { prefix: "b/", after: "a" },
      { cursor: "b/1" },
      { order: "desc" },
      "b/",
    ])
      expect(await codeOf(users.page(bad as never)), JSON.stringify(bad)).to.equal("INVALID_ARGUMENT");
  });

  it("refuses an object that is not a Standard Schema, and an asynchronous schema", async () => {
    expect(() => real.client.json({ schema: {} as Schema })).to.throw("Standard Schema");
    const slow = real.client.json({ schema: z.string().refine(async () => true) });
    expect(await codeOf(slow.put("slow", "a"))).to.equal("INVALID_ARGUMENT");
  });
});
