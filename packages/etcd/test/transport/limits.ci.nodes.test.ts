// The tests send raw frames, with payloads in hex, to the stub services of support/served-node.ts.
// HTTP/2 error codes: 3 FLOW_CONTROL_ERROR, 7 REFUSED_STREAM, 8 CANCEL, 11 ENHANCE_YOUR_CALM.
import { KV, Lease, Maintenance, encode } from "@raftkv/etcd";
import type { Init, Method } from "@raftkv/etcd";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { prefixed } from "./support/node-http2.js";
import { FLAG, FRAME, RawClient, emptyCall, frame, headers } from "./support/raw-frames.js";
import { ServedNode } from "./support/served-node.js";

const MIB = 1024 * 1024;
/** Returns a SETTINGS frame that sets the initial window of every stream. */
const streamWindow = (hex: string): Buffer => frame(FRAME.settings, 0, 0, `0004${hex}`);
/** Joins the frames that `make` returns for the first `count` client stream ids: 1, 3, 5 and so on. */
const times = (count: number, make: (id: number) => Buffer): Buffer =>
  Buffer.concat(Array.from({ length: count }, (_, at) => make(2 * at + 1)));

describe("the HTTP/2 server under its limits (C7, E5)", () => {
  let node: ServedNode;
  const clients: RawClient[] = [];
  const connect = (): RawClient => clients[clients.push(new RawClient(node.address)) - 1] as RawClient;
  const metrics = async (): Promise<string> => (await fetch(`http://${node.endpoint}/metrics`)).text();

  before(async () => {
    node = await ServedNode.start({
      grpcConnectionCalls: 100,
      grpcAllCalls: 120,
      http2HeaderBytes: "2KiB",
      http2ControlFrames: 100,
      maxFrameBytes: "64KiB",
      maxValueBytes: "1KiB",
      maxKeyBytes: "1KiB",
      maxPartialBytes: "1MiB",
      maxUnreadBytes: "8MiB",
      maxAllUnreadBytes: "8MiB",
    });
  });
  afterEach(async () => {
    for (const { socket } of clients.splice(0)) socket.destroy();
    await until("all have gone", async () =>
      (await metrics()).includes('\nraftkv_client_connections{node="n1"} 0\n'),
    );
    node.open.length = 0;
    expect(node.bugs).to.deep.equal([]);
  });
  after(() => node.nodes.close());

  it("refuses streams over a connection's limit, and over the node's if the connection has many", async () => {
    const [first, second] = [connect(), connect()];
    await first.exchange(times(101, (id) => headers(id, Lease.LeaseKeepAlive)));
    expect(first.of(FRAME.reset).map(({ id, payload }) => [id, payload.readUInt32BE()])).to.deep.equal([
      [201, 7],
    ]);
    // A connection may have 64 calls even when the node is over its limit, so only the 65th is refused.
    await second.exchange(times(65, (id) => headers(id, Lease.LeaseKeepAlive)));
    const refused = second.of(FRAME.headers).filter(({ payload }) => payload.includes("too many requests"));
    expect(refused.map(({ id }) => id)).to.deep.equal([129]);
  });

  const floods: Record<string, (id: number) => Buffer> = {
    pings: () => frame(FRAME.ping, 0, 0, Buffer.alloc(8)),
    settings: () => frame(FRAME.settings, 0, 0),
    resets: (id) => Buffer.concat([headers(id, KV.Put), frame(FRAME.reset, 0, id, "00000008")]),
    "malformed requests": (id) => frame(FRAME.headers, FLAG.endHeaders, id, "82"),
    "empty DATA": (id) => (id === 1 ? headers(1, KV.Put) : frame(FRAME.data, 0, 1)),
    "empty CONTINUATION": (id) => frame(id === 1 ? FRAME.headers : FRAME.continuation, 0, 1),
  };
  for (const [name, make] of Object.entries(floods)) {
    it(`ends a connection for a flood of ${name}`, async () => {
      expect(await connect().endedBy(times(2_000, make))).to.match(
        /^11 more than 100 frames without a request/,
      );
    });
  }

  it("lets a client answer each response with a ping and a window update, as gRPC does", async () => {
    const client = connect();
    const measure = Buffer.concat([
      frame(FRAME.ping, 0, 0, Buffer.alloc(8)),
      frame(FRAME.windowUpdate, 0, 0, "00000001"),
    ]);
    await client.exchange(times(1_000, (id) => Buffer.concat([emptyCall(id, KV.Txn), measure])));
    expect(client.of(FRAME.goAway)).to.deep.equal([]);
  });

  it("ends a connection whose headers are too long, before or after decompression", async () => {
    const tooLong = "11 the headers of a request are longer than 2048 bytes";
    const piece = frame(FRAME.continuation, 0, 1, Buffer.alloc(1_100));
    expect(await connect().endedBy(frame(FRAME.headers, 0, 1), piece, piece)).to.equal(tooLong);
    // In HPACK, the single byte 0x90 stands for "accept-encoding: gzip, deflate", which counts as 60 bytes.
    expect(await connect().endedBy(frame(FRAME.headers, FLAG.endHeaders, 1, "90".repeat(40)))).to.equal(
      tooLong,
    );
  });

  it("resets a stream that exceeds its window, but only once the client has acknowledged SETTINGS", async () => {
    const client = connect();
    const overdraw = (id: number): Buffer[] => {
      node.duplex.length = 0;
      return Array.from({ length: 3 }, () => frame(FRAME.data, 0, id, Buffer.alloc(16_000)));
    };
    // Stream 1 sends its data before the first acknowledgement, and stream 3 after it.
    for (const id of [1, 3]) {
      await client.exchange(headers(id, Lease.LeaseKeepAlive));
      node.duplex.at(-1)?.pause();
      await client.exchange(...overdraw(id), frame(FRAME.settings, FLAG.ack, 0));
    }
    expect(client.of(FRAME.reset).map(({ id, payload }) => [id, payload.readUInt32BE()])).to.deep.equal([
      [3, 3],
    ]);
  });

  it("sends no more than the windows of the stream and of the connection allow", async () => {
    const client = connect();
    const sent = async (...frames: Buffer[]): Promise<number> => {
      await client.exchange(...frames);
      await client.exchange();
      return client.of(FRAME.data).reduce((sum, { payload }) => sum + payload.length, 0);
    };
    await client.exchange(streamWindow("0000000a"), emptyCall(1, Maintenance.Snapshot));
    // With its framing, this reply has 100,000 bytes. The stream's window is 10, and the connection's 65,535.
    (await node.nextOpen()).reply({ blob: Buffer.alloc(99_991) });
    expect(await sent()).to.equal(10);
    expect(await sent(streamWindow("00000000"), frame(FRAME.windowUpdate, 0, 1, "0000000f"))).to.equal(15);
    expect(await sent(streamWindow("00100000"))).to.equal(65_535);
    expect(client.of(FRAME.headers)).to.have.length(1);
    expect(await sent(frame(FRAME.windowUpdate, 0, 0, "00100000"))).to.equal(100_000);
    expect(client.of(FRAME.headers).map(({ flags }) => flags & FLAG.endStream)).to.deep.equal([0, 1]);
  });

  it("defers a request while a large reply is unread", async () => {
    const client = connect();
    await client.exchange(emptyCall(1, Maintenance.Snapshot));
    (await node.nextOpen()).reply({ blob: Buffer.alloc(2 * MIB) });
    await client.exchange(emptyCall(3, KV.Compact));
    expect(node.open).to.have.length(0);
    await client.exchange(frame(FRAME.reset, 0, 1, "00000008"));
    expect((await node.nextOpen()).connection.unsentBytes).to.be.below(MIB);
  });

  it("lets only writes that return no stored data pass an unread reply, and none pass another write", async () => {
    const client = connect();
    const ask = <Request>(id: number, method: Method<Request>, request: NoInfer<Init<Request>>): Buffer =>
      Buffer.concat([
        headers(id, method),
        frame(FRAME.data, FLAG.endStream, id, prefixed(encode(method.request, request))),
      ]);
    const answered = (): number[] => [...new Set(client.of(FRAME.headers).map(({ id }) => id))];
    await client.exchange(emptyCall(1, Maintenance.Snapshot));
    (await node.nextOpen()).reply({ blob: Buffer.alloc(2 * MIB) });
    await client.exchange(
      ask(3, KV.Range, {}),
      ask(5, KV.Put, {}),
      ask(7, KV.Txn, { success: [{ request_put: {} }] }),
      ask(9, KV.Put, { prev_kv: true }),
      ask(11, KV.Put, {}),
    );
    await until("the writes are answered", () => answered().includes(7));
    expect(answered()).to.deep.equal([1, 5, 7]);
    await client.exchange(frame(FRAME.reset, 0, 1, "00000008"));
    await until("the others are answered", () => answered().includes(11));
    expect(answered()).to.deep.equal([1, 5, 7, 3, 9, 11]);
  });

  it("delivers renewals past unread replies and waiting requests, also after a pause", async () => {
    const client = connect();
    const renewal = (ID: number): Buffer =>
      frame(FRAME.data, 0, 5, prefixed(encode(Lease.LeaseKeepAlive.request, { ID })));
    await client.exchange(emptyCall(1, Maintenance.Snapshot));
    const snapshot = await node.nextOpen();
    snapshot.reply({ blob: Buffer.alloc(2 * MIB) });
    snapshot.connection.setFull(true);
    await client.exchange(emptyCall(3, KV.Put), headers(5, Lease.LeaseKeepAlive), renewal(71));
    node.duplex.at(-1)?.pause();
    await client.exchange(renewal(72));
    expect(node.keptAlive.at(-1)).to.equal(71);
    node.duplex.at(-1)?.resume();
    await until("the second renewal is delivered", () => node.keptAlive.includes(72));
    expect(client.of(FRAME.headers).map(({ id }) => id)).not.to.include(3);
  });

  it("disconnects the client with the most unread bytes, and the one with the most partial messages", async () => {
    const reader = connect();
    await reader.exchange(emptyCall(1, Maintenance.Snapshot));
    (await node.nextOpen()).send({ blob: Buffer.alloc(9 * MIB) });
    await reader.closed;
    const sender = connect();
    // The gRPC prefix announces 64 KiB, so the message stays partial. A hundred of these exceed `maxPartialBytes`.
    const begun = Buffer.concat([Buffer.of(0, 0, 1, 0, 0), Buffer.alloc(16_000)]);
    sender.socket.write(
      times(100, (id) => Buffer.concat([headers(id, KV.Put), frame(FRAME.data, 0, id, begun)])),
    );
    await sender.closed;
    expect(sender.of(FRAME.goAway)).to.deep.equal([]);
  });
});
