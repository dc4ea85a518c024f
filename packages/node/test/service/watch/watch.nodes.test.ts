// `new WatchLog(range, fromRevision)` records what one watch receives. Its `marks` are the revisions of the progress
// notifications. A request's first two arguments are its id and its deadline.
import { expect } from "chai";
import { closeWithTest, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import {
  Op,
  REPLY_ERROR,
  deleteRequest,
  putRequest,
  txnRequest,
  watchCancelRequest,
  watchRequest,
} from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
import { RawClient } from "../../support/raw-client.js";
import { WatchLog, WatchingClient } from "../../support/watching-client.js";

const bytes = (text: string): Buffer => Buffer.from(text);

/** Starts a single node, and returns its client address. */
async function startNode(settings: Readonly<Record<string, string>>): Promise<string> {
  const nodes = await startCluster({ nodes: 1, settings });
  return nodes.endpoint((await nodes.leader()).name);
}

const connectWatcher = async (endpoint: string) => closeWithTest(await WatchingClient.open(endpoint));
const connectWriter = async (endpoint: string) => closeWithTest(await RawClient.greeted(endpoint));

/** Puts the keys in one frame, and returns their revisions in the order of `keys`. */
async function putAll(writer: RawClient, keys: readonly string[], value: Buffer): Promise<number[]> {
  const replies = await writer.ask(keys.map((key, at) => putRequest(at + 1, 0, bytes(key), value)));
  return keys.map((_, at) => {
    const reply = replies.get(at + 1);
    if (reply?.op !== Op.put) throw new Error(`refused: ${JSON.stringify(reply)}`);
    return reply.revision;
  });
}

function describeEvents(log: WatchLog): string[] {
  return log.events.map(({ kind, key, previous }) => {
    const before = previous === null ? "" : ` was ${Buffer.from(previous.value).toString()}`;
    return `${kind} ${Buffer.from(key).toString()}${before}`;
  });
}

describe("watches (F6)", () => {
  const range = prefixRange(bytes("k"));

  it("use bounded memory and delay no other client while their client does not read, and resume afterwards @long", async () => {
    // A client that does not read answers no ping either, and must not be cut for that however long the puts take.
    const endpoint = await startNode({ watchUnreadBytes: "64KiB", clientSilenceMs: "3600000" });
    const [slow, quick] = [await connectWatcher(endpoint), await connectWatcher(endpoint)];
    const [slowLog, quickLog] = [new WatchLog(range, 1), new WatchLog(range, 1)];
    await slow.watch([slowLog]);
    await quick.watch([quickLog]);

    slow.raw.socket.pause();
    const PUTS = 300;
    const value = Buffer.alloc(100_000, "v");
    const revisions: number[] = [];
    for (let first = 0; first < PUTS; first += 20) {
      const keys = Array.from({ length: 20 }, (_, at) => `k${first + at}`);
      revisions.push(...(await putAll(await connectWriter(endpoint), keys, value)));
    }
    await until("the quick client has all events", () => quickLog.revisions.length === PUTS);
    expect(await metricOf(endpoint, "raftkv_watches_behind")).to.equal(1);
    // The bound is generous, because the kernel's socket buffers take events too.
    const sentToSlow = (await metricOf(endpoint, "raftkv_watch_events_total")) - PUTS;
    expect(sentToSlow).to.be.below(PUTS / 2);

    slow.raw.socket.resume();
    await until("the slow client has all events", () => slowLog.revisions.length >= PUTS);
    expect(slowLog.revisions).to.deep.equal(revisions);
    expect(quickLog.revisions).to.deep.equal(revisions);
  });

  it("support previous values, filters, progress marks, a limit per connection, and cancellation", async () => {
    const endpoint = await startNode({ watchProgressMs: "50", maxConnectionWatches: "4" });
    const client = await connectWatcher(endpoint);
    // The watches get the ids 1, 2 and 3.
    const [all, puts, deletes] = [new WatchLog(range, 0), new WatchLog(range, 0), new WatchLog(range, 0)];
    await client.watch([all], { wantPrevious: true, progress: true });
    await client.watch([puts], { noDelete: true });
    await client.watch([deletes], { noPut: true });

    // Three revisions change watched keys. The fourth does not, so only a progress mark reports it.
    const writer = await connectWriter(endpoint);
    await writer.one(putRequest(1, 0, bytes("k1"), bytes("one")));
    await writer.one(putRequest(2, 0, bytes("k1"), bytes("two")));
    const putK2 = {
      kind: "put",
      key: bytes("k2"),
      value: bytes("2"),
      lease: 0,
      wantPrevious: false,
    } as const;
    const deleteK1 = { kind: "delete", range: singleKey(bytes("k1")), wantPrevious: false } as const;
    const txn = await writer.one(txnRequest(3, 0, { compares: [], then: [putK2, deleteK1], else: [] }));
    const txnRevision = txn.op === Op.txn ? txn.revision : 0;
    await writer.one(putRequest(4, 0, bytes("another"), bytes("v")));
    await until("a mark comes", () => all.marks.at(-1) === txnRevision + 1);
    expect(describeEvents(all)).to.deep.equal(["put k1", "put k1 was one", "put k2", "delete k1 was two"]);
    expect(all.revisions).to.deep.equal([txnRevision - 2, txnRevision - 1, txnRevision, txnRevision]);
    expect(describeEvents(puts)).to.deep.equal(["put k1", "put k1", "put k2"]);
    expect(describeEvents(deletes)).to.deep.equal(["delete k1"]);
    expect([puts.marks, deletes.marks]).to.deep.equal([[], []]);

    // A watch id cannot be used twice, and this connection may have four watches.
    const spec = {
      range,
      fromRevision: 0,
      wantPrevious: false,
      noPut: false,
      noDelete: false,
      progress: false,
    };
    const [reused, fourth, fifth] = await client.ask([
      watchRequest(91, 0, { ...spec, watchId: 1 }),
      watchRequest(92, 0, { ...spec, watchId: 94 }),
      watchRequest(93, 0, { ...spec, watchId: 95 }),
    ]);
    expect(reused).to.deep.include({ op: REPLY_ERROR, code: "INVALID_ARGUMENT" });
    expect(fourth).to.deep.include({ op: Op.watch, revision: txnRevision + 1 });
    expect(fifth).to.deep.include({ op: REPLY_ERROR, code: "TOO_LARGE", limit: 4 });

    // Watch 1, which is `all`, gets no event after its cancellation.
    const [cancelled] = await client.ask([watchCancelRequest(96, 0, 1)]);
    expect(cancelled).to.deep.include({ op: Op.watchCancel });
    await writer.one(deleteRequest(5, 0, bytes("k2")));
    await until("another watch sees the delete", () => deletes.events.length === 2);
    expect(all.events).to.have.length(4);

    client.close();
    await until("the other watches end too", async () => (await metricOf(endpoint, "raftkv_watches")) === 0);
  });
});
