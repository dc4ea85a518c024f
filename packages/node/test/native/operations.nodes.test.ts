import { expect } from "chai";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import {
  EVERYTHING,
  Op,
  REPLY_ERROR,
  catalogChangeRequest,
  catalogRequest,
  compactRequest,
  deleteRangeRequest,
  getRequest,
  leaseGrantRequest,
  leaseKeepAliveRequest,
  leaseListRequest,
  leaseRevokeRequest,
  leaseTimeToLiveRequest,
  putRequest,
  rangeRequest,
  txnRequest,
} from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
import type { RangeReply, RangeRequest, Reply, Txn } from "@raftkv/protocol";
import { RawClient } from "../support/raw-client.js";

const bytes = (text: string): Buffer => Buffer.from(text);
const text = (value: Uint8Array): string => Buffer.from(value).toString();

type Query = Partial<Omit<RangeRequest, "requestId" | "op" | "deadlineMs">>;

const NO_DEADLINE = 0;
const LINEARIZABLE = true;
const SERIALIZABLE = false;

/** Fails unless the reply has the operation `op`, and gives it that operation's type. */
function expectOp<O extends Reply["op"]>(op: O, reply: Reply): Reply & { readonly op: O } {
  if (reply.op !== op) throw new Error(`expected the operation ${op}, but got ${JSON.stringify(reply)}`);
  return reply as Reply & { readonly op: O };
}

