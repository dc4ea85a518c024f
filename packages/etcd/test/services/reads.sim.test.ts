import { SORT_ORDER, SORT_TARGET } from "@raftkv/etcd";
import type { Init, RangeRequest, RangeResponse } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { bytes, etcdOf, failureOf, prefix, simulatedClient } from "../support/served.js";

/** Shortens each value to its first byte and its length, which keeps a failure's output small. */
function abridged({ kvs, ...rest }: RangeResponse) {
  return { ...rest, kvs: kvs.map((kv) => ({ ...kv, value: [kv.value[0], kv.value.length] })) };
}

/** Connects to n1. `openRangeStream` sends its one request, and returns the stream of pages. */
function connectTo(cluster: SimulatedCluster) {
  const { KV } = etcdOf(cluster);
  const client = simulatedClient(cluster, "n1");
  const openRangeStream = (request: Init<RangeRequest>) => {
    const stream = client.open(KV.RangeStream);
    stream.send(request);
    stream.end();
    return stream;
  };
  return { KV, client, openRangeStream };
}

describe("KV.RangeStream", () => {
  it("returns the result of Range in pages, with the header and totals beside the last key, while the keys change @ci", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { KV, client, openRangeStream } = connectTo(cluster);
      // A page has room for three of these values.
      for (const at of [3, 1, 4, 0, 2, 5])
        await client.call(KV.Put, { key: bytes(`k${at}`), value: Buffer.alloc(400_000, at) });

      const readPagesWhileWriting = async (request: Init<RangeRequest>): Promise<RangeResponse[]> => {
        const stream = openRangeStream(request);
        const pages: RangeResponse[] = [];
        for (let next = await stream.next(); next !== null; next = await stream.next()) {
          pages.push(next.range_response as RangeResponse);
          await client.call(KV.Put, { key: bytes("k5") });
        }
        return pages;
      };

      const options = [
        {},
        { limit: 4 },
        { limit: 6 },
        { revision: 4 },
        { keys_only: true },
        { count_only: true },
        { sort_target: SORT_TARGET.CREATE },
        { sort_target: SORT_TARGET.CREATE, limit: 3 },
        { limit: 3 },
        { range_end: bytes("a") },
        { key: bytes("k1"), range_end: bytes("") },
      ];
      for (const option of options) {
        const request = { ...prefix("k"), ...option };
        const expected = await client.call(KV.Range, request);
        const pages = await readPagesWhileWriting(request);
        for (const page of pages.slice(0, -1))
          expect(page).to.include({ header: null, count: 0, more: false });
        if (expected.kvs.length > 0) expect(pages.at(-1)?.kvs, JSON.stringify(option)).not.to.have.length(0);
        for (const { kvs } of pages)
          expect(kvs.filter(({ value }) => value.length > 0).length).to.be.at.most(3);
        const merged = { ...(pages.at(-1) as RangeResponse), kvs: pages.flatMap(({ kvs }) => kvs) };
        expect(abridged(merged), JSON.stringify(option)).to.deep.equal(abridged(expected));
      }
    }));

  it("refuses a descending order and a filter by revision", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const { openRangeStream } = connectTo(cluster);
      for (const option of [{ sort_order: SORT_ORDER.DESCEND }, { min_mod_revision: 1 }]) {
        const stream = openRangeStream({ ...prefix("k"), ...option });
        expect(await failureOf(stream.next())).to.match(/^12: RangeStream does not support/);
      }
    }));
});

describe("a read of etcd's API at a member without a leader (E4)", () => {
  it("waits for an election, unless it has the hasleader metadata or times out", () =>
    simulate({ nodes: 2 }, async (cluster) => {
      const { KV, client } = connectTo(cluster);
      const key = bytes("k");
      await client.call(KV.Put, { key });
      const readThreeWays = (metadata = {}) =>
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
      expect(await readThreeWays(), "they time out").to.deep.equal(refused);

      const patient = readThreeWays();
      const demanding = readThreeWays({ hasleader: "true" });
      await pause(500);
      await cluster.start("n2");
      expect(await patient).to.deep.equal(Array(3).fill("0: it succeeded"));
      expect(await demanding).to.deep.equal(refused);
    }));
});
