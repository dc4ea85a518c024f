// The node runs the stub services of support/served-node.ts. Put echoes its request as `prev_kv`, Range returns the
// metadata that its key names, and DeleteRange throws. Compact and Snapshot stay open for the test (`nextOpen`).
//
// gRPC status codes: 4 DEADLINE_EXCEEDED, 5 NOT_FOUND, 8 RESOURCE_EXHAUSTED, 12 UNIMPLEMENTED, 13 INTERNAL, 14
// UNAVAILABLE.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:http2";
import type { ClientHttp2Session } from "node:http2";
import { gzipSync } from "node:zlib";
import { KV, Lease, Maintenance, PutRequest, encode } from "@raftkv/etcd";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { begin, call, outcomeOf, prefixed } from "./support/node-http2.js";
import { ServedNode } from "./support/served-node.js";

const key = Buffer.from("key");

describe("the gRPC server, called by node:http2", () => {
  let node: ServedNode;
  let session: ClientHttp2Session;
  before(async () => {
    node = await ServedNode.start({ maxInflightBytes: "512KiB", maxPartialBytes: "1MiB" });
  });
  beforeEach(() => {
    session = connect(`http://${node.endpoint}`, { maxSessionMemory: 100 }).on("error", () => undefined);
  });
  afterEach(() => session.destroy());
  after(() => node.nodes.close());

  it("answers each of many calls on its own stream", async () => {
    const leases = Array.from({ length: 200 }, (_, at) => 2n ** 62n + BigInt(at));
    const outcomes = await Promise.all(leases.map((lease) => call(session, KV.Put, { key, lease })));
    expect(outcomes.map(({ code, responses }) => [code, responses[0]?.prev_kv?.lease])).to.deep.equal(
      leases.map((lease) => [0, lease]),
    );
  });

  it("receives long messages in turn, so that their total may exceed maxPartialBytes", async () => {
    const value = randomBytes(400_000);
    const outcomes = await Promise.all(
      Array.from({ length: 32 }, () => call(session, KV.Put, { key, value })),
    );
    expect(outcomes.filter(({ responses }) => responses[0]?.prev_kv?.value.equals(value))).to.have.length(32);
  });

  it("delivers metadata that needs CONTINUATION frames, with a header table size of 0", async () => {
    await once(session, "connect");
    session.settings({ headerTableSize: 0 });
    await once(session, "localSettings");
    const token = randomBytes(20_000).toString("hex");
    const { responses } = await call(session, KV.Range, { key: Buffer.from("token") }, { token });
    expect(responses[0]?.kvs[0]?.value.toString()).to.equal(token);
  });

  it("preserves any character in a status message", async () => {
    const message = " 100% näher\n☃ ";
    expect(await call(session, KV.DeleteRange, { key: Buffer.from(message) })).to.include({
      code: 5,
      message,
    });
  });

  it("logs a handler's bug and fails that call alone", async () => {
    expect((await call(session, KV.DeleteRange, {})).code).to.equal(13);
    expect(node.bugs.splice(0)).to.deep.equal(["an etcd API call failed: Error: a bug"]);
    expect((await call(session, KV.Put, { key })).code).to.equal(0);
  });

  it("unpacks gzip, but not past the limit", async () => {
    const gzip = (bytes: number): Buffer =>
      prefixed(gzipSync(encode(PutRequest, { value: Buffer.alloc(bytes) })), 1);
    const headers = { "grpc-encoding": "gzip" };
    expect((await call(session, KV.Put, gzip(9), headers)).responses[0]?.prev_kv?.value).to.have.length(9);
    expect((await call(session, KV.Put, gzip(3 << 20), headers)).code).to.equal(8);
    expect((await call(session, KV.Put, gzip(9), { "grpc-encoding": "snappy" })).code).to.equal(12);
    expect((await call(session, KV.Put, gzip(9))).code).to.equal(13);
  });

  it("refuses a message that is too large by its length alone, in etcd's words", async () => {
    const stream = begin(session, KV.Put);
    // This is only a message's prefix, which announces 2 MiB and one byte.
    stream.write(Buffer.of(0, 0, 0x20, 0, 1));
    const message = "grpc: received message larger than max (2097153 vs. 2097152)";
    expect(await outcomeOf(stream, KV.Put)).to.include({ code: 8, message });
  });

  it("refuses a body that is not exactly one message, an unknown method and a malformed timeout", async () => {
    const put = prefixed(encode(PutRequest, { key }));
    for (const body of [
      Buffer.alloc(0),
      put.subarray(0, -1),
      Buffer.concat([put, put]),
      prefixed(Buffer.of(8)),
    ])
      expect((await call(session, KV.Put, body)).code, body.toString("hex")).to.equal(13);
    expect((await call(session, { ...KV.Range, path: "/etcdserverpb.KV/Unknown" }, {})).code).to.equal(12);
    expect((await call(session, KV.Put, {}, { "grpc-timeout": "5x" })).code).to.equal(13);
  });

  it("ends a call at its deadline", async () => {
    const outcome = await outcomeOf(begin(session, Lease.LeaseKeepAlive, { "grpc-timeout": "20m" }), KV.Put);
    expect(outcome).to.include({ code: 4, message: "context deadline exceeded" });
    expect(node.canceled.has(node.duplex.pop())).to.equal(true);
  });

  it("notifies a handler when the client cancels the call, and when it disconnects", async () => {
    const stream = begin(session, KV.Compact).end(prefixed(Buffer.alloc(0)));
    const first = await node.nextOpen();
    void call(session, KV.Compact, {});
    const second = await node.nextOpen();
    let sawCanceled: boolean | null = null;
    second.connection.whenClosed(() => (sawCanceled = node.canceled.has(second)));
    stream.close(8);
    await until("the first is canceled", () => node.canceled.has(first));
    expect(second.isOver).to.equal(false);
    session.destroy();
    await until("the connection has closed", () => sawCanceled !== null);
    expect(sawCanceled).to.equal(true);
  });

  it("applies backpressure while the client does not read, and loses nothing", async () => {
    const stream = begin(session, Maintenance.Snapshot).end(prefixed(Buffer.alloc(0)));
    const served = await node.nextOpen();
    let sent = 0;
    while (served.send({ remaining_bytes: ++sent, blob: Buffer.alloc(10_000) }))
      expect(sent).to.be.below(100);
    expect((await call(session, KV.Put, { key })).code).to.equal(0);
    served.onDrain = () => served.reply({ remaining_bytes: ++sent });
    const { code, responses } = await outcomeOf(stream, Maintenance.Snapshot);
    expect(code).to.equal(0);
    expect(responses.map((response) => response.remaining_bytes)).to.deep.equal(
      Array.from({ length: sent }, (_, at) => at + 1),
    );
  });

  it("streams in both directions, and delivers no request while the call is paused", async () => {
    const { LeaseKeepAlive } = Lease;
    const stream = begin(session, LeaseKeepAlive);
    const outcome = outcomeOf(stream, LeaseKeepAlive);
    await until("the stream has begun", () => node.duplex.length > 0);
    node.duplex[0]?.pause();
    const ids = Array.from({ length: 10_000 }, (_, at) => at + 1);
    stream.end(Buffer.concat(ids.map((ID) => prefixed(encode(LeaseKeepAlive.request, { ID })))));
    await call(session, KV.Put, { key });
    expect(node.keptAlive).to.deep.equal([]);
    node.duplex[0]?.resume();
    expect((await outcome).responses.map(({ ID }) => ID).join()).to.equal(ids.join());
  });

  it("answers pings, but delivers no request, while the connection is marked as full", async () => {
    void call(session, KV.Compact, {});
    const { connection } = await node.nextOpen();
    connection.setFull(true);
    void call(session, KV.Compact, {});
    for (let pings = 0; pings < 3; pings++) await new Promise((resolve) => session.ping(resolve));
    expect(node.open).to.have.length(0);
    connection.setFull(false);
    expect((await node.nextOpen()).connection).to.equal(connection);
  });

  it("sends GOAWAY when the node stops, and ends streams with UNAVAILABLE", async () => {
    const outcome = call(session, Maintenance.Snapshot, {});
    await node.nextOpen();
    const [[code]] = await Promise.all([once(session, "goaway"), node.nodes.stop("n1")]);
    expect(code).to.equal(0);
    expect(await outcome).to.include({ code: 14, message: "etcdserver: server stopped" });
  });
});