describe("the operations of the native protocol", () => {
  let nodes: LocalNodes;
  let client: RawClient;
  let lastId = 0;
  const id = (): number => (lastId += 1);

  before(async () => {
    nodes = await startCluster({
      nodes: 1,
      settings: {
        maxRangeEntries: "10",
        minTtlMs: "10",
        maxAnswerBytes: "4KiB",
        maxFrameRequests: "100",
      },
    });
    client = await RawClient.greeted(nodes.endpoint("n1"));
  });
  after(async () => {
    client.close();
    await nodes.close();
  });

  async function put(key: string, value: string, { lease = 0, wantPrevious = false } = {}) {
    const request = putRequest(id(), NO_DEADLINE, bytes(key), bytes(value), lease, wantPrevious);
    return expectOp(Op.put, await client.one(request));
  }

  const catalog = async () => expectOp(Op.catalog, await client.one(catalogRequest(id(), NO_DEADLINE)));

  /** Reads the first page of the keys with `prefix`. `EVERYTHING` is a selection without a limit or a filter. */
  async function range(prefix: string, query: Query = {}): Promise<RangeReply> {
    const whole = {
      ...EVERYTHING,
      range: prefixRange(bytes(prefix)),
      linearizable: true,
      revision: 0,
      ...query,
    };
    return expectOp(Op.range, await client.one(rangeRequest(id(), NO_DEADLINE, whole)));
  }

  it("put returns the previous value only on request", async () => {
    await put("previous", "one");
    const { previous } = await put("previous", "two", { wantPrevious: true });
    expect(previous && text(previous.value)).to.equal("one");
    expect(await put("previous", "three")).to.deep.include({ previous: null });
  });

  it("get reads a past revision, and refuses a future one with FUTURE_REVISION (S8)", async () => {
    const { revision } = await put("past", "one");
    await put("past", "two");
    const reply = await client.one(getRequest(id(), NO_DEADLINE, bytes("past"), LINEARIZABLE, revision));
    expect(reply).to.deep.include({ op: Op.get, revision });
    expect(expectOp(Op.get, reply).value?.toString()).to.equal("one");
    const future = await client.one(
      getRequest(id(), NO_DEADLINE, bytes("past"), LINEARIZABLE, revision + 1_000),
    );
    expect(future).to.deep.include({
      op: REPLY_ERROR,
      code: "FUTURE_REVISION",
      revision: revision + 1,
      retryable: false,
    });
  });

  it("range returns its pages at one revision, whatever is written meanwhile", async () => {
    const keys = Array.from({ length: 25 }, (_, i) => `page/${String(i).padStart(2, "0")}`);
    for (const key of keys) await put(key, "before");
    const all = prefixRange(bytes("page/"));
    const first = await range("page/");
    expect(first.more).to.equal(true);
    const found = [...first.entries];
    let page = first;
    while (page.more) {
      // A new key and a changed one both lie in the part that is still to be read.
      await put(`page/${found.length}x`, "after");
      await put("page/24", "after");
      const afterLastKey = singleKey(found.at(-1)?.key ?? bytes("")).end as Uint8Array;
      page = await range("", { range: { start: afterLastKey, end: all.end }, revision: first.revision });
      found.push(...page.entries);
    }
    expect(found.map(({ key }) => text(key))).to.deep.equal(keys);
    expect(new Set(found.map(({ value }) => text(value)))).to.deep.equal(new Set(["before"]));
  });

  it("range supports countOnly, keysOnly, descending order, a limit and revision filters", async () => {
    const a = await put("select/a", "a");
    const b = await put("select/b", "b");
    await put("select/c", "c");
    const counted = await range("select/", { countOnly: true });
    expect(counted).to.deep.include({ count: 3, more: false });
    expect([...counted.entries]).to.deep.equal([]);
    const names = async (query: Query): Promise<string[]> =>
      [...(await range("select/", query)).entries].map(({ key, value }) => `${text(key)}=${text(value)}`);
    expect(await names({ keysOnly: true, order: "descending", limit: 2 })).to.deep.equal([
      "select/c=",
      "select/b=",
    ]);
    expect(await names({ minModRevision: b.revision })).to.deep.equal(["select/b=b", "select/c=c"]);
    expect(await names({ maxCreateRevision: a.revision })).to.deep.equal(["select/a=a"]);
  });

  it("all of 100 ranges in one frame are answered, although fewer run at a time", async () => {
    await put("many", "v");
    const query = { ...EVERYTHING, range: singleKey(bytes("many")), revision: 0 };
    const asked = Array.from({ length: 100 }, (_, i) =>
      rangeRequest(id(), NO_DEADLINE, { ...query, linearizable: i % 2 === 0 }),
    );
    const replies = [...(await client.ask(asked)).values()];
    expect(replies.map((reply) => expectOp(Op.range, reply).entries.length)).to.deep.equal(
      Array.from({ length: 100 }, () => 1),
    );
  });

  it("delete removes a range and returns the previous values", async () => {
    for (const key of ["x", "y"]) await put(`gone/${key}`, key);
    const reply = await client.one(deleteRangeRequest(id(), NO_DEADLINE, prefixRange(bytes("gone/")), true));
    expect(reply).to.deep.include({ op: Op.delete, deleted: 2 });
    expect(expectOp(Op.delete, reply).previous.map(({ value }) => text(value))).to.deep.equal(["x", "y"]);
    expect([...(await range("gone/")).entries]).to.deep.equal([]);
  });

  it("txn runs the branch that its compares select, with one result per operation", async () => {
    const txn = (version: number): Txn => ({
      compares: [{ range: singleKey(bytes("t")), target: "version", relation: "=", operand: version }],
      then: [
        { kind: "put", key: bytes("t"), value: bytes("new"), lease: 0, wantPrevious: false },
        { kind: "get", range: singleKey(bytes("t")), ...EVERYTHING },
      ],
      else: [{ kind: "delete", range: singleKey(bytes("t")), wantPrevious: false }],
    });
    const then = await client.one(txnRequest(id(), NO_DEADLINE, txn(0)));
    expect(then).to.deep.include({ op: Op.txn, succeeded: true });
    expect(expectOp(Op.txn, then).results.map(({ kind }) => kind)).to.deep.equal(["put", "get"]);
    const otherwise = await client.one(txnRequest(id(), NO_DEADLINE, txn(7)));
    expect(otherwise).to.deep.include({ op: Op.txn, succeeded: false });
    expect(expectOp(Op.txn, otherwise).results).to.deep.equal([{ kind: "delete", deleted: 1, previous: [] }]);
  });

  it("txn refuses a reply above --max-answer-bytes, whether it writes or only reads (F1)", async () => {
    for (let i = 0; i < 5; i += 1) await put(`big/${i}`, "v".repeat(1_000));
    const get = { kind: "get", ...EVERYTHING, range: prefixRange(bytes("big/")) } as const;
    const gone = { kind: "delete", range: singleKey(bytes("none")), wantPrevious: false } as const;
    for (const then of [[gone, get], [get]]) {
      const reply = await client.one(txnRequest(id(), NO_DEADLINE, { compares: [], then, else: [] }));
      expect(reply).to.deep.include({ op: REPLY_ERROR, code: "TOO_LARGE", limit: 4096, retryable: false });
    }
  });

  it("leases are granted, listed and renewed, and revoking one deletes its keys", async () => {
    const granted = await client.one(leaseGrantRequest(id(), NO_DEADLINE, 60_000));
    const { lease } = expectOp(Op.leaseGrant, granted);
    expect(granted).to.deep.include({ op: Op.leaseGrant, ttlMs: 60_000 });
    await put("leased/a", "v", { lease });
    await put("leased/b", "v", { lease });
    // A put without the lease detaches the key from it.
    await put("leased/b", "v");

    const left = await client.one(leaseTimeToLiveRequest(id(), NO_DEADLINE, lease, true));
    expect(expectOp(Op.leaseTimeToLive, left).keys.map(text)).to.deep.equal(["leased/a"]);
    expect(expectOp(Op.leaseTimeToLive, left).remainingMs).to.be.within(1, 60_000);
    const list = await client.one(leaseListRequest(id(), NO_DEADLINE));
    expect(expectOp(Op.leaseList, list).leases.map((one) => one.lease)).to.include(lease);

    const kept = await client.one(leaseKeepAliveRequest(id(), NO_DEADLINE, [lease, 999_999]));
    expect(kept).to.deep.include({ op: Op.leaseKeepAlive, ttlsMs: [60_000, 0] });

    const revoked = await client.one(leaseRevokeRequest(id(), NO_DEADLINE, lease));
    expect(revoked).to.deep.include({ op: Op.leaseRevoke, deleted: 1 });
    expect([...(await range("leased/")).entries].map(({ key }) => text(key))).to.deep.equal(["leased/b"]);
    for (const request of [
      leaseRevokeRequest(id(), NO_DEADLINE, lease),
      leaseTimeToLiveRequest(id(), NO_DEADLINE, lease, false),
      putRequest(id(), NO_DEADLINE, bytes("leased/c"), bytes("v"), lease),
    ]) {
      const refused = await client.one(request);
      expect(refused).to.deep.include({ op: REPLY_ERROR, code: "LEASE_NOT_FOUND", lease, retryable: false });
    }
  });

  it("a lease that is not renewed expires, even if nothing else is written (F5)", async () => {
    const granted = await client.one(leaseGrantRequest(id(), NO_DEADLINE, 50));
    await put("short", "v", { lease: expectOp(Op.leaseGrant, granted).lease });
    await until("the key is gone", async () => (await range("short")).entries.length === 0);
  });

  it("a lease below --min-ttl-ms is refused", async () => {
    expect(await client.one(leaseGrantRequest(id(), NO_DEADLINE, 1))).to.deep.include({
      code: "INVALID_ARGUMENT",
    });
  });

  it("compact makes reads below the floor fail with COMPACTED, but not reads at the floor (S8)", async () => {
    await put("old", "one");
    const { revision: floor } = await put("old", "two");
    expect(await client.one(compactRequest(id(), NO_DEADLINE, floor))).to.deep.include({
      op: Op.compact,
      floor,
    });
    const at = await client.one(getRequest(id(), NO_DEADLINE, bytes("old"), LINEARIZABLE, floor));
    expect(expectOp(Op.get, at).value?.toString()).to.equal("two");
    const compacted = { op: REPLY_ERROR, code: "COMPACTED", floor, retryable: false };
    const below = { ...EVERYTHING, range: singleKey(bytes("old")), linearizable: true, revision: floor - 1 };
    for (const request of [
      getRequest(id(), NO_DEADLINE, bytes("old"), SERIALIZABLE, floor - 1),
      rangeRequest(id(), NO_DEADLINE, below),
      compactRequest(id(), NO_DEADLINE, floor),
    ]) {
      expect(await client.one(request)).to.deep.include(compacted);
    }
    const ahead = await client.one(compactRequest(id(), NO_DEADLINE, floor + 1_000));
    expect(ahead).to.deep.include({ code: "FUTURE_REVISION", revision: floor });
  });

  it("catalogChange refuses an outdated version, and routes that leave a gap", async () => {
    const before = await catalog();
    const [route] = before.routes;
    const { routeId = 0, groupId = 0 } = route ?? {};
    const split = [
      { routeId, start: bytes(""), end: bytes("m"), groupId },
      { routeId: 0, start: bytes("m"), end: null, groupId },
    ];
    const changed = await client.one(catalogChangeRequest(id(), NO_DEADLINE, before.version, split));
    expect(changed).to.deep.include({ op: Op.catalogChange, version: before.version + 1 });
    const again = await client.one(catalogChangeRequest(id(), NO_DEADLINE, before.version, split));
    const version = before.version + 1;
    expect(again).to.deep.include({ op: REPLY_ERROR, code: "CATALOG_VERSION_CONFLICT", version });
    const gap = await client.one(catalogChangeRequest(id(), NO_DEADLINE, version, split.slice(1)));
    expect(gap).to.deep.include({ op: REPLY_ERROR, code: "INVALID_ARGUMENT" });
  });

  for (const groups of [[1, 2], [2, 1], [7], [1, 2 ** 31, 1]]) {
    it(`catalogChange refuses routes to the groups ${groups.join(", ")} with UNKNOWN_GROUP`, async () => {
      const before = await catalog();
      // Each group gets the keys from its start to the next group's, and the last one gets all the rest.
      const starts = ["", "h", "q"].slice(0, groups.length);
      const routes = groups.map((groupId, i) => {
        const end = starts[i + 1];
        return {
          routeId: 0,
          start: bytes(starts[i] ?? ""),
          end: end === undefined ? null : bytes(end),
          groupId,
        };
      });
      expect(
        await client.one(catalogChangeRequest(id(), NO_DEADLINE, before.version, routes)),
      ).to.deep.include({
        op: REPLY_ERROR,
        code: "UNKNOWN_GROUP",
        retryable: false,
        message: `a route names group ${Math.max(...groups)}, and the cluster has only group 1`,
      });
      const after = await catalog();
      expect(after).to.deep.include({ version: before.version, routes: before.routes });
      for (const key of ["a", "k", "z"]) expect(await put(key, "v"), key).to.include({ op: Op.put });
    });
  }
});
