import { put } from "@raftkv/client";
import type { Schema } from "@raftkv/client";
import { expect } from "chai";
import { z } from "zod";
import { all, realCluster } from "./support/real-cluster.js";

const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "none",
    ({ code }) => code,
  );

describe("JSON values", () => {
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

  it("are read back with the schema's type, defaults and transformations", async () => {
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

  it("are not written if a reader would reject them", async () => {
    const { prefix, users } = fresh();
    const cyclic: Record<string, unknown> = {};
    cyclic["self"] = cyclic;
    for (const value of [{ name: 1 }, { name: "a", visits: Number.NaN }, undefined, 1n, cyclic])
      expect(await codeOf(users.put("bad", value as never))).to.equal("INVALID_VALUE");
    for (const value of [Promise.resolve(1), { inner: new Map([[1, 2]]) }])
      expect(await codeOf(real.client.json({ prefix }).put("bad", value))).to.equal("INVALID_VALUE");
    expect(await real.client.count({ prefix })).to.equal(0);
  });

  it("name the key and the field of a bad value, and never quote the value", async () => {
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

  it("may start with a byte order mark and end with CRLF", async () => {
    await real.client.put("saved", "\uFEFF[1]\r\n");
    expect((await real.client.get("saved"))?.json()).to.deep.equal([1]);
  });

  it("are updated atomically, and keep their TTL", async () => {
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

  it("join a transaction, and are listed without the streams beside them", async () => {
    const { prefix, users } = fresh();
    await real.client.stream(`${prefix}events`).append([{ body: "x" }]);
    await real.client
      .txn()
      .then(users.operation("7", { name: "Alice" }))
      .commit();
    expect(await all(users.entries())).to.deep.equal([["7", { name: "Alice", visits: 0 }]]);
  });

  it("refuse what is no schema, and an asynchronous one", async () => {
    expect(() => real.client.json({ schema: {} as Schema })).to.throw("Standard Schema");
    const slow = real.client.json({ schema: z.string().refine(async () => true) });
    expect(await codeOf(slow.put("slow", "a"))).to.equal("INVALID_ARGUMENT");
  });
});
