import { mock } from "node:test";
import { closeWithTest, stopClock } from "@raftkv/kit";
import { expect } from "chai";
import { LogWriter, groupId, logIndex, term } from "raft-ts";
import type { LogBase, ProgressStatus } from "raft-ts";
import { LogCompaction } from "../../../dist/group/replica/log-compaction.js";
import type { LogCompactionPolicy } from "../../../dist/group/replica/log-compaction.js";
import { durable } from "../../../dist/group/replica/recovery.js";
import { baseAt, progressAt, statusWith } from "../../support/core-values.js";
import { SILENT, loggerInto } from "../../support/silent-logger.js";
import { testDirectory } from "../../support/test-directory.js";

const SEGMENT_BYTES = 8;
const LAST_SEGMENT_BYTES = 3;
/** The most that the log keeps for a lagging member, and for one that gets a snapshot. */
const KEEP_ACTIVE_BYTES = 10;
const KEEP_SNAPSHOT_BYTES = 50;

const POLICY = {
  logKeepEntries: 0,
  logKeepBytes: 0,
  logKeepActiveBytes: KEEP_ACTIVE_BYTES,
  logKeepSnapshotBytes: KEEP_SNAPSHOT_BYTES,
  walSpareSegments: 3,
  walSegmentBytes: SEGMENT_BYTES,
};

interface Case {
  readonly appliedIndex?: number;
  readonly checkpoint?: number;
  readonly policy?: Partial<LogCompactionPolicy>;
  /** For a witness, the index up to which the data members have the log. */
  readonly dataDurableIndex?: number;
  readonly progress?: ProgressStatus[];
  /** The index of the snapshot that is being sent to each member. */
  readonly snapshotIndexes?: Readonly<Record<string, number>>;
  /** False on a disk that is low on space. */
  readonly hasSpare?: boolean;
  readonly isFull?: boolean;
  /** A member that has no room for the log. */
  readonly stranded?: string;
  /** The index after which a snapshot's receiver, and the backup, need the log. */
  readonly heldIndex?: number;
  readonly backupIndex?: number;
  readonly watermarks?: Readonly<Record<string, number>>;
  readonly absent?: string;
  readonly ownTail?: { bytes?: number; entries?: number };
  /** An earlier checkpoint, this long ago, found a member receiving a snapshot, or another watermark. */
  readonly earlier?: { agoMs: number; receiver?: string; watermark?: number };
  readonly surplusBytes?: number;
  /** Receives the warnings. */
  readonly warned?: string[];
}

/**
 * Returns the index up to which a log is compacted after a checkpoint. By default, all is applied and checkpointed.
 *
 * The log has 100 entries of one byte, so keeping N bytes means compacting up to 100 - N.
 */
