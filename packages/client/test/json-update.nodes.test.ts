import { randomUUID } from "node:crypto";
import type { Schema } from "@raftkv/client";
import { codeOf } from "@raftkv/kit";
import { expect } from "chai";
import { z } from "zod";
import { realCluster } from "./support/real-cluster.js";

const REFUSED = "INVALID_VALUE";
const counted = z.object({ n: z.number() });
const count = <Value extends { n: number }>(value: Value): Value => ({ ...value, n: value.n + 1 });
const euros = z.number().transform((cents) => cents / 100);

describe("a JSON value that is read through a schema, changed and written back", () => {
  const real = realCluster({ nodes: 1 });
  const storedNow = async () => (await real.client.get("k"))?.json();

  /** Checks what `update` and `in(tx)` make of a stored value. */
  async function check<Output>(
    schema: Schema<unknown, Output>,
    stored: unknown,
    change: (value: Output) => unknown,
    wanted: unknown,
  ): Promise<void> {
    const values = real.client.json({ schema });
    for (const write of [
      () => values.update("k", (value) => change(value!)),
      () => real.client.stm(async (tx) => values.in(tx).put("k", change((await values.in(tx).get("k"))!))),
    ]) {
      await real.client.put("k", JSON.stringify(stored));
      if (wanted === REFUSED) expect(await codeOf(write())).to.equal(REFUSED);
      else await write();
      expect(await storedNow()).to.deep.equal(wanted === REFUSED ? stored : wanted);
    }
  }

  it("keeps the fields that the schema does not name, at any depth", async () => {
    await check(counted, { n: 1, more: [1] }, () => ({ n: 5 }), { n: 5, more: [1] });
    const nested = z.record(z.string(), counted.extend({ id: z.number() }));
    const [a, b, c] = [1, 2, 3].map((id) => ({ id, n: 1, more: id }));
    await check(nested, { a, b, c }, (all) => ({ a: count(all["a"]!), b: all["b"] }), {
      a: { ...a, n: 2 },
      b,
    });
    const [one, twin] = [
      { n: 1, more: 1 },
      { n: 1, more: 2 },
    ];
    const counters = z.record(z.string(), counted);
    await check(counters, { one, twin }, (all) => ({ ...all, one: count(all["one"]!) }), {
      one: { ...one, n: 2 },
      twin,
    });
    await check(counters, { one, twin }, (all) => ({ twin: all["twin"] }), { twin });
    const wallet = z.object({ card: z.object({ last4: z.string() }) });
    await check(
      wallet,
      { card: { last4: "1111", token: "t" } },
      () => ({ card: { last4: "2222" } }),
      REFUSED,
    );
  });

  it("keeps a field that the schema tidies or replaces as it is stored, and writes a default", async () => {
    const schema = counted.extend({
      name: z.string().trim(),
      day: z.coerce.date(),
      tier: z.enum(["basic"]).catch("basic"),
      role: z.string().default("user"),
    });
    const stored = { n: 1, name: " a ", day: "2026-01-31", tier: "gold" };
    await check(schema, stored, count, { ...stored, n: 2, role: "user" });
    const withId = counted.extend({ id: z.string().default(randomUUID) });
    await check(withId, { n: 1, more: 1 }, () => ({ n: 2 }), { n: 2, more: 1 });
  });

  it("loses a field that the change has seen and left out, or that the schema has migrated", async () => {
    const schema = counted.extend({ role: z.string().default("user"), id: z.coerce.bigint().optional() });
    await check(schema, { n: 1, role: "user", id: "7", more: 1 }, ({ n }) => ({ n }), { n: 1, more: 1 });
    const migrating = z.union([z.object({ old: z.number() }).transform(({ old }) => ({ n: old })), counted]);
    await check(migrating, { old: 1, more: 1 }, count, { n: 2, more: 1 });
  });

  it("is refused if a field would be converted twice, and stored if the change converts it back", async () => {
    const [schema, stored] = [counted.extend({ price: euros }), { n: 1, price: 1999 }];
    await check(schema, stored, count, REFUSED);
    await check(schema, stored, ({ price }) => ({ n: 2, price: Math.round(price * 100) }), {
      ...stored,
      n: 2,
    });
    await check(z.array(euros), [100, 500], (prices) => prices.toReversed(), REFUSED);
    await check(
      z.array(euros),
      [10_000, 100],
      (prices) => [...prices.map((one) => one * 100), 7],
      [10_000, 100, 7],
    );
  });

  it("keeps the unknown fields of an array's items as they move, and is refused if such an item changes", async () => {
    const [schema, a, b] = [z.array(counted), { n: 1, more: "a" }, { n: 2, more: "b" }];
    await check(schema, [a, b], (items) => [{ n: 3 }, ...items.toReversed()], [{ n: 3 }, b, a]);
    await check(schema, [a, b], (items) => items.slice(1), [b]);
    await check(schema, [{ n: 5 }, b], ([, item]) => [count(item!)], REFUSED);
    await check(schema, [{ n: 5 }, b], ([first, item]) => [count(first!), item], [{ n: 6 }, b]);
  });

  it("gives an inner object with another id none of the old one's stripped fields", async () => {
    const owned = (fields: z.ZodRawShape) => z.object({ owner: z.object(fields) });
    const change = (owner: object) => () => ({ owner });
    const [id, role, email] = [z.number(), z.string(), "ann@example.com"];
    await check(owned({ id }), { owner: { id: 1, email } }, change({ id: 2 }), REFUSED);
    await check(owned({ userId: id }), { owner: { userId: 1, email } }, change({ userId: 2 }), REFUSED);
    const stored = { owner: { id: 1, role: "a", email } };
    await check(owned({ id, role }), stored, change({ id: 2, role: "a" }), REFUSED);
    await check(owned({ id, role }), stored, change({ id: 1, role: "b" }), {
      owner: { id: 1, role: "b", email },
    });
  });

  it("takes no id that the schema has converted or filled in for another one", async () => {
    const owner = { id: "1", name: "a", more: 1 };
    const withRole = z.object({
      owner: z.object({ id: z.string().transform(Number), name: z.string(), role: z.string() }),
    });
    const renamed = { id: "1", name: "b", role: "r" };
    await check(withRole, { owner: { ...owner, role: "r" } }, () => ({ owner: renamed }), {
      owner: { ...renamed, more: 1 },
    });
    let ids = 0;
    const schema = counted.extend({
      owner: z.object({ id: z.number().default(() => (ids += 1)), name: z.string() }),
    });
    await real.client.put("k", JSON.stringify({ n: 1, owner: { name: "a", more: 1 } }));
    await real.client.json({ schema }).update("k", (value) => ({ ...value!, n: 2 }));
    expect(await storedNow()).to.nested.include({ n: 2, "owner.more": 1 });
  });

  it("is refused where a removal or a move would lose or mix up what the schema strips or converts", async () => {
    const [a, b] = [
      { n: 1, more: "a" },
      { n: 2, more: "b" },
    ];
    await check(z.array(counted), [a, { ...a, more: "twin" }], (items) => items.slice(1), REFUSED);
    const sorted = z.array(counted).transform((items) => items.toSorted((one, other) => one.n - other.n));
    await check(sorted, [b, a], (items) => items.slice(1), REFUSED);
    const filtered = z.array(z.string()).transform((items) => items.filter((item) => item !== "new"));
    await check(filtered, ["a", "new"], (items) => [...items, "c"], REFUSED);
    const byName = z.record(z.string(), counted);
    await check(byName, { a, b }, (all) => ({ a: all["b"], b: all["a"] }), REFUSED);
    await check(byName, { a }, (all) => ({ c: all["a"] }), REFUSED);
    const move = ({ cart }: { cart: unknown }) => ({ cart: [], saved: cart });
    const shop = (item: z.ZodType) => z.object({ cart: z.array(item), saved: z.array(item) });
    await check(shop(z.object({ price: euros })), { cart: [{ price: 1999 }], saved: [] }, move, REFUSED);
    const lines = z.array(counted.extend({ price: euros }));
    await check(
      lines,
      [
        { n: 1, price: 1999 },
        { n: 2, price: 500 },
      ],
      (all) => all.map(count).toReversed(),
      REFUSED,
    );
    await check(z.record(z.string(), euros), { a: 1999 }, (all) => ({ b: all["a"] }), REFUSED);
    const withDefault = shop(counted.extend({ gift: z.boolean().default(false) }));
    await check(withDefault, { cart: [{ n: 1 }], saved: [] }, move, {
      cart: [],
      saved: [{ n: 1, gift: false }],
    });
  });

  it("is replaced whole by a plain put, and by a put after a delete", async () => {
    const values = real.client.json({ schema: counted });
    for (const replace of [
      () => values.put("k", { n: 2 }),
      () =>
        real.client.stm(async (tx) => {
          await values.in(tx).get("k");
          values.in(tx).delete("k");
          values.in(tx).put("k", { n: 2 });
        }),
    ]) {
      await real.client.put("k", '{"n":1,"more":1}');
      await replace();
      expect(await storedNow()).to.deep.equal({ n: 2 });
    }
  });
});
