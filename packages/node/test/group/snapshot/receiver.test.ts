import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { until } from "@raftkv/kit";
import { serverId } from "raft-ts";
import { SnapshotReceiver } from "../../../dist/group/snapshot/receiver.js";
import { HEALING_TERM } from "../../../dist/group/snapshot/wire.js";
import { baseAt, headOf } from "../../support/core-values.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { SILENT } from "../../support/silent-logger.js";
import { chunksOfEmptyStore } from "./empty-store-chunks.js";

// `SnapshotReceiver` downloads a snapshot. After the leader has announced one, the receiver sends "fetch". The leader
// answers with "begin" and numbered chunks, a stream that `transfer` identifies. The receiver acknowledges each chunk,
// and "offers" the complete snapshot to the Raft core. The snapshot is "released" when the core no longer
// awaits it, as when the leader is deposed. A "healing" snapshot replaces a damaged store.

const IDLE_MS = 5_000;
/** The receiver repeats its fetch after this much silence. */
const FETCH_AGAIN_MS = 500;

describe("SnapshotReceiver (R23, S10)", () => {
  afterEach(() => receiver.stop());
  const directory = scratchDirectory();
  const actions: string[] = [];
  // `beforeWrite` runs just before a chunk is written.
  const node = { asksForFiles: false, hasSpace: true, expects: true, beforeWrite: () => {} };
  let chunks: Buffer[];
  let receiver: SnapshotReceiver;

  before(async () => void (chunks = await chunksOfEmptyStore()));
  // Each test starts after "a", the leader of term 1, has announced a snapshot of index 10.
  beforeEach(() => {
    Object.assign(node, { hasSpace: true, expects: true, beforeWrite() {} });
    receiver = new SnapshotReceiver({
      directory: directory.path,
      storeOptions: {},
      idleMs: IDLE_MS,
      logger: SILENT,
      expects: () => node.expects,
      hasSpace(bytes) {
        if (bytes > 0) node.beforeWrite();
        return node.hasSpace;
      },
      send(to, message) {
        actions.push(`${message.kind} to ${to}`);
        if (message.kind === "fetch" && message.transfer === 0) node.asksForFiles = message.next > 0;
      },
      onReceived: ({ term }) => actions.push(`offer in term ${term}`),
    });
    announce();
    actions.length = 0;
  });

  // The helpers play the other side. By default, it is "a" in term 1, its stream is transfer 1, and the time is 0.
  const announce = ({ from = "a", term = 1, index = 10 } = {}) =>
    receiver.begin({ kind: "receive", ...headOf(from, term), base: baseAt(index) }, 0);
  const beginStream = ({ from = "a", term = 1, index = 10, transfer = 1 } = {}) =>
    receiver.message(
      serverId(from),
      { kind: "begin", ...headOf(from, term), transfer, base: baseAt(index) },
      0,
    );
  const sendChunk = (
    number: number,
    { term = 1, transfer = 1, nowMs = 0, bytes = chunks[number] ?? Buffer.alloc(0) } = {},
  ) =>
    receiver.message(serverId("a"), { kind: "chunk", ...headOf("a", term), transfer, number, bytes }, nowMs);
  const sendAllChunks = ({ term = 1 } = {}) => {
    for (const number of chunks.keys()) sendChunk(number, { term });
  };
  const deposeLeader = () => receiver.release(0);

  /** Waits for the disk, and returns what the receiver has done since the last call. */
  async function drainActions(): Promise<string[]> {
    while (receiver.isWriting) await nextTurn();
    return actions.splice(0);
  }

  it("takes no stream of another sender, another term or an earlier index", () => {
    for (const other of [{ from: "b" }, { term: 2 }, { index: 9 }]) beginStream(other);
    sendChunk(0);
    expect(receiver.arriving).to.equal(null);
  });

  it("writes chunks only in order, and acknowledges duplicates", async () => {
    beginStream();
    // One chunk comes too early, and the other belongs to another stream.
    sendChunk(1);
    sendChunk(0, { transfer: 2 });
    receiver.tick(FETCH_AGAIN_MS);
    expect(await drainActions()).to.deep.equal([]);

    // The right chunk comes. The sender then repeats both of its messages.
    sendChunk(0);
    beginStream();
    sendChunk(0);
    expect(await drainActions()).to.deep.equal(["ack to a", "ack to a"]);
    expect(receiver.receivedBytes).to.equal(chunks[0]?.length);
  });

  it("queues at most 64 chunks for the disk", async () => {
    beginStream();
    await drainActions();
    for (let count = 0; count < 70; count += 1) sendChunk(0);
    expect(await drainActions()).to.have.length(64);
  });

  it("lacks room only while it wants a snapshot and none is arriving (W12)", () => {
    expect(receiver.lacksSpace).to.equal(false);
    node.hasSpace = false;
    receiver.tick(FETCH_AGAIN_MS);
    expect(receiver.lacksSpace, "when a fetch finds no room").to.equal(true);
    beginStream();
    expect(receiver.lacksSpace, "while a stream arrives").to.equal(false);
    receiver.discard();
    expect(receiver.lacksSpace, "when no snapshot is wanted").to.equal(false);
  });

  // The stream is wanted if the next leader announces a snapshot. Its sender then gets less time to go on.
  for (const { isWanted, endMs } of [
    { isWanted: false, endMs: IDLE_MS },
    { isWanted: true, endMs: 1_000 },
  ])
    it(`drops a deposed leader's ${isWanted ? "silent" : "unwanted"} stream after ${endMs} ms`, async () => {
      beginStream();
      await drainActions();
      deposeLeader();
      if (isWanted) announce({ from: "b", term: 2 });
      receiver.tick(endMs - 1);
      expect(receiver.arriving).not.to.equal(null);
      receiver.tick(endMs);
      expect(receiver.arriving).to.equal(null);
    });

  it("lets a deposed leader begin no new stream, and drops one that is too short", async () => {
    beginStream();
    deposeLeader();
    beginStream({ transfer: 2, index: 20 });
    expect(receiver.arriving?.base.index).to.equal(10);

    // The next leader needs index 11, which the stream of index 10 does not reach.
    announce({ from: "b", term: 2, index: 11 });
    expect(await drainActions()).to.deep.equal(["fetch to b"]);
  });

  it("offers a deposed leader's snapshot in the next term, and tells both leaders", async () => {
    beginStream();
    deposeLeader();
    sendAllChunks();
    expect(await drainActions()).to.deep.equal(chunks.map(() => "ack to a"));
    expect(receiver.isStalled(IDLE_MS)).to.equal(false);

    // The complete snapshot serves the next leader's announcement, so a tick offers it to the core.
    announce({ from: "b", term: 2 });
    receiver.tick(1);
    expect(receiver.healingBase).to.equal(null);
    await receiver.install(async () => true);
    expect(await drainActions()).to.deep.equal(["offer in term 2", "done to a", "installedOther to b"]);
  });

  it("leaves a stream alone while it installs another snapshot", async () => {
    beginStream();
    await receiver.install(async () => true);
    expect(await drainActions()).to.deep.equal([]);
    expect(receiver.arriving).not.to.equal(null);
  });

  it("asks for a healing snapshot, and drops it when it is released (R26)", async () => {
    announce({ term: HEALING_TERM });
    beginStream({ term: HEALING_TERM });
    expect(receiver.arrival).not.to.equal(null);
    receiver.release(0);
    expect(receiver.arrival).to.equal(null);
    expect(await drainActions()).to.deep.equal(["healRequest to a"]);
  });

  it("has a base for the healing once such a snapshot is complete (R26)", async () => {
    announce({ term: HEALING_TERM });
    beginStream({ term: HEALING_TERM });
    sendAllChunks({ term: HEALING_TERM });
    expect(receiver.healingBase).to.equal(null);
    await drainActions();
    expect(receiver.healingBase).to.deep.equal(baseAt(10));
  });

  it("tells only its sender of an installation in the same term", async () => {
    beginStream();
    sendAllChunks();
    await drainActions();
    await receiver.install(async () => true);
    expect(await drainActions()).to.deep.equal(["done to a"]);
  });

  it("notes the size that the sender estimates", () => {
    beginStream();
    receiver.message(serverId("a"), { kind: "size", ...headOf(), bytes: 1_234 }, 0);
    expect(receiver.arrival?.estimatedBytes).to.equal(1_234);
  });

  it("keeps the leader's stream through a repeated announcement and a long silence", async () => {
    beginStream();
    await drainActions();
    announce();
    receiver.tick(IDLE_MS);
    expect(receiver.arriving).not.to.equal(null);
  });

  it("takes no chunk while the core does not expect the snapshot", async () => {
    beginStream();
    node.expects = false;
    sendChunk(0);
    expect(await drainActions()).to.deep.equal([]);
  });

  it("does not blame a deposed leader for silence while its chunks wait for the disk, or have all come", async () => {
    beginStream();
    deposeLeader();
    announce({ from: "b", term: 2 });
    // The core does not take the snapshot yet, so it stays with the receiver once it is complete.
    node.expects = false;
    sendAllChunks();
    receiver.tick(IDLE_MS);
    expect(receiver.arriving, "while it writes").not.to.equal(null);
    await drainActions();
    receiver.tick(2 * IDLE_MS);
    expect(receiver.arriving, "when it is complete").not.to.equal(null);
  });

  it("writes no queued chunk of a stream that it has dropped", async () => {
    beginStream();
    sendChunk(0);
    await receiver.stop();
    expect(receiver.receivedBytes).to.equal(0);
  });

  it("does not acknowledge a chunk whose stream is dropped during the write", async () => {
    node.beforeWrite = () => receiver.discard();
    beginStream();
    sendChunk(0);
    await until("the chunk is written", () => receiver.receivedBytes > 0);
    expect(await drainActions()).to.deep.equal([]);
  });

  it("S22: asks a sender that starts over for records, and another sender for files", async () => {
    beginStream();
    expect(node.asksForFiles).to.equal(true);
    beginStream({ transfer: 2 });
    expect([receiver.arriving, node.asksForFiles]).to.deep.equal([null, false]);
    beginStream({ transfer: 3 });
    expect(receiver.arriving).to.not.equal(null);
    announce({ from: "b", term: 2 });
    expect(node.asksForFiles).to.equal(true);
  });

  for (const hasFailed of [false, true])
    it(`S22: still asks for ${hasFailed ? "records" : "files"} after an election has ended a stream`, async () => {
      for (const transfer of hasFailed ? [1, 2, 3] : [1]) beginStream({ transfer });
      await drainActions();
      deposeLeader();
      receiver.tick(IDLE_MS);
      announce({ term: 2 });
      expect([receiver.arriving, node.asksForFiles]).to.deep.equal([null, !hasFailed]);
    });

  it("keeps a new stream when a write of its predecessor fails", async () => {
    node.beforeWrite = () => {
      announce({ index: 20 });
      beginStream({ transfer: 2, index: 20 });
    };
    beginStream();
    sendChunk(0, { bytes: Buffer.from("not a chunk") });
    await drainActions();
    expect(receiver.arriving?.base.index).to.equal(20);
  });
});