async function compactedTo(given: Case) {
  const {
    appliedIndex = 100,
    checkpoint = 100,
    snapshotIndexes = {},
    dataDurableIndex,
    hasSpare = true,
  } = given;
  const { policy, progress = [], warned = [] } = given;
  const status = statusWith({
    appliedIndex: logIndex(appliedIndex),
    dataDurableIndex: logIndex(dataDurableIndex ?? 0),
    base: baseAt(2),
    progress,
  });
  let { earlier } = given;
  const logBases: unknown[] = [];
  const reportedIndexes: number[] = [];
  const compaction = new LogCompaction({
    group: groupId(1),
    compactable: (wanted) => given.backupIndex ?? wanted,
    raft: { status: () => status, baseAt },
    log: {
      spareSegments: 0,
      stats: () => expect.fail("nothing was compacted"),
      lastSegment: { bytes: LAST_SEGMENT_BYTES },
      tailStart: (_group: number, bytes: number) => logIndex(Math.max(0, 101 - bytes)),
      compact: async (_group: number, base: LogBase, options) => {
        logBases.push(base);
        expect(options?.sparesMax, "spare segments need room (W13)").to.equal(hasSpare ? 3 : 0);
        return Promise.resolve({ segments: 0, bytes: 0 });
      },
    },
    policy: { ...POLICY, ...policy },
    isWitness: dataDurableIndex !== undefined,
    hasSpare: () => hasSpare,
    isFull: () => given.isFull === true,
    surplusBytes: () => given.surplusBytes ?? 100,
    ownTail: { bytes: Infinity, entries: Infinity, ...given.ownTail },
    isReceiving: (id) => id === earlier?.receiver,
    watermarkOf: (id) => earlier?.watermark ?? given.watermarks?.[id] ?? 0,
    reaches: (id) => id !== given.absent,
    isStranded: (id: string) => id === given.stranded,
    logger: loggerInto({ warn: warned }),
    coveredFor: (peer: string) =>
      snapshotIndexes[peer] === undefined ? null : logIndex(snapshotIndexes[peer]),
    heldIndex: () => given.heldIndex ?? Infinity,
    onCompacted: (index: number) => {
      expect(logBases, "the log is compacted before that is reported").to.have.length(1);
      reportedIndexes.push(index);
    },
  });
  if (given.earlier !== undefined) {
    const clock = stopClock();
    await compaction.after(logIndex(0));
    clock.nowMs += given.earlier.agoMs;
    earlier = undefined;
  }
  await compaction.after(logIndex(checkpoint));
  expect(reportedIndexes).to.have.length(1);
  const [index] = reportedIndexes;
  expect(logBases).to.deep.equal([baseAt(index ?? 0)]);
  return index;
}

describe("LogCompaction and the applied index (S4)", () => {
  it("stops at the core's applied index, even if the checkpoint is beyond it", async () => {
    expect(await compactedTo({ appliedIndex: 7 })).to.equal(7);
  });
});

describe("LogCompaction on a follower (R35)", () => {
  const watermarks = { b: 92, c: 95 };

  it("keeps what each other member lacks, even beside one that is too far behind", async () => {
    expect(await compactedTo({ watermarks })).to.equal(92);
    expect(await compactedTo({ watermarks: { ...watermarks, b: 100 - KEEP_ACTIVE_BYTES - 1 } })).to.equal(95);
  });

  it("keeps it for an absent member within the limits that the operator has set", async () => {
    expect(await compactedTo({ watermarks, absent: "b" })).to.equal(92);
    expect(await compactedTo({ watermarks, absent: "b", ownTail: { bytes: 1_000 } })).to.equal(92);
    for (const ownTail of [{ bytes: 7 }, { entries: 7 }])
      expect(await compactedTo({ watermarks, absent: "b", ownTail })).to.equal(95);
  });

  it("gives up a member that has been absent for long", async () => {
    expect(await compactedTo({ watermarks, absent: "b", earlier: { agoMs: 3_600_000 } })).to.equal(95);
  });

  it("counts an absence anew if the member has been back between two checkpoints", async () => {
    const earlier = { agoMs: 3_600_000, watermark: 50 };
    expect(await compactedTo({ watermarks, absent: "b", earlier })).to.equal(92);
  });

  it("keeps more for a member that catches up from a snapshot, even while it restarts", async () => {
    const earlier = { agoMs: 60_000, receiver: "b" };
    expect(await compactedTo({ watermarks: { b: 60 }, absent: "b", earlier })).to.equal(60);
  });

  it("gives way to the disk, and to a member that needs a snapshot to free its own (W15)", async () => {
    expect(await compactedTo({ watermarks, surplusBytes: 6 })).to.equal(95);
    expect(await compactedTo({ watermarks, surplusBytes: 0 })).to.equal(100);
    expect(await compactedTo({ watermarks, stranded: "c" })).to.equal(100);
  });
});

