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

describe("etcd's ranges on a node with little memory", () => {
  const roomy = new Served(1);
  const constrainedMemory = process.constrainedMemory.bind(process);
  // A container's limit may be lower than --memory-bytes allows, and this one leaves 256 KiB for answers.
  before(() => void (process.constrainedMemory = () => 4 * 1024 * 1024));
  const tight = new Served(1);
  before(() => void (process.constrainedMemory = constrainedMemory));

  before(async () => {
    const random = new Random(seed());
    for (const step of [1, 3]) {
      const valueOf = (): string => String(random.between(0, 30)).padEnd(random.pick([2, 10, 6_000]), "x");
      const pairs = Array.from({ length: 1_500 / step }, (_, at) => [`k${step * at}`, valueOf()] as const);
      for (const served of [roomy, tight]) await served.putAll(pairs);
    }
  });

  async function expectEqual(ask: (served: Served) => Promise<unknown>): Promise<void> {
    expect(JSON.stringify(await ask(tight))).to.equal(JSON.stringify(await ask(roomy)));
  }

  for (const [sort_target, name] of ["key", "version", "creation", "last change", "value"].entries())
    it(`C7: answers ranges in the order of the ${name} as a roomy node does, several at once`, () =>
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

  it("C7: answers with all that a transaction has read and deleted", () =>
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
