import { expect } from "chai";
import { nextTurn } from "@raftkv/protocol/timers";
import { readdirSync } from "node:fs";
import { until } from "@raftkv/kit";
import { serverId } from "raft-ts";
import { SnapshotReceiver } from "../../../dist/group/snapshot/receiver.js";
import { HEALING_TERM } from "../../../dist/group/snapshot/wire.js";
import { manualTimers } from "../../support/manual-timers.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { SILENT } from "../../support/silent-logger.js";
import { standIn } from "../../support/stand-in.js";
import { chunksOfEmptyStore } from "./empty-store-chunks.js";

// `SnapshotReceiver` downloads a snapshot. After the leader has announced one, the receiver sends "fetch". The leader
// answers with "begin" and numbered chunks, a stream that `transfer` identifies. The receiver acknowledges each chunk,
// and "offers" the complete snapshot to the Raft core. `release(nowMs)` says that the core no longer awaits it, as when
// the leader is deposed. A "healing" snapshot replaces a damaged store.

const IDLE_MS = 5_000;

describe("SnapshotReceiver (R23, S10)", () => {
  afterEach(() => receiver.stop());
  const directory = scratchDirectory();
  const actions: string[] = [];
  // `beforeWrite` runs just before a chunk is written, and `pausesAsked` counts the questions to the CPU throttle.
  const node = { hasRoom: true, expects: true, beforeWrite: () => {}, pauseMs: 0, pausesAsked: 0 };
  let chunks: Buffer[];
  let receiver: SnapshotReceiver;

  before(async () => void (chunks = await chunksOfEmptyStore()));
  // Each test starts after "a", the leader of term 1, has announced a snapshot of index 10.
  beforeEach(() => {
    Object.assign(node, { hasRoom: true, expects: true, beforeWrite() {}, pauseMs: 0, pausesAsked: 0 });
    receiver = new SnapshotReceiver({
      directory: directory.path,
      storeOptions: {},
      idleMs: IDLE_MS,
      logger: SILENT,
      expects: () => node.expects,
      hasRoom(bytes) {
        if (bytes > 0) node.beforeWrite();
        return node.hasRoom;
      },
      isQuiet: () => true,
      cpuThrottle: standIn({
        pauseMs() {
          node.pausesAsked += 1;
          return node.pauseMs;
        },
        hurry: () => actions.push("hurry"),
      }),
      send: (to, { kind }) => actions.push(`${kind} to ${to}`),
      onReceived: ({ term }) => actions.push(`offer in term ${term}`),
    });
    announce();
    actions.length = 0;
  });

  const announce = ({ from = "a", term = 1, index = 10 } = {}) =>
    receiver.begin(standIn({ from, term, base: { index } }), 0);
  const begin = ({ from = "a", term = 1, index = 10, transfer = 1 } = {}) =>
    receiver.message(serverId(from), standIn({ kind: "begin", term, transfer, base: { index } }), 0);
  const chunk = (number: number, { term = 1, transfer = 1, nowMs = 0 } = {}) =>
    receiver.message(
      serverId("a"),
      standIn({ kind: "chunk", term, transfer, number, bytes: chunks[number] }),
      nowMs,
    );
  const hear = (kind: string, fields = {}) =>
    receiver.message(serverId("a"), standIn({ kind, term: 1, transfer: 1, ...fields }), 0);

  /** Waits for the disk, and returns what the receiver has done since the last call. */
  async function done(): Promise<string[]> {
    while (receiver.isWriting) await nextTurn();
    return actions.splice(0);
  }

  it("fetches again after 500 ms, as long as the core expects the snapshot", async () => {
    receiver.tick(499);
    expect(await done()).to.deep.equal([]);
    receiver.tick(500);
    node.expects = false;
    receiver.tick(1_000);
    expect(await done()).to.deep.equal(["fetch to a"]);
  });

  it("takes no stream of another sender, another term or an earlier index", () => {
    for (const other of [{ from: "b" }, { term: 2 }, { index: 9 }]) begin(other);
    chunk(0);
    expect(receiver.arriving).to.equal(null);
  });

  // The receiver loosens its CPU throttle every 15 s of a transfer, so the chunk at 15,000 ms causes a "hurry".
  it("writes chunks only in order, and acknowledges duplicates", async () => {
    begin();
    chunk(1);
    chunk(0, { transfer: 2 });
    receiver.tick(500);
    expect(await done()).to.deep.equal([]);
    chunk(0, { nowMs: 15_000 });
    begin();
    chunk(0);
    expect(await done()).to.deep.equal(["hurry", "ack to a", "ack to a"]);
    expect(receiver.receivedBytes).to.equal(chunks[0]?.length);
  });

  it("queues at most 64 chunks for the disk", async () => {
    begin();
    await done();
    for (let count = 0; count < 70; count += 1) chunk(0);
    expect(await done()).to.have.length(64);
  });

  it("is stalled once no chunk has come for the idle time", () => {
    expect(receiver.isStalled(IDLE_MS)).to.equal(false);
    begin();
    expect([IDLE_MS - 1, IDLE_MS].map((ms) => receiver.isStalled(ms))).to.deep.equal([false, true]);
  });

  it("lacks room only while it wants a snapshot and none is arriving (W12)", () => {
    expect(receiver.lacksRoom).to.equal(false);
    node.hasRoom = false;
    receiver.tick(500);
    expect(receiver.lacksRoom).to.equal(true);
    begin();
    expect(receiver.lacksRoom).to.equal(false);
    receiver.discard();
    expect(receiver.lacksRoom).to.equal(false);
  });

  it("waits a minute after the disk has filled up (W12)", async () => {
    begin();
    node.hasRoom = false;
    chunk(0);
    await done();
    node.hasRoom = true;
    receiver.tick(59_999);
    expect(await done()).to.deep.equal([]);
    receiver.tick(60_000);
    expect(await done()).to.deep.equal(["fetch to a"]);
  });

  for (const [isWanted, endMs] of [
    [false, IDLE_MS],
    [true, 1_000],
  ] as const)
    it(`drops a deposed leader's ${isWanted ? "silent" : "unwanted"} stream after ${endMs} ms`, async () => {
      begin();
      await done();
      receiver.release(0);
      if (isWanted) announce({ from: "b", term: 2 });
      receiver.tick(endMs - 1);
      expect(receiver.arriving).not.to.equal(null);
      receiver.tick(endMs);
      expect(receiver.arriving).to.equal(null);
    });

  it("lets a deposed leader begin no new stream, and drops one that is too short", async () => {
    begin();
    receiver.release(0);
    begin({ transfer: 2, index: 20 });
    expect(receiver.arriving?.base.index).to.equal(10);
    announce({ from: "b", term: 2, index: 11 });
    expect(await done()).to.deep.equal(["fetch to b"]);
  });

  it("offers a deposed leader's snapshot in the next term, and tells both leaders", async () => {
    begin();
    receiver.release(0);
    for (const number of chunks.keys()) chunk(number);
    expect(await done()).to.deep.equal(chunks.map(() => "ack to a"));
    expect(receiver.isStalled(IDLE_MS)).to.equal(false);
    announce({ from: "b", term: 2 });
    receiver.tick(1);
    expect(receiver.healingBase).to.equal(null);
    await receiver.install(async () => true);
    expect(await done()).to.deep.equal(["offer in term 2", "done to a", "installedOther to b"]);
  });

  it("keeps the files after a cancelled installation, whatever follows", async () => {
    begin();
    for (const number of chunks.keys()) chunk(number);
    await done();
    const files = readdirSync(directory.path);
    expect(await receiver.install(async () => false)).to.equal(false);
    receiver.discard();
    announce();
    begin({ transfer: 2 });
    await done();
    await receiver.stop();
    expect(readdirSync(directory.path)).to.deep.equal(files);
  });

  it("leaves a stream alone while it installs another snapshot", async () => {
    begin();
    await receiver.install(async () => true);
    expect(await done()).to.deep.equal([]);
    expect(receiver.arriving).not.to.equal(null);
  });

  it("asks for a healing snapshot, and drops it when it is released (R26)", async () => {
    announce({ term: HEALING_TERM });
    begin({ term: HEALING_TERM });
    expect(receiver.arrival).not.to.equal(null);
    receiver.release(0);
    expect(receiver.arrival).to.equal(null);
    expect(await done()).to.deep.equal(["healRequest to a"]);
  });

  it("has a base for the healing once such a snapshot is complete (R26)", async () => {
    announce({ term: HEALING_TERM });
    begin({ term: HEALING_TERM });
    for (const number of chunks.keys()) chunk(number, { term: HEALING_TERM });
    expect(receiver.healingBase).to.equal(null);
    await done();
    expect(receiver.healingBase).to.deep.equal({ index: 10 });
  });

  it("tells only its sender of an installation in the same term", async () => {
    begin();
    for (const number of chunks.keys()) chunk(number);
    await done();
    await receiver.install(async () => true);
    expect(await done()).to.deep.equal(["done to a"]);
  });

  it("notes the size that the sender estimates", () => {
    begin();
    hear("size", { bytes: 1_234 });
    expect(receiver.arrival?.estimatedBytes).to.equal(1_234);
  });

  it("keeps the leader's stream through a repeated announcement and a long silence", async () => {
    begin();
    await done();
    announce();
    receiver.tick(IDLE_MS);
    expect(receiver.arriving).not.to.equal(null);
  });

  it("takes no chunk while the core does not expect the snapshot", async () => {
    begin();
    node.expects = false;
    chunk(0);
    expect(await done()).to.deep.equal([]);
  });

  it("does not blame a deposed leader for silence while its chunks wait for the disk, or have all come", async () => {
    begin();
    receiver.release(0);
    announce({ from: "b", term: 2 });
    // The core does not take the snapshot yet, so it stays with the receiver once it is complete.
    node.expects = false;
    for (const number of chunks.keys()) chunk(number);
    receiver.tick(IDLE_MS);
    expect(receiver.arriving, "while it writes").not.to.equal(null);
    await done();
    receiver.tick(2 * IDLE_MS);
    expect(receiver.arriving, "when it is complete").not.to.equal(null);
  });

  it("writes no queued chunk of a stream that it has dropped", async () => {
    begin();
    chunk(0);
    await receiver.stop();
    expect(receiver.receivedBytes).to.equal(0);
  });

  it("does not acknowledge a chunk whose stream is dropped during the write", async () => {
    node.beforeWrite = () => receiver.discard();
    begin();
    chunk(0);
    await until("the chunk is written", () => receiver.receivedBytes > 0);
    expect(await done()).to.deep.equal([]);
  });

  it("keeps a new stream when a write of its predecessor fails", async () => {
    node.beforeWrite = () => begin({ transfer: 2, index: 20 });
    begin();
    hear("chunk", { number: 0, bytes: Buffer.from("not a chunk") });
    await done();
    expect(receiver.arriving?.base.index).to.equal(20);
  });

  describe("on a busy machine without clients of its own", () => {
    const passMs = manualTimers();

    it("pauses as long as the throttle asks before it acknowledges a chunk", async () => {
      node.pauseMs = 100;
      begin();
      chunk(0);
      while (node.pausesAsked === 0) await nextTurn();
      const duringPause = [...actions];
      node.pauseMs = 0;
      passMs(100);
      expect(await done()).to.deep.equal(["ack to a"]);
      expect(duringPause).to.deep.equal([]);
    });

    it("skips the throttle only for a chunk before which the sender has said that it is quiet too", async () => {
      begin();
      hear("quiet");
      chunk(0);
      await done();
      expect(node.pausesAsked).to.equal(0);
      hear("keepLog");
      chunk(1);
      await done();
      expect(node.pausesAsked).to.be.above(0);
    });
  });
});