describe("LogCompaction as disk space runs out (W15)", () => {
  const ample = {
    policy: { logKeepEntries: 60, logKeepBytes: 60, logKeepActiveBytes: 90 },
  };
  const progress = [progressAt("b", 20)];

  it("keeps a segment's worth on a low disk, and only the last segment on a full one", async () => {
    expect(await compactedTo(ample)).to.equal(100 - 60);
    expect(await compactedTo({ ...ample, hasSpare: false })).to.equal(100 - SEGMENT_BYTES);
    expect(await compactedTo({ ...ample, hasSpare: false, isFull: true })).to.equal(100 - LAST_SEGMENT_BYTES);
  });

  it("keeps what a lagging member needs until the disk is full, or that member has no room for it", async () => {
    expect(await compactedTo({ ...ample, progress, hasSpare: false })).to.equal(20);
    expect(await compactedTo({ ...ample, progress, hasSpare: false, isFull: true })).to.equal(
      100 - SEGMENT_BYTES,
    );
    expect(await compactedTo({ ...ample, progress, stranded: "b" })).to.equal(100);
  });
});

describe("LogCompaction and the checkpoint (W5, S4)", () => {
  it("never compacts beyond the checkpoint, however much was applied since", async () => {
    for (const checkpoint of [3, 60, 99]) {
      for (const logKeepEntries of [0, 1_000]) {
        const given = { checkpoint, policy: { logKeepBytes: 0, logKeepEntries } };
        expect(await compactedTo(given)).to.equal(checkpoint);
        expect(await compactedTo({ ...given, dataDurableIndex: 100 }), "at a witness").to.equal(checkpoint);
      }
    }
  });

  it("keeps the shorter of the tails that logKeepEntries and logKeepBytes allow", async () => {
    const withTail = (policy: Partial<LogCompactionPolicy>) => compactedTo({ checkpoint: 60, policy });
    // Entries count back from the checkpoint, and bytes from the log's end.
    expect(await withTail({ logKeepEntries: 5, logKeepBytes: 70 })).to.equal(60 - 5);
    expect(await withTail({ logKeepEntries: 30, logKeepBytes: 50 })).to.equal(100 - 50);
    expect(await withTail({ logKeepEntries: 30, logKeepBytes: 20 }), "the checkpoint").to.equal(60);
  });
});

describe("LogCompaction with several lagging members (R23)", () => {
  const sentSnapshot = (id: string) => progressAt(id, 0, { state: "snapshot", catchingUp: true });

  it("keeps the entries for the member that lags most", async () => {
    for (const indexes of [
      [93, 97],
      [97, 93],
      [100, 95, 93, 98],
    ]) {
      const progress = indexes.map((matchIndex, at) => progressAt(`m${at}`, matchIndex));
      expect(await compactedTo({ progress }), indexes.join()).to.equal(93);
    }
  });

  it("applies each member's own limit, and keeps nothing for an inactive member", async () => {
    const progress = [progressAt("b", 20), progressAt("c", 10, { recentlyActive: false }), sentSnapshot("d")];
    expect(await compactedTo({ progress, snapshotIndexes: { d: 70 } })).to.equal(70);
    expect(await compactedTo({ progress, snapshotIndexes: { d: 96 } })).to.equal(100 - KEEP_ACTIVE_BYTES);
  });

  it("keeps the entries after the oldest snapshot, and warns of each member beyond the limit", async () => {
    const progress = ["b", "c", "d"].map(sentSnapshot);
    expect(await compactedTo({ progress, snapshotIndexes: { b: 80, c: 60, d: 70 } })).to.equal(60);
    const warned: string[] = [];
    expect(await compactedTo({ progress, snapshotIndexes: { b: 30, c: 60, d: 40 }, warned })).to.equal(
      100 - KEEP_SNAPSHOT_BYTES,
    );
    expect(warned.map((line) => line.split(" ")[0])).to.deep.equal(["b", "d"]);
  });
});

