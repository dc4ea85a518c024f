import { closeWithTest, stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/protocol/timers";
import { expect } from "chai";
import { logIndex, serverId } from "raft-ts";
import { GroupSnapshots } from "../../../dist/group/snapshot/group-snapshots.js";
import { HEALING_TERM } from "../../../dist/group/snapshot/wire.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { SILENT } from "../../support/silent-logger.js";
import { standIn } from "../../support/stand-in.js";
import { chunksOfEmptyStore } from "./empty-store-chunks.js";

// `GroupSnapshots` sends, receives and installs a member's snapshots. A "healing" snapshot replaces a damaged store,
// and a "save" is a client's download. The member has committed index 9, and the snapshot `BASE` is at 10.

const LEADER = serverId("a");
const BASE = { index: 10, configuration: { voters: [LEADER], outgoing: [], learners: [], witnesses: [] } };

describe("GroupSnapshots (R23, S10)", () => {
  afterEach(() => snapshots.stop());
  const clock = stoppedClock();
  const directory = scratchDirectory();
  let status: { commitIndex: number; incomingSnapshot: object | null };
  let actions: string[];
  let snapshots: GroupSnapshots;

  beforeEach(() => {
    status = { commitIndex: 9, incomingSnapshot: BASE };
    actions = [];
    const replica = {
      directory: directory.path,
      appliedIndex: 10,
      damage: null,
      exchange: () => actions.push("exchange"),
      openSnapshot: () => ({ close: () => actions.push("close") }),
    };
    snapshots = new GroupSnapshots(
      standIn({
        group: 1,
        replica,
        savesMax: 1,
        logger: SILENT,
        raft: { status: () => status, expectsSnapshot: (_from: string, term: number) => term === 1 },
        hasRoom: () => true,
        sendBytes() {},
      }),
    );
  });

  // `announce` is the Raft core's order to receive the snapshot, and `begin` is the sender's first message.
  const announce = () => snapshots.task(standIn({ kind: "receive", from: LEADER, term: 1, base: BASE }));
  const begin = (term: number) =>
    snapshots.message(LEADER, standIn({ kind: "begin", term, transfer: 1, base: BASE }));

  it("awaits a leader's snapshot, and shows its progress, until appends have caught up", () => {
    expect(snapshots).to.include({ awaitsLeader: false, progress: null });
    announce();
    begin(1);
    clock.nowMs = 1_000;
    expect(snapshots).to.include({ awaitsLeader: true, progress: "receiving a snapshot: 0 MiB so far" });
    status.commitIndex = BASE.index;
    expect(snapshots).to.include({ awaitsLeader: false, progress: null });
  });

  it("shows the progress of a healing snapshot, of which the core knows nothing", () => {
    status.incomingSnapshot = null;
    snapshots.ask(LEADER, logIndex(10), 0);
    begin(HEALING_TERM);
    clock.nowMs = 1_000;
    expect(snapshots).to.include({ awaitsLeader: false, progress: "receiving a snapshot: 0 MiB so far" });
  });

  it("exchanges the store only if the installation may begin", async () => {
    announce();
    status.incomingSnapshot = null;
    const install = ({ mayBegin }: { mayBegin: boolean }) =>
      snapshots.install(standIn(BASE), async () => mayBegin);

    expect(await install({ mayBegin: false })).to.equal(false);
    expect(actions).to.deep.equal([]);
    expect(snapshots.awaitsLeader).to.equal(true);

    expect(await install({ mayBegin: true })).to.equal(true);
    expect(actions).to.deep.equal(["exchange"]);
    expect(snapshots.awaitsLeader).to.equal(false);
  });

  it("limits the saves at one time, and closes a forbidden one unsent (C7)", async () => {
    const send = async () => void actions.push("sent");
    const forbid = async () => false;
    // One save may run at a time, and the result says whether this one got its turn.
    const save = () => snapshots.save(standIn({}), send, forbid, {});
    expect(await Promise.all([save(), save()])).to.deep.equal([true, false]);
    expect(await save()).to.equal(true);
    expect(actions).to.deep.equal(["close", "close"]);
  });
});

describe("GroupSnapshots, towards members and clients", () => {
  stoppedClock();
  const directory = scratchDirectory();
  const IDLE_MS = 5_000;
  const PEER = serverId("b");

  /** The member's snapshot has one chunk. `actions` lists what happens to it, and `frames` what peers are sent. */
  function setUp({ isLeader = false, isQuiet = false, hasStore = true } = {}) {
    const actions: string[] = [];
    const frames: unknown[] = [];
    const reader = {
      position: { index: 10, term: 1 },
      chunk: async (number: number) => (number === 0 ? Buffer.from("chunk") : null),
      release() {},
      close: async () => actions.push("close"),
    };
    const replica = {
      directory: directory.path,
      appliedIndex: 10,
      store: hasStore ? { sizes: async () => undefined } : null,
      async openSnapshot() {
        actions.push("open");
        return reader;
      },
    };
    const base = { ...BASE, term: 1 };
    const snapshots = new GroupSnapshots(
      standIn({
        group: 1,
        replica,
        savesMax: 1,
        idleMs: IDLE_MS,
        bytesPerSecond: 2 ** 30,
        logger: SILENT,
        raft: { isLeader, status: () => ({ base }), baseAt: () => base, expectsSnapshot: () => true },
        activity: { isQuiet: () => isQuiet, tick() {} },
        cpuThrottle: { pauseMs: () => 0 },
        step: ({ kind }: { kind: string }) => actions.push(kind),
        hasRoom: () => true,
        sendBytes: (_to: string, frame: unknown) => frames.push(frame),
      }),
    );
    closeWithTest({ close: () => snapshots.stop() });
    const askToHeal = () => {
      snapshots.message(PEER, standIn({ kind: "healRequest", term: HEALING_TERM, leastIndex: 10 }));
      return nextTurn();
    };
    return { actions, askToHeal, frames, snapshots };
  }

  it("opens no snapshot for a damaged member while it has no store itself (R26)", async () => {
    const { actions, askToHeal } = setUp({ hasStore: false });
    await askToHeal();
    expect(actions).to.deep.equal([]);
  });

  it("adds a notice that the cluster is quiet only as a leader without active clients", async () => {
    const framesSent = async (member: { isLeader: boolean; isQuiet: boolean }) => {
      const { askToHeal, frames } = setUp(member);
      await askToHeal();
      return frames.length;
    };
    const withoutNotice = await framesSent({ isLeader: false, isQuiet: false });
    expect(await framesSent({ isLeader: true, isQuiet: true })).to.equal(withoutNotice + 1);
    expect(await framesSent({ isLeader: true, isQuiet: false })).to.equal(withoutNotice);
    expect(await framesSent({ isLeader: false, isQuiet: true })).to.equal(withoutNotice);
  });

  it("asks the members to keep their logs only until the arriving snapshot stalls (R35)", () => {
    const { frames, snapshots } = setUp();
    snapshots.task(standIn({ kind: "receive", from: LEADER, term: 1, base: BASE }));
    snapshots.message(LEADER, standIn({ kind: "begin", term: 1, transfer: 1, base: BASE }));
    // The receiver repeats no fetch while its files are being created, so a tick sends only those requests.
    const framesAt = (nowMs: number) => {
      frames.length = 0;
      snapshots.tick(nowMs);
      return frames.length;
    };
    expect(framesAt(0)).to.equal(1);
    expect(framesAt(IDLE_MS)).to.equal(0);
  });

  it("tells the core of a leader's complete snapshot, but not of a healing one", async () => {
    const chunks = await chunksOfEmptyStore();
    const actionsIn = async (term: number) => {
      const { actions, snapshots } = setUp();
      const hear = (message: object) => snapshots.message(LEADER, standIn({ term, transfer: 1, ...message }));
      snapshots.task(standIn({ kind: "receive", from: LEADER, term, base: BASE }));
      hear({ kind: "begin", base: BASE });
      for (const [number, bytes] of chunks.entries()) hear({ kind: "chunk", number, bytes });
      while (snapshots.isWriting) await nextTurn();
      await snapshots.stop();
      return actions;
    };
    expect(await actionsIn(1)).to.deep.equal(["snapshotReceived"]);
    expect(await actionsIn(HEALING_TERM)).to.deep.equal([]);
  });

  it("keeps an allowed save open until it is sent", async () => {
    const { actions, snapshots } = setUp();
    const take = async () => void actions.push("piece");
    const allow = async () => true;
    await snapshots.save(standIn({}), take, allow, {});
    // The file's header is a piece of its own.
    expect(actions).to.deep.equal(["open", "piece", "piece", "close"]);
  });
});
