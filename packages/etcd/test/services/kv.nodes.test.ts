// The tests share one node and run in order: later ones read the keys "a" and "large/…" that earlier ones have put.
import { expect } from "chai";
import {
  COMPARE_RESULT,
  COMPARE_TARGET,
  KV,
  Lease,
  Maintenance,
  SORT_ORDER,
  SORT_TARGET,
} from "@raftkv/etcd";
import type { Init, RangeRequest, RequestOp } from "@raftkv/etcd";
import { Served, bytes, failureOf, keysOf, prefix } from "../support/served.js";

const put = (key: string, value = ""): Init<RequestOp> => ({
  request_put: { key: bytes(key), value: bytes(value) },
});

describe("etcd's KV service", () => {
  const served = new Served(1, {
    etcdResponseBytes: "8MiB",
    maxAllUnreadBytes: "4MiB",
    maxRangeDeleteKeys: 4_250,
  });
  const range = (request: Init<RangeRequest>) => served.client.call(KV.Range, request);

  it("begins at revision 1, and has the latest revision in the header of a historical read", async () => {
    expect((await range({ key: bytes("a") })).header?.revision).to.equal(1);
    expect([await served.put("a", "1"), await served.put("a", "2")]).to.deep.equal([2, 3]);
    for (const keys of [{ key: bytes("a") }, prefix("a")]) {
      const { header, kvs } = await range({ ...keys, revision: 2 });
      expect([header?.revision, String(kvs[0]?.value), kvs[0]?.version]).to.deep.equal([3, "1", 1]);
    }
  });

  describe("a range of several pages", () => {
    const names = Array.from({ length: 4_200 }, (_, at) => `many/${String(at).padStart(4, "0")}`);
    const valueOf = (at: number): string => String((at * 7_919) % 1_000).padStart(3, "0");
    before(() => served.putAll(names.map((name, at) => [name, valueOf(at)])));

    it("is returned whole, in both orders", async () => {
      const { count, kvs, more } = await range(prefix("many/"));
      expect([keysOf(kvs), count, more]).to.deep.equal([names, names.length, false]);
      const descending = await range({ ...prefix("many/"), sort_order: SORT_ORDER.DESCEND, limit: 4_150 });
      expect(keysOf(descending.kvs)).to.deep.equal(names.toReversed().slice(0, 4_150));
    });

    it("has the count of all remaining keys in each page, as of the requested revision (E1)", async () => {
      const { range_end } = prefix("many/");
      let page = await range({ ...prefix("many/"), limit: 1_500 });
      const revision = page.header?.revision;
      await served.put("many/9999");
      const counts = [page.count];
      const rests: Buffer[] = [];
      while (page.more) {
        rests.push(bytes(`${keysOf(page.kvs).at(-1)}\0`));
        page = await range({ key: rests.at(-1), range_end, limit: 1_500, revision });
        counts.push(page.count);
      }
      expect(counts).to.deep.equal([4_200, 2_700, 1_200]);
      expect((await range({ key: rests[0], range_end, limit: 1 })).count).to.equal(2_701);
      await served.client.call(KV.DeleteRange, { key: bytes("many/9999") });
    });

    it("is sorted before the limit is applied, with ties in key order", async () => {
      const sorted = names
        .map((name, at) => ({ name, value: valueOf(at) }))
        .sort((a, b) => Number(b.value) - Number(a.value))
        .map(({ name }) => name);
      const byValue = { ...prefix("many/"), sort_target: SORT_TARGET.VALUE, sort_order: SORT_ORDER.DESCEND };
      expect(keysOf((await range(byValue)).kvs)).to.deep.equal(sorted);
      const { count, kvs, more } = await range({ ...byValue, limit: 7, keys_only: true });
      expect([keysOf(kvs), kvs[0]?.value.length, count, more]).to.deep.equal([
        sorted.slice(0, 7),
        0,
        4_200,
        true,
      ]);
    });

    it("also counts the keys that max_mod_revision filters out (E1)", async () => {
      const first = (await range({ key: bytes("many/0000") })).kvs[0]?.mod_revision;
      const request = { ...prefix("many/0"), max_mod_revision: first };
      const { responses } = await served.client.call(KV.Txn, { success: [{ request_range: request }] });
      for (const found of [await range(request), responses[0]?.response_range])
        expect([found?.kvs.length, found?.count, found?.more]).to.deep.equal([100, 1_000, false]);
    });

    it("is deleted at once, also with more keys than our own protocol deletes", async () => {
      await served.putAll(Array.from({ length: 100 }, (_, at) => [`many/more${at}`, ""]));
      expect((await served.client.call(KV.DeleteRange, prefix("many/"))).deleted).to.equal(4_300);
    });
  });

  it("takes a request of 1.5 MiB, and names the limit of a request and of an answer", async () => {
    const value = "x".repeat(1_536 * 1_024 - 100);
    for (let at = 1; at <= 6; at += 1) await served.put(`large/${at}`, value);
    expect((await range({ key: bytes("large/1") })).kvs[0]?.value.length).to.equal(value.length);
    expect(await failureOf(served.put("k".repeat(200), value))).to.equal(
      "3: etcdserver: request is too large",
    );
    expect(await failureOf(range(prefix("large/")))).to.match(/^8: raftkv: .*--etcd-response-bytes/);
  });

  it("answers a get of a large value as it answers a range of that key, also in JSON", async () => {
    const { ID: lease } = await served.client.call(Lease.LeaseGrant, { TTL: 600 });
    await served.client.call(KV.Put, { key: bytes("big"), value: Buffer.alloc(100_000, "abc"), lease });
    for (const options of [{}, { keys_only: true }, { count_only: true }])
      expect(await range({ key: bytes("big"), ...options })).to.deep.equal(
        await range({ ...prefix("big"), ...options }),
      );
    const inJson = async (keys: object): Promise<unknown> =>
      (
        await fetch(`http://${served.cluster.endpoint("n1")}/v3/kv/range`, {
          method: "POST",
          body: JSON.stringify(keys),
        })
      ).json();
    expect(await inJson({ key: btoa("big") })).to.deep.equal(
      await inJson({ key: btoa("big"), range_end: btoa("bih") }),
    );
    await served.client.call(Lease.LeaseRevoke, { ID: lease });
  });

  it("returns several pages of large values whole, in a range, in JSON and from a deletion", async () => {
    const { ID: lease } = await served.client.call(Lease.LeaseGrant, { TTL: 600 });
    // One small value makes one page a mixed one.
    const values = Array.from({ length: 170 }, (_, at) => `${at};`.repeat(at === 80 ? 1 : 5_000 + at));
    await Promise.all(
      values.map((value, at) => served.put(`wide/${1_000 + at}`, value, { lease: at % 2 && lease })),
    );
    const { kvs } = await range(prefix("wide/"));
    expect(kvs.map((kv) => [String(kv.value), kv.lease])).to.deep.equal(
      values.map((value, at) => [value, at % 2 && lease]),
    );
    const body = JSON.stringify({ key: btoa("wide/"), range_end: btoa("wide0") });
    const response = await fetch(`http://${served.cluster.endpoint("n1")}/v3/kv/range`, {
      method: "POST",
      body,
    });
    const json = (await response.json()) as { kvs: { value: string }[] };
    expect(json.kvs.map(({ value }) => atob(value))).to.deep.equal(values);
    const { header, prev_kvs } = await served.client.call(KV.DeleteRange, {
      ...prefix("wide/"),
      prev_kv: true,
    });
    expect(prev_kvs).to.deep.equal(kvs);
    expect((await range({ ...prefix("wide/"), revision: Number(header?.revision) - 1 })).kvs).to.deep.equal(
      kvs,
    );
  });

  it("sends a response that is larger than maxAllUnreadBytes", async () => {
    const { kvs } = await range({ ...prefix("large/"), limit: 5 });
    expect(kvs.map(({ value }) => value.length)).to.deep.equal(Array(5).fill(1_536 * 1_024 - 100));
  });

  it("answers concurrent large ranges completely although together they exceed its memory limit", async () => {
    const request = { ...prefix("large/"), limit: 2 };
    const keysFound = async () => keysOf((await range(request)).kvs);
    const roomy = await Promise.all(Array.from({ length: 10 }, keysFound));
    expect(roomy).to.deep.equal(Array.from({ length: 10 }, () => ["large/1", "large/2"]));
  });

  it("gives a read-only transaction the same response limit as a range", async () => {
    const two = { ...prefix("large/"), limit: 2 };
    const { header, responses, succeeded } = await served.client.call(KV.Txn, {
      compare: [
        { key: bytes("a"), target: COMPARE_TARGET.VERSION, result: COMPARE_RESULT.EQUAL, version: 0 },
      ],
      failure: [
        { request_range: two },
        { request_txn: { success: [{ request_range: { key: bytes("a"), revision: 2 } }] } },
      ],
    });
    const found = responses[0]?.response_range;
    expect([
      succeeded,
      keysOf(found?.kvs ?? []),
      found?.count,
      found?.more,
      found?.header?.revision,
    ]).to.deep.equal([false, ["large/1", "large/2"], 6, true, header?.revision]);
    expect(String(responses[1]?.response_txn?.responses[0]?.response_range?.kvs[0]?.value)).to.equal("1");
    const twice = Array.from({ length: 2 }, () => ({ request_range: { ...two, limit: 3 } }));
    expect(await failureOf(served.client.call(KV.Txn, { success: twice }))).to.include(
      "--etcd-response-bytes",
    );
  });

  it("finds nothing in a range that ends before it starts, also in a transaction", async () => {
    const backwards = { key: bytes("a"), range_end: bytes("A") };
    expect((await range(backwards)).count).to.equal(0);
    expect((await served.client.call(KV.DeleteRange, backwards)).deleted).to.equal(0);
    const { responses, succeeded } = await served.client.call(KV.Txn, {
      compare: [{ ...backwards, target: COMPARE_TARGET.VERSION, result: COMPARE_RESULT.EQUAL, version: 0 }],
      success: [{ request_range: backwards }, { request_delete_range: backwards }],
    });
    const [got, deleted] = responses;
    expect([succeeded, got?.response_range?.count, deleted?.response_delete_range?.deleted]).to.deep.equal([
      true,
      0,
      0,
    ]);
  });

  it("reports in each operation's header the revision that the operation saw", async () => {
    const before = await served.put("t", "old");
    const get = { request_range: { key: bytes("t") } };
    const { header, responses } = await served.client.call(KV.Txn, { success: [get, put("t", "new"), get] });
    const seen = responses.map((one) => (one.response_range ?? one.response_put)?.header?.revision);
    expect([header?.revision, ...seen]).to.deep.equal([before + 1, before, before + 1, before + 1]);
  });

  it("refuses with etcd's codes and texts", async () => {
    const { client } = served;
    const revision = await served.put("r");
    await client.call(KV.Compact, { revision });
    const failures = await Promise.all(
      [
        range({}),
        range({ key: bytes("r"), sort_order: 3 }),
        range({ key: bytes("r"), revision: revision - 1 }),
        range({ ...prefix("r"), revision: revision + 1 }),
        client.call(KV.Compact, { revision }),
        served.put("absent", "", { ignore_value: true }),
        served.put("r", "v", { ignore_value: true }),
        served.put("r", "v", { ignore_lease: true, lease: 1 }),
        served.put("r", "v", { lease: 2n ** 60n }),
        client.call(KV.Txn, { failure: [put("r"), put("r")] }),
        client.call(KV.Txn, { success: Array.from({ length: 129 }, (_, at) => put(`r${at}`)) }),
      ].map(failureOf),
    );
    expect(failures.map((text) => text.replace("etcdserver: ", "| "))).to.deep.equal([
      "3: | key is not provided",
      "3: | invalid sort option",
      "11: | mvcc: required revision has been compacted",
      "11: | mvcc: required revision is a future revision",
      "11: | mvcc: required revision has been compacted",
      "3: | key not found",
      "3: | value is provided",
      "3: | lease is provided",
      "5: | requested lease not found",
      "3: | duplicate key given in txn request",
      "3: | too many operations in txn request",
    ]);
  });

  it("refuses puts but accepts deletes while the NOSPACE alarm is active", async () => {
    const { client } = served;
    // Alarm 1 is NOSPACE. Action 1 activates it, and action 2 deactivates it.
    const alarm = { memberID: 2n ** 63n + 1n, alarm: 1 };
    await client.call(Maintenance.Alarm, { action: 1, ...alarm });
    expect((await client.call(Maintenance.Alarm, {})).alarms).to.deep.equal([alarm]);
    expect(await failureOf(served.put("r"))).to.equal("8: etcdserver: mvcc: database space exceeded");
    await client.call(KV.DeleteRange, { key: bytes("r") });
    expect((await client.call(Maintenance.Alarm, { action: 2, ...alarm })).alarms).to.deep.equal([alarm]);
    await served.put("r");
  });
});
