import { expect } from "chai";
import { KV, Lease } from "@raftkv/etcd";
import type { KeyValue } from "@raftkv/etcd";
import { JsonPieces } from "../../dist/gateway/json-pieces.js";
import { toJson } from "../../dist/gateway/to-json.js";
import { RangeResponse, encode } from "../../dist/wire/index.js";
import { Served, bytes, failureOf, prefix } from "../support/served.js";

const VALUE_BYTES = 50_000;

/** Formats entries as "key=<letter><length>". Each value is one repeated letter, so that describes it fully. */
function shown(kvs: readonly (KeyValue | null)[] = []): string[] {
  return kvs.map(
    (one) => `${one?.key.toString()}=${one?.value.toString("latin1", 0, 1)}${one?.value.length}`,
  );
}

describe("etcd's API, beyond the limits of the native protocol", () => {
  const served = new Served(1, {
    maxAnswerBytes: "16KiB",
    etcdResponseBytes: "1MiB",
    etcdTxnOperations: 1_024,
  });
  // `fill` puts keys whose values each exceed `maxAnswerBytes`. `old` lists such keys in the format of `shown`.
  const fill = (name: string, count = 3) =>
    served.putAll(Array.from({ length: count }, (_, at) => [`${name}${at}`, "o".repeat(VALUE_BYTES)]));
  const old = (name: string, ...numbers: number[]) => numbers.map((at) => `${name}${at}=o${VALUE_BYTES}`);
  const count = async (name: string) =>
    (await served.client.call(KV.Range, { ...prefix(name), count_only: true })).count;

  it("returns all previous values of a large delete", async () => {
    await fill("a");
    const { deleted, prev_kvs } = await served.client.call(KV.DeleteRange, { ...prefix("a"), prev_kv: true });
    expect([deleted, shown(prev_kvs), await count("a")]).to.deep.equal([3, old("a", 0, 1, 2), 0]);
  });

  it("returns the state that each operation of a writing transaction saw at its position (E7)", async () => {
    await fill("b");
    const put = (key: string) => ({ request_put: { key: bytes(key), value: bytes("n"), prev_kv: true } });
    const { header, responses } = await served.client.call(KV.Txn, {
      success: [
        { request_range: prefix("b") },
        put("b0"),
        { request_range: { ...prefix("b"), keys_only: true, limit: 9 } },
        { request_txn: { success: [{ request_delete_range: { key: bytes("b1"), prev_kv: true } }] } },
        put("b3"),
        { request_range: prefix("b") },
      ],
    });
    const [first, replaced, between, nested, created, last] = responses;
    const deletion = nested?.response_txn?.responses[0]?.response_delete_range;
    expect(shown(first?.response_range?.kvs)).to.deep.equal(old("b", 0, 1, 2));
    expect(shown([replaced?.response_put?.prev_kv ?? null])).to.deep.equal(old("b", 0));
    expect(between?.response_range?.kvs.map(({ key, version }) => `${String(key)}:${version}`)).to.deep.equal(
      ["b0:2", "b1:1", "b2:1"],
    );
    expect([deletion?.deleted, shown(deletion?.prev_kvs)]).to.deep.equal([1, old("b", 1)]);
    expect(created?.response_put?.prev_kv).to.equal(null);
    expect(shown(last?.response_range?.kvs)).to.deep.equal(["b0=n1", ...old("b", 2), "b3=n1"]);
    const revision = header?.revision ?? 0;
    const seen = [first, last].map((one) => one?.response_range?.header?.revision);
    expect(seen).to.deep.equal([revision - 1, revision]);
  });

  it("refuses a large get between two writes to its range, and writes nothing", async () => {
    await fill("c");
    const put = (key: string) => ({ request_put: { key: bytes(key) } });
    const success = [put("c3"), { request_range: prefix("c") }, put("c4")];
    expect(await failureOf(served.client.call(KV.Txn, { success }))).to.match(/^8: .*answerBytesMax/);
    expect(await count("c")).to.equal(3);
  });

  it("says that the write was applied when its response exceeds --etcd-response-bytes", async () => {
    await fill("d", 25);
    const failure = await failureOf(served.client.call(KV.DeleteRange, { ...prefix("d"), prev_kv: true }));
    expect(failure).to.match(/^2: raftkv: the request was carried out .*--etcd-response-bytes/);
    expect(await count("d")).to.equal(0);
  });

  it("sends a large answer through the gateway in chunks, as the JSON of what gRPC answers", async () => {
    await fill("e");
    const range = { ...prefix("e"), limit: 2 };
    const asJson = { key: btoa("e"), range_end: btoa("f"), limit: 2 };
    const nest = <Range>(request_range: Range) => ({
      success: [{ request_range }, { request_txn: { success: [{ request_range }] } }, { request_txn: {} }],
    });
    const url = `http://${served.cluster.endpoint("n1")}/v3/kv/txn`;
    const response = await fetch(url, { method: "POST", body: JSON.stringify(nest(asJson)) });
    expect(response.headers.get("transfer-encoding")).to.equal("chunked");
    expect(await response.text()).to.equal(
      toJson(KV.Txn.response, await served.client.call(KV.Txn, nest(range))),
    );
  });

  it("converts a list that is encoded in several protobuf pieces into one JSON array", () => {
    const kvs = ["x", "y", "z"].map((key) => ({ key: bytes(key) }));
    const pieces = [{ kvs: kvs.slice(0, 2) }, {}, { kvs: kvs.slice(2) }].map((part) =>
      encode(RangeResponse, part),
    );
    const json = new JsonPieces(RangeResponse, Buffer.concat(pieces).length);
    expect(pieces.map((piece) => json.next(piece)).join("")).to.equal(toJson(RangeResponse, { kvs }));
  });

  it("attaches more than 10,000 keys to a lease, and deletes them all when it is revoked @ci", async () => {
    const { ID: lease } = await served.client.call(Lease.LeaseGrant, { TTL: 600 });
    for (let from = 0; from <= 10_000; from += 1_000) {
      const success = Array.from({ length: from < 10_000 ? 1_000 : 1 }, (_, at) => ({
        request_put: { key: bytes(`k${from + at}`), lease },
      }));
      await served.client.call(KV.Txn, { success });
    }
    await served.client.call(Lease.LeaseRevoke, { ID: lease });
    expect((await served.client.call(KV.Range, { ...prefix("k"), count_only: true })).count).to.equal(0);
  });
});
