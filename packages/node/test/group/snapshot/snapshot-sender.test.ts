import { rmSync } from "node:fs";
import { expect } from "chai";
import { closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import type { SnapshotBody } from "@raftkv/protocol/peer";
import { Store } from "@raftkv/store";
import { serverId, term } from "raft-ts";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { SnapshotSender } from "../../../dist/group/snapshot/sender.js";
import { toWire } from "../../../dist/group/snapshot/wire.js";
import { announcementOf, baseAt } from "../../support/core-values.js";
import { SILENT } from "../../support/silent-logger.js";

const TERM = term(7);
const IDLE_MS = 10_000;
const PEERS = ["b", "c", "d"];

/** Returns a sender with an open stream to each follower. The snapshots have index 1 for b, 2 for c and 3 for d. */
async function senderWithThreeStreams() {
  const root = temporaryDirectory();
  closeWithTest({ close: () => rmSync(root, { recursive: true, force: true }) });
  const store = closeWithTest(await Store.open(root));
  store.attachGroup({ metadata: () => new Map() });
  const reports: string[] = [];
  const closedIndexes: number[] = [];
  const streamIds = new Map<string, number>();
  const sender = new SnapshotSender({
    bandwidth: new Bandwidth(1e12),
    mayHurry: () => false,
    isRateFixed: false,
    idleMs: IDLE_MS,
    openSnapshot: async () => {
      const reader = await store.openSnapshot();
      const close = reader.close.bind(reader);
      reader.close = () => {
        closedIndexes.push(reader.position.index);
        return close();
      };
      return reader;
    },
    baseAt,
    announce: () => undefined,
    send: (to, message) => void streamIds.set(to, toWire(message).transfer),
    reported: (peer, ok) => void reports.push(`${peer} ${ok ? "done" : "failed"}`),
    logger: SILENT,
  });
  closeWithTest({ close: () => sender.stop() });

  const receiveFrom = (peer: string, body: SnapshotBody, { nowMs = 0, streamOf = peer } = {}): void =>
    sender.received(serverId(peer), { term: TERM, transfer: streamIds.get(streamOf) ?? 0, ...body }, nowMs);
  /** Returns the index of the snapshot that each follower is being sent, or null. */
  const covered = () => Object.fromEntries(PEERS.map((peer) => [peer, sender.coveredFor(serverId(peer))]));

  const announcements = PEERS.map((peer) => announcementOf(1, { to: serverId(peer), term: TERM }));
  sender.announced(announcements, 0);
  for (const peer of PEERS) {
    const batch = store.beginBatch();
    batch.beginEntry(store.applied.index + 1, 1);
    batch.put(Buffer.from(peer), Buffer.from("v"));
    await store.applyMutationsRaft(batch);
    receiveFrom(peer, { kind: "fetch", next: 0 });
    await until(`${peer} has a stream`, () => streamIds.has(peer));
  }
  return { closedIndexes, covered, receiveFrom, reports, sender };
}

describe("SnapshotSender with several followers (S10, R23)", () => {
  it("ends only the stream that is done, and still reports the indexes of the others", async () => {
    const { closedIndexes, covered, receiveFrom, reports } = await senderWithThreeStreams();
    expect(covered()).to.deep.equal({ b: 1, c: 2, d: 3 });
    receiveFrom("c", { kind: "done" }, { streamOf: "b" });
    expect(reports, "of another one's stream").to.deep.equal([]);

    receiveFrom("c", { kind: "done" });
    expect(covered()).to.deep.equal({ b: 1, c: null, d: 3 });
    expect(closedIndexes).to.deep.equal([2]);

    receiveFrom("b", { kind: "done" });
    expect(covered()).to.deep.equal({ b: null, c: null, d: 3 });
    expect(closedIndexes).to.deep.equal([2, 1]);
    expect(reports).to.deep.equal(["c done", "b done"]);
  });

  it("gives up on the silent followers, and keeps the one that answers", async () => {
    const { closedIndexes, covered, receiveFrom, reports, sender } = await senderWithThreeStreams();
    receiveFrom("c", { kind: "ack", next: 0 }, { nowMs: IDLE_MS - 1 });
    sender.tick(IDLE_MS);
    expect(reports).to.deep.equal(["b failed", "d failed"]);
    expect(covered()).to.deep.equal({ b: null, c: 2, d: null });
    expect(closedIndexes).to.deep.equal([1, 3]);
  });

  it("closes every stream when it stops", async () => {
    const { closedIndexes, covered, sender } = await senderWithThreeStreams();
    sender.stop();
    expect(covered()).to.deep.equal({ b: null, c: null, d: null });
    expect(closedIndexes).to.deep.equal([1, 2, 3]);
  });
});
