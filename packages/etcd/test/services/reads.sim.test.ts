import type { RangeResponse } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { bytes, etcdOf, failureOf, prefix, simulatedClient } from "../support/served.js";

describe("KV.RangeStream", () => {
  it("returns the result of Range in pages, with the header and totals last, while the keys change", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { KV } = etcdOf(cluster);
      const client = simulatedClient(cluster, "n1");
      for (const at of [3, 1, 4, 0, 2, 5])
        await client.call(KV.Put, { key: bytes(`k${at}`), value: Buffer.alloc(400_000, at) });
      const shown = ({ kvs, ...rest }: RangeResponse) => ({
        ...rest,
        kvs: kvs.map((kv) => ({ ...kv, value: [kv.value[0], kv.value.length] })),
      });
      const options = [
        {},
        { limit: 4 },
        { limit: 6 },
        { revision: 4 },
        { keys_only: true },
        { count_only: true },
        { sort_target: 2 },
        { range_end: bytes("a") },
        { key: bytes("k1"), range_end: bytes("") },
      ];
      for (const option of options) {
        const request = { ...prefix("k"), ...option };
        const expected = await client.call(KV.Range, request);
        const stream = client.open(KV.RangeStream);
        stream.send(request);
        stream.end();
        const pages: RangeResponse[] = [];
        for (let next = await stream.next(); next !== null; next = await stream.next()) {
          pages.push(next.range_response as RangeResponse);
          await client.call(KV.Put, { key: bytes("k5") });
        }
        for (const page of pages.slice(0, -1))
          expect(page).to.include({ header: null, count: 0, more: false });
        for (const { kvs } of pages)
          expect(kvs.filter(({ value }) => value.length > 0).length).to.be.below(4);
        const merged = { ...(pages.at(-1) as RangeResponse), kvs: pages.flatMap(({ kvs }) => kvs) };
        expect(shown(merged), JSON.stringify(option)).to.deep.equal(shown(expected));
      }
      for (const option of [{ sort_order: 2 }, { min_mod_revision: 1 }]) {
        const stream = client.open(KV.RangeStream);
        stream.send({ ...prefix("k"), ...option });
        stream.end();
        expect(await failureOf(stream.next())).to.match(/^12: RangeStream does not support/);
      }
    }));
});

describe("a read of etcd's API at a member without a leader (E4)", () => {
  it("waits for an election, unless it has the hasleader metadata or times out", () =>
    simulate({ nodes: 2 }, async (cluster) => {
      const { KV } = etcdOf(cluster);
      const client = simulatedClient(cluster, "n1");
      const key = bytes("k");
      await client.call(KV.Put, { key });
      const read = (metadata = {}) =>
        Promise.all(
          [
            client.call(KV.Range, { key }, { metadata }),
            client.call(KV.Range, prefix("k"), { metadata }),
            client.call(KV.Txn, { success: [{ request_range: { key } }] }, { metadata }),
          ].map(failureOf),
        );
      cluster.kill("n2");
      await until("n1 has no leader", async () => (await cluster.status("n1")).leader === null);
      const refused = Array(3).fill("14: etcdserver: no leader");
      expect(await read()).to.deep.equal(refused);
      const [patient, demanding] = [read(), read({ hasleader: "true" })];
      await pause(500);
      await cluster.start("n2");
      expect([await patient, await demanding]).to.deep.equal([Array(3).fill("0: it succeeded"), refused]);
    }));
});
