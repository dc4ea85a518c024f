import { closeWithTest, stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { groupId, logIndex, serverId, term } from "raft-ts";
import type { LogIndex, RaftStatus } from "raft-ts";
import { GroupSnapshots } from "../../../dist/group/snapshot/group-snapshots.js";
import { HEALING_TERM } from "../../../dist/group/snapshot/wire.js";
import { baseAt, statusWith } from "../../support/core-values.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { SILENT } from "../../support/silent-logger.js";
import { chunksOfEmptyStore } from "./empty-store-chunks.js";
import { ABOUT, readerOf } from "./sender-parts.js";

// `GroupSnapshots` sends, receives and installs a member's snapshots. A "healing" snapshot replaces a damaged store,
// and a "save" is a client's download. The member has committed index 9, and the snapshot `BASE` is at 10.

const LEADER = serverId("a");
const BASE = baseAt(10);
const IDLE_MS = 5_000;

describe("GroupSnapshots (R23, S10)", () => {
  const clock = stoppedClock();
  const directory = scratchDirectory();

  /** The member's own snapshot has one chunk. `actions` lists what happens to it, and `frames` what peers are sent. */
  function setUp() {
    const actions: string[] = [];
    const frames: unknown[] = [];
    const status: { commitIndex: LogIndex; incomingSnapshot: RaftStatus["incomingSnapshot"] } = {
      commitIndex: logIndex(9),
      incomingSnapshot: { from: LEADER, index: BASE.index },
    };
    const snapshots = new GroupSnapshots({
      group: groupId(1),
      self: serverId("b"),
      savesMax: 1,
      idleMs: IDLE_MS,
      bytesPerSecond: 2 ** 30,
      logger: SILENT,
      openCopy: () => Promise.reject(new Error("there are no files")),
      replica: {
        directory: directory.path,
        storeOptions: {},
        store: null,
        appliedIndex: BASE.index,
        damage: null,
        exchange: async () => void actions.push("exchange"),
        async openSnapshot() {
          actions.push("open");
          return readerOf([Buffer.from("chunk")], { close: async () => void actions.push("close") });
        },
      },
      raft: {
        isLeader: false,
        status: () => statusWith(status),
        baseAt,
        expectsSnapshot: (_from, inTerm) => inTerm === 1,
      },
      activity: { isQuiet: () => false, tick() {} },
      tailStart: () => logIndex(1),
      logKeepBytes: 0,
      reaches: () => true,
      isRateFixed: true,
      step: ({ kind }) => actions.push(kind),
      hasSpace: () => true,
      announce() {},
      sendBytes: (_to, frame) => frames.push(frame),
    });
    closeWithTest({ close: () => snapshots.stop() });
    // `announce` is the Raft core's order to receive the snapshot, and `begin` is the sender's first message.
    const announce = (inTerm = term(1)) =>
      snapshots.task({ kind: "receive", from: LEADER, term: inTerm, base: BASE });
    const begin = (inTerm = term(1)) =>
      snapshots.message(LEADER, { kind: "begin", term: inTerm, transfer: 1, base: BASE });
    return { actions, announce, begin, frames, snapshots, status };
  }

  it("awaits a leader's snapshot, and shows its progress, until appends have caught up", () => {
    const { announce, begin, snapshots, status } = setUp();
    expect(snapshots).to.include({ awaitsLeader: false, progress: null });
    announce();
    begin();
    clock.nowMs = 1_000;
    expect([snapshots.awaitsLeader, typeof snapshots.progress]).to.deep.equal([true, "string"]);
    status.commitIndex = BASE.index;
    expect(snapshots).to.include({ awaitsLeader: false, progress: null });
  });

  it("shows the progress of a healing snapshot, of which the core knows nothing", () => {
    const { begin, snapshots, status } = setUp();
    status.incomingSnapshot = null;
    snapshots.ask(LEADER, BASE.index, 0);
    begin(HEALING_TERM);
    clock.nowMs = 1_000;
    expect([snapshots.awaitsLeader, typeof snapshots.progress]).to.deep.equal([false, "string"]);
  });

  it("exchanges the store only if the installation may begin", async () => {
    const { actions, announce, snapshots, status } = setUp();
    announce();
    status.incomingSnapshot = null;
    for (const mayBegin of [false, true]) {
      expect(await snapshots.install(BASE, async () => mayBegin)).to.equal(mayBegin);
      expect([actions.includes("exchange"), snapshots.awaitsLeader]).to.deep.equal([mayBegin, !mayBegin]);
    }
  });

  it("limits the saves at one time, closes a forbidden one unsent, and an allowed one once it is sent (C7)", async () => {
    const { actions, snapshots } = setUp();
    const save = (isAllowed: boolean) =>
      snapshots.save(
        ABOUT,
        async () => void actions.push("piece"),
        async () => isAllowed,
        {},
      );
    // The result says whether a save got its turn.
    expect(await Promise.all([save(false), save(false)])).to.deep.equal([true, false]);
    expect(await save(true)).to.equal(true);
    expect(actions).to.deep.equal(["open", "close", "open", "piece", "piece", "close"]);
  });

  it("opens no snapshot for a damaged member while it has no store itself (R26)", async () => {
    const { actions, snapshots } = setUp();
    snapshots.message(LEADER, { kind: "healRequest", term: HEALING_TERM, leastIndex: BASE.index });
    await nextTurn();
    expect(actions).to.deep.equal([]);
  });

  it("asks the members to keep their logs only until the arriving snapshot stalls (R35)", () => {
    const { announce, begin, frames, snapshots } = setUp();
    announce();
    begin();
    // The receiver repeats no fetch while its files are being created, so a tick sends only those requests.
    for (const [nowMs, count] of [
      [0, 1],
      [IDLE_MS, 0],
    ] as const) {
      frames.length = 0;
      snapshots.tick(nowMs);
      expect(frames).to.have.length(count);
    }
  });

  it("tells the core of a leader's complete snapshot, but not of a healing one", async () => {
    const chunks = await chunksOfEmptyStore();
    for (const [inTerm, events] of [
      [term(1), ["snapshotReceived"]],
      [HEALING_TERM, []],
    ] as const) {
      const { actions, announce, begin, snapshots } = setUp();
      announce(inTerm);
      begin(inTerm);
      for (const [number, bytes] of chunks.entries())
        snapshots.message(LEADER, { kind: "chunk", term: inTerm, transfer: 1, number, bytes });
      while (snapshots.isWriting) await nextTurn();
      await snapshots.stop();
      expect(actions).to.deep.equal(events);
    }
  });
});
