// `new WatchLog(range, fromRevision)` records what one watch receives. Its `marks` are the revisions of the progress
// notifications. A request's first two arguments are its id and its deadline.
import { expect } from "chai";
import { itLong, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import {
  Op,
  REPLY_ERROR,
  deleteRequest,
  prefixRange,
  putRequest,
  singleKey,
  txnRequest,
  watchCancelRequest,
  watchRequest,
} from "@raftkv/protocol";
import type { WireRequest } from "@raftkv/protocol";
import { RawClient } from "../../support/raw-client.js";
import { WatchLog, WatchingClient } from "../../support/watching-client.js";

const bytes = (text: string): Buffer => Buffer.from(text);

describe("watches (F6)", () => {
  let nodes: LocalNodes;
  const open: { close(): void }[] = [];

  afterEach(() => {
    for (const client of open.splice(0)) client.close();
  });

  async function start(settings: Readonly<Record<string, string>>): Promise<void> {
    nodes = await startCluster({ nodes: 1, settings });
  }
  async function watching(name: string): Promise<WatchingClient> {
    const client = await WatchingClient.open(nodes.endpoint(name));
    open.push(client);
    return client;
  }
  async function toLeader(): Promise<RawClient> {
    const client = await RawClient.greeted(nodes.endpoint((await nodes.leader()).name));
    open.push(client);
    return client;
  }
  /** The revision of each put, in the order of `keys`. */
  async function putAll(keys: readonly string[], value = bytes("v")): Promise<number[]> {
    const client = await toLeader();
    const revisions: number[] = [];
    for (let at = 0; at < keys.length; at += 2_000) {
      const part = keys.slice(at, at + 2_000);
      const replies = await client.ask(part.map((key, i) => putRequest(i + 1, 0, bytes(key), value)));
      for (let i = 1; i <= part.length; i += 1) {
        const reply = replies.get(i);
        if (reply?.op !== Op.put) throw new Error(`refused: ${JSON.stringify(reply)}`);
        revisions.push(reply.revision);
      }
    }
    return revisions;
  }

  itLong(
    "use bounded memory and delay no other client while their client does not read, and resume afterwards",
    async () => {
      // A client that does not read answers no ping either, and must not be cut for that however long the puts take.
      await start({ watchUnreadBytes: "64KiB", clientSilenceMs: "3600000" });
      const [slow, quick] = [await watching("n1"), await watching("n1")];
      const [slowLog, quickLog] = [0, 1].map(() => new WatchLog(prefixRange(bytes("k")), 1)) as [
        WatchLog,
        WatchLog,
      ];
      await slow.watch([slowLog]);
      await quick.watch([quickLog]);
      slow.raw.socket.pause();
      const PUTS = 300;
      const value = Buffer.alloc(100_000, "v");
      const expected: number[] = [];
      for (let i = 0; i < PUTS; i += 20) {
        expected.push(
          ...(await putAll(
            Array.from({ length: 20 }, (_, j) => `k${i + j}`),
            value,
          )),
        );
      }
      await until("who reads sees all", () => quickLog.revisions.length === PUTS);
      expect(await metricOf(nodes.endpoint("n1"), "raftkv_watches_behind")).to.equal(1);
      // The bound is generous, because the kernel's socket buffers take events too.
      const sent = (await metricOf(nodes.endpoint("n1"), "raftkv_watch_events_total")) - PUTS;
      expect(sent).to.be.below(PUTS / 2);
      slow.raw.socket.resume();
      await until("it sees the rest", () => slowLog.revisions.length >= PUTS);
      expect(slowLog.revisions).to.deep.equal(expected);
      expect(quickLog.revisions).to.deep.equal(expected);
    },
  );

  it("support previous values, filters, progress marks, a limit per connection, and cancellation", async () => {
    await start({ watchProgressMs: "50", maxConnectionWatches: "4" });
    const client = await watching("n1");
    const range = prefixRange(bytes("k"));
    const [all, puts, deletes] = [0, 1, 2].map(() => new WatchLog(range, 0)) as [
      WatchLog,
      WatchLog,
      WatchLog,
    ];
    await client.watch([all], { wantPrevious: true, progress: true });
    await client.watch([puts], { noDelete: true });
    await client.watch([deletes], { noPut: true });
    const leader = await toLeader();
    await leader.one(putRequest(1, 0, bytes("k1"), bytes("one")));
    await leader.one(putRequest(2, 0, bytes("k1"), bytes("two")));
    const put = { kind: "put", key: bytes("k2"), value: bytes("2"), lease: 0, wantPrevious: false } as const;
    const gone = { kind: "delete", range: singleKey(bytes("k1")), wantPrevious: false } as const;
    const txn = await leader.one(txnRequest(3, 0, { compares: [], then: [put, gone], else: [] }));
    const last = txn.op === Op.txn ? txn.revision : 0;
    await leader.one(putRequest(4, 0, bytes("another"), bytes("v")));
    await until("a mark comes", () => all.marks.at(-1) === last + 1);
    const shown = (log: WatchLog): string[] =>
      log.events.map(({ kind, key, previous }) => {
        const before = previous === null ? "" : ` was ${Buffer.from(previous.value).toString()}`;
        return `${kind} ${Buffer.from(key).toString()}${before}`;
      });
    expect(shown(all)).to.deep.equal(["put k1", "put k1 was one", "put k2", "delete k1 was two"]);
    expect(all.revisions).to.deep.equal([last - 2, last - 1, last, last]);
    expect(shown(puts)).to.deep.equal(["put k1", "put k1", "put k2"]);
    expect(shown(deletes)).to.deep.equal(["delete k1"]);
    expect([puts.marks, deletes.marks]).to.deep.equal([[], []]);

    // A watch id cannot be used twice, and this connection may have four watches.
    const flags = { wantPrevious: false, noPut: false, noDelete: false, progress: false };
    const again = (id: number, watchId: number): WireRequest =>
      watchRequest(id, 0, { watchId, range, fromRevision: 0, ...flags });
    const [reused, fourth, fifth] = await client.ask([again(91, 1), again(92, 94), again(93, 95)]);
    expect(reused).to.deep.include({ op: REPLY_ERROR, code: "INVALID_ARGUMENT" });
    expect(fourth).to.deep.include({ op: Op.watch, revision: last + 1 });
    expect(fifth).to.deep.include({ op: REPLY_ERROR, code: "TOO_LARGE", limit: 4 });
    const [cancelled] = await client.ask([watchCancelRequest(96, 0, 1)]);
    expect(cancelled).to.deep.include({ op: Op.watchCancel });
    await leader.one(deleteRequest(5, 0, bytes("k2")));
    await until("another sees it", () => deletes.events.length === 2);
    expect(all.events, "cancelled").to.have.length(4);
    client.close();
    const endpoint = nodes.endpoint("n1");
    await until(
      "they go with their connection",
      async () => (await metricOf(endpoint, "raftkv_watches")) === 0,
    );
  });
});
