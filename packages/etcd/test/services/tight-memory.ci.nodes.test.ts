import { KV } from "@raftkv/etcd";
import type { KeyValue } from "@raftkv/etcd";
import { Random, seed } from "@raftkv/kit";
import { expect } from "chai";
import { Served, prefix } from "../support/served.js";

const shown = (kvs: readonly KeyValue[] = []): string[] =>
  kvs.map(
    ({ key, value, version }) =>
      `${key.toString()}:${version}=${value.toString("latin1", 0, 2)}${value.length}`,
  );

// Two nodes get the same keys. `tight` has little memory, and must answer exactly as `roomy` does.
describe("etcd's KV service on a node with little memory", () => {
  const roomy = new Served(1);
  const constrainedMemory = process.constrainedMemory.bind(process);
  // `tight` starts under a faked container limit, which can be lower than the minimum of --memory-bytes. This one
  // leaves 256 KiB for responses.
  before(() => void (process.constrainedMemory = () => 4 * 1024 * 1024));
  const tight = new Served(1);
  before(() => void (process.constrainedMemory = constrainedMemory));

  // The second pass rewrites every third key, so that versions and revisions differ.
  before(async () => {
    const random = new Random(seed());
    for (const step of [1, 3]) {
      const valueOf = (): string => String(random.between(0, 30)).padEnd(random.pick([2, 10, 6_000]), "x");
      const pairs = Array.from({ length: 1_500 / step }, (_, at) => [`k${step * at}`, valueOf()] as const);
      for (const served of [roomy, tight]) await served.putAll(pairs);
    }
  });

  it("answers a range of several pages of large values whole, with and without memory for it", async () => {
    const pairs = Array.from(
      { length: 150 },
      (_, at) => [`large${100 + at}`, String(at).padEnd(20_000 + at, "x")] as const,
    );
    for (const served of [roomy, tight]) {
      for (let at = 0; at < pairs.length; at += 50) await served.putAll(pairs.slice(at, at + 50));
      const { kvs } = await served.client.call(KV.Range, prefix("large"));
      expect(kvs.map(({ key, value }) => [String(key), String(value)])).to.deep.equal(pairs);
    }
  });

  async function expectEqual(ask: (served: Served) => Promise<unknown>): Promise<void> {
    expect(JSON.stringify(await ask(tight))).to.equal(JSON.stringify(await ask(roomy)));
  }

  for (const [sort_target, name] of ["key", "version", "creation", "last change", "value"].entries())
    it(`answers concurrent ranges that are sorted by ${name} (C7) @long`, () =>
      expectEqual(({ client }) =>
        Promise.all(
          [
            { sort_order: 2 },
            { sort_order: 1, keys_only: true },
            { limit: 1_200 },
            { sort_order: 2, limit: 400, min_mod_revision: 4 },
          ].map(async (options) => {
            const { count, kvs, more } = await client.call(KV.Range, {
              ...prefix("k"),
              sort_target,
              ...options,
            });
            expect(kvs).to.have.length(options.limit ?? 1_500);
            return [count, more, shown(kvs)];
          }),
        ),
      ));

  it("returns everything that a transaction has read and deleted (C7)", () =>
    expectEqual(async ({ client }) => {
      const success = [
        { request_range: prefix("k") },
        { request_delete_range: { ...prefix("k"), prev_kv: true } },
      ];
      const [read, deleted] = (await client.call(KV.Txn, { success })).responses;
      expect(deleted?.response_delete_range?.prev_kvs).to.have.length(1_500);
      return [shown(read?.response_range?.kvs), shown(deleted?.response_delete_range?.prev_kvs)];
    }));
});