describe("LogCompaction while a member catches up from a snapshot (R23)", () => {
  const member = progressAt("b", 0, { state: "snapshot", catchingUp: true });
  const whileSending = (index: number, more: Partial<Case> = {}) =>
    compactedTo({ progress: [member], snapshotIndexes: { b: index }, ...more });
  const afterInstalling = ({ matchIndex, catchingUp }: { matchIndex: number; catchingUp: boolean }) =>
    compactedTo({ progress: [progressAt("b", matchIndex, { catchingUp })] });

  it("keeps the entries after the snapshot up to logKeepSnapshotBytes, and warns beyond that", async () => {
    const warned: string[] = [];
    expect(await whileSending(70, { warned })).to.equal(70);
    expect(warned).to.deep.equal([]);
    expect(await whileSending(30, { warned })).to.equal(100 - KEEP_SNAPSHOT_BYTES);
    expect(warned).to.have.length(1);
  });

  it("falls back to logKeepActiveBytes once the member has caught up", async () => {
    expect(await afterInstalling({ matchIndex: 70, catchingUp: true })).to.equal(70);
    expect(await afterInstalling({ matchIndex: 70, catchingUp: false })).to.equal(100 - KEEP_ACTIVE_BYTES);
    expect(await afterInstalling({ matchIndex: 95, catchingUp: false })).to.equal(95);
  });

  it("keeps nothing if the transfer was abandoned, or the member is inactive", async () => {
    const abandoned = { ...member, catchingUp: false };
    expect(await compactedTo({ progress: [abandoned] })).to.equal(100);
    const inactive = progressAt("b", 0, { state: "probe", recentlyActive: false, catchingUp: true });
    expect(await compactedTo({ progress: [inactive] })).to.equal(100);
  });

  it("falls back to logKeepActiveBytes when disk space is low (W12)", async () => {
    expect(await whileSending(70, { hasSpare: false })).to.equal(100 - KEEP_ACTIVE_BYTES);
  });
});

describe("LogCompaction for others than its followers (R24, R35)", () => {
  it("keeps a limited tail for a snapshot's receiver and for the backup, and less when space is low", async () => {
    for (const [name, onLowDisk] of [
      ["heldIndex", 100 - KEEP_ACTIVE_BYTES],
      ["backupIndex", 100],
    ] as const) {
      expect(await compactedTo({ [name]: 70 })).to.equal(70);
      expect(await compactedTo({ [name]: 20 })).to.equal(100 - KEEP_SNAPSHOT_BYTES);
      expect(await compactedTo({ [name]: 70, hasSpare: false })).to.equal(onLowDisk);
    }
  });

  it("keeps on a witness what the data members lack, and nothing for its own progress", async () => {
    expect(await compactedTo({ dataDurableIndex: 30 })).to.equal(30);
    expect(await compactedTo({ progress: [progressAt("a", 20)] })).to.equal(100);
  });
});

describe("LogCompaction without a newer checkpoint (W15)", () => {
  it("deletes leftover segments only when space is low, and only once the log has the core's base", async () => {
    const log = closeWithTest(await LogWriter.open({ dir: testDirectory(), segmentBytes: 64 * 1024 }));
    log.append({
      group: groupId(1),
      hardState: { currentTerm: term(1), votedFor: null },
      base: baseAt(10),
      entries: [],
    });
    await durable(log);
    async function compacts({ hasSpare = false, spareSegments = 1, index = 10 }): Promise<boolean> {
      const compact = mock.fn(async () => ({ segments: 0, bytes: 0 }));
      await new LogCompaction({
        group: groupId(1),
        raft: { status: () => statusWith({ base: baseAt(index) }), baseAt },
        log: {
          compact,
          spareSegments,
          stats: () => log.stats(),
          tailStart: () => logIndex(1),
          lastSegment: log.lastSegment,
        },
        policy: POLICY,
        isWitness: false,
        hasSpare: () => hasSpare,
        isFull: () => false,
        surplusBytes: () => 0,
        ownTail: { bytes: 0, entries: 0 },
        isReceiving: () => false,
        watermarkOf: () => 0,
        reaches: () => true,
        isStranded: () => false,
        logger: SILENT,
        coveredFor: () => null,
        heldIndex: () => Infinity,
        compactable: (wanted) => wanted,
        onCompacted() {},
      }).after(logIndex(10));
      return compact.mock.callCount() > 0;
    }
    expect(await compacts({})).to.equal(true);
    for (const obstacle of [{ hasSpare: true }, { spareSegments: 0 }, { index: 11 }])
      expect(await compacts(obstacle), JSON.stringify(obstacle)).to.equal(false);
  });
});
