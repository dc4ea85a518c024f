import { expect } from "chai";
import { metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import {
  Op,
  PLAIN_PUT,
  appendRequest,
  chunkRange,
  deleteRangeRequest,
  encodeRecords,
  expiryListRequest,
  getRequest,
  incrementRequest,
  leaseGrantRequest,
  leaseOfId,
  putRequest,
  sessionOpenRequest,
  streamChangeRequest,
  streamInfoRequest,
  streamListRequest,
  txnRequest,
} from "@raftkv/protocol";
import type { Reply, StreamInfo, StreamSettings, TxnAppend, TxnPut, WireRequest } from "@raftkv/protocol";
import { RawClient } from "../support/raw-client.js";

const HOUR_MS = 3_600_000;
const bytes = (text: string): Buffer => Buffer.from(text);

function append(name: string, given: Partial<TxnAppend> = {}): TxnAppend {
  const records = encodeRecords([{ body: bytes("r"), headers: [] }]);
  return {
    kind: "append",
    name: bytes(name),
    records,
    matchSeq: null,
    fence: bytes(""),
    timestampMs: null,
    ...given,
  };
}

function putWithTtl(key: string, ttlMs: number): TxnPut {
  return {
    kind: "put",
    key: bytes(key),
    value: bytes("v"),
    lease: 0,
    wantPrevious: false,
    extra: { ...PLAIN_PUT, ttlMs },
  };
}

describe("a node's streams, counters and expiring keys", () => {
  let nodes: LocalNodes;
  let client: RawClient;
  let lastId = 0;

  before(async () => {
    nodes = await startCluster({ nodes: 1, settings: { maxStreams: "50" } });
    client = await RawClient.greeted(nodes.endpoint("n1"));
  });
  after(async () => {
    client.close();
    await nodes.close();
  });

  /** Builds a request with `make`, under the next request id, and returns its reply. */
  function ask<Rest extends unknown[]>(
    make: (id: number, deadlineMs: number, ...rest: Rest) => WireRequest,
    ...rest: Rest
  ): Promise<Reply> {
    lastId += 1;
    return client.one(make(lastId, 0, ...rest));
  }

  async function infoOf(name: string): Promise<StreamInfo | null> {
    const reply = await ask(streamInfoRequest, bytes(name), true);
    if (reply.op !== Op.streamInfo) throw new Error(JSON.stringify(reply));
    return reply.stream;
  }

  const create = (name: string, settings: Partial<StreamSettings>): Promise<Reply> =>
    ask(streamChangeRequest, bytes(name), { kind: "create", settings, ifExists: "update", startSeq: 0 });
  const metric = (name: string): Promise<number> => metricOf(nodes.endpoint("n1"), name);

  it("an append keeps a client's past timestamp, and caps a future one at the leader's clock (F10)", async () => {
    const beganMs = Date.now();
    const own = await ask(appendRequest, append("time", { timestampMs: 5 }));
    expect(own).to.include({ op: Op.append, first: 0, next: 1, timestampMs: 5 });
    await ask(txnRequest, {
      compares: [],
      then: [append("time", { timestampMs: beganMs + HOUR_MS })],
      else: [],
    });
    expect((await infoOf("time"))?.lastTimestampMs).to.be.within(beganMs, Date.now());
  });

  it("APPEND_CONDITION reports nextSeq and the fence, and deleting chunks gets RESERVED_KEY", async () => {
    await ask(streamChangeRequest, bytes("fenced"), { kind: "fence", fence: bytes("é") });
    await ask(appendRequest, append("fenced"));
    expect(await ask(appendRequest, append("fenced", { matchSeq: 0 }))).to.include({
      code: "APPEND_CONDITION",
      nextSeq: 1,
      fence: "é",
    });
    expect(await ask(deleteRangeRequest, chunkRange(bytes("fenced")))).to.include({ code: "RESERVED_KEY" });
    const listed = await ask(streamListRequest, {
      prefix: bytes("fen"),
      after: null,
      limit: 0,
      linearizable: false,
    });
    expect(listed).to.have.property("streams").with.length(1);
  });

  it("an append is applied only after its predecessor has succeeded (F3)", async () => {
    const opened = await ask(sessionOpenRequest, HOUR_MS);
    const place = { session: opened.op === Op.sessionOpen ? opened.session : 0, answeredBelow: 1 };
    const second = appendRequest(2, 0, append("ordered"), 1);
    expect(await client.one(second, place)).to.include({ code: "OUT_OF_ORDER" });
    await client.one(appendRequest(1, 0, append("ordered", { matchSeq: 9 })), place);
    expect(await client.one(second, place)).to.include({ code: "PREDECESSOR_FAILED" });
  });

  it("a counter can go below zero, and a chosen lease id is granted only once", async () => {
    expect(await ask(incrementRequest, bytes("n"), -3)).to.include({ op: Op.increment, value: -3 });
    expect(await ask(leaseGrantRequest, HOUR_MS, -7n)).to.include({ lease: leaseOfId(-7n) });
    expect(await ask(leaseGrantRequest, HOUR_MS, -7n)).to.include({ code: "LEASE_EXISTS" });
  });

  it("streams are trimmed, deleted when they stay empty, and limited by --max-streams", async () => {
    await create("kept", { keepRecords: 5 });
    await create("brief", { keepMs: 1, deleteEmptyMs: 1 });
    const then = Array.from({ length: 1_000 }, () => append("kept"));
    await client.ask([1, 2, 3].map((id) => txnRequest(id, 0, { compares: [], then, else: [] })));
    await until("the stream is trimmed", async () => (await infoOf("kept"))?.first === 2_995);
    await until("its chunks are gone", async () => (await metric("raftkv_stream_chunks_waiting")) === 0);
    await until("the other is gone", async () => (await infoOf("brief")) === null);
    const names = Array.from({ length: 50 }, (_, at) => append(`many/${at}`));
    expect(await ask(txnRequest, { compares: [], then: names, else: [] })).to.include({
      code: "TOO_LARGE",
      limit: 50,
    });
  });

  it("short TTLs expire although a longer one was set first, and a TTL shows as no lease (F9)", async () => {
    await ask(putRequest, bytes("long"), bytes("v"), 0, false, { ...PLAIN_PUT, ttlMs: HOUR_MS });
    await ask(txnRequest, {
      compares: [],
      then: Array.from({ length: 450 }, (_, at) => putWithTtl(`short/${at}`, 1 + (at % 50))),
      else: [],
    });
    await until("they have expired", async () => (await metric("raftkv_keys_expired_total")) === 450);
    expect(await ask(getRequest, bytes("long"), true)).to.include({ version: 1, lease: 0 });
  });

  it("expiryList returns every expiring key once, in pages", async () => {
    for (const page of ["a", "b"]) {
      const then = Array.from({ length: 600 }, (_, at) => putWithTtl(`listed/${page}${at}`, HOUR_MS));
      await ask(txnRequest, { compares: [], then, else: [] });
    }
    const names: string[] = [];
    let after: Uint8Array | null = null;
    do {
      const reply: Reply = await ask(expiryListRequest, after);
      if (reply.op !== Op.expiryList) throw new Error(JSON.stringify(reply));
      names.push(
        ...reply.keys
          .map(({ key }) => Buffer.from(key).toString())
          .filter((name) => name.startsWith("listed/")),
      );
      after = reply.next;
    } while (after !== null);
    expect([names.length, new Set(names).size]).to.deep.equal([1_200, 1_200]);
  });
});
