import { expect } from "chai";
import { logIndex } from "raft-ts";
import { LogCompaction } from "../../../dist/group/replica/log-compaction.js";
import type {
  LogCompactionOptions,
  LogCompactionPolicy,
} from "../../../dist/group/replica/log-compaction.js";

const SEGMENT_BYTES = 8;
const LAST_SEGMENT_BYTES = 3;
/** The most that the log keeps for a lagging member, and for one that gets a snapshot. */
const KEEP_ACTIVE_BYTES = 10;
const KEEP_SNAPSHOT_BYTES = 50;

interface Case {
  readonly appliedIndex?: number;
  readonly checkpoint?: number;
  readonly policy?: Partial<LogCompactionPolicy>;
  /** For a witness, the index up to which the data members have the log. */
  readonly dataDurableIndex?: number;
  readonly progress?: readonly Readonly<Record<string, unknown>>[];
  /** The index of the snapshot that is being sent to each member. */
  readonly snapshotIndexes?: Readonly<Record<string, number>>;
  /** False on a disk that is low on space. */
  readonly hasSpare?: boolean;
  readonly isFull?: boolean;
  /** A member that has no room for the log. */
  readonly stranded?: string;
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
  const status = {
    id: "a",
    appliedIndex,
    dataDurableIndex: dataDurableIndex ?? 0,
    base: { index: 2 },
    progress,
  };
  const logBases: unknown[] = [];
  const reportedIndexes: number[] = [];
  const compaction = new LogCompaction({
    group: 1,
    compactable: (wanted: number) => wanted,
    raft: { status: () => status, baseAt: (index: number) => ({ index, term: 1 }) },
    log: {
      lastSegment: { bytes: LAST_SEGMENT_BYTES },
      tailStart: (_group: number, bytes: number) => 101 - bytes,
      compact: async (_group: number, base: unknown) => {
        logBases.push(base);
        return Promise.resolve({ segments: 0, bytes: 0 });
      },
    },
    policy: {
      logKeepEntries: 0,
      logKeepBytes: 0,
      logKeepActiveBytes: KEEP_ACTIVE_BYTES,
      logKeepSnapshotBytes: KEEP_SNAPSHOT_BYTES,
      walSpareSegments: 0,
      walSegmentBytes: SEGMENT_BYTES,
      ...policy,
    },
    isWitness: dataDurableIndex !== undefined,
    hasSpare: () => hasSpare,
    isFull: () => given.isFull === true,
    isStranded: (id: string) => id === given.stranded,
    logger: { info: () => undefined, warn: (_facts: unknown, line: string) => void warned.push(line) },
    coveredFor: (peer: string) => snapshotIndexes[peer] ?? null,
    heldIndex: () => Infinity,
    onCompacted: (index: number) => {
      expect(logBases, "the log is compacted before that is reported").to.have.length(1);
      reportedIndexes.push(index);
    },
  } as unknown as LogCompactionOptions);
  await compaction.after(logIndex(checkpoint));
  expect(reportedIndexes).to.have.length(1);
  const [index] = reportedIndexes;
  expect(logBases).to.deep.equal([{ index, term: 1 }]);
  return index;
}

describe("LogCompaction and the applied index (S4)", () => {
  it("stops at the core's applied index, even if the checkpoint is beyond it", async () => {
    expect(await compactedTo({ appliedIndex: 7 })).to.equal(7);
  });
});

describe("LogCompaction as disk space runs out (W15)", () => {
  const ample = {
    policy: { logKeepEntries: 60, logKeepBytes: 60, logKeepActiveBytes: 90 },
  };
  const progress = [{ id: "b", matchIndex: 20, recentlyActive: true, state: "replicate" }];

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
  const member = (id: string, matchIndex: number, more: object = {}) => ({
    id,
    matchIndex,
    recentlyActive: true,
    state: "replicate",
    catchingUp: false,
    ...more,
  });
  const sentSnapshot = (id: string) => member(id, 0, { state: "snapshot", catchingUp: true });

  it("keeps the entries for the member that lags most", async () => {
    for (const indexes of [
      [93, 97],
      [97, 93],
      [100, 95, 93, 98],
    ]) {
      const progress = indexes.map((matchIndex, at) => member(`m${at}`, matchIndex));
      expect(await compactedTo({ progress }), indexes.join()).to.equal(93);
    }
  });

  it("applies each member's own limit, and keeps nothing for an inactive member", async () => {
    const progress = [member("b", 20), member("c", 10, { recentlyActive: false }), sentSnapshot("d")];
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
  const member = { id: "b", matchIndex: 0, recentlyActive: true, state: "snapshot", catchingUp: true };
  const whileSending = (index: number, more: Partial<Case> = {}) =>
    compactedTo({ progress: [member], snapshotIndexes: { b: index }, ...more });
  const afterInstalling = ({ matchIndex, catchingUp }: { matchIndex: number; catchingUp: boolean }) =>
    compactedTo({ progress: [{ ...member, matchIndex, catchingUp, state: "replicate" }] });

  it("keeps the entries after the snapshot up to logKeepSnapshotBytes, and warns beyond that", async () => {
    const warned: string[] = [];
    expect(await whileSending(70, { warned })).to.equal(70);
    expect(warned).to.deep.equal([]);
    expect(await whileSending(30, { warned })).to.equal(100 - KEEP_SNAPSHOT_BYTES);
    expect(warned).to.have.length(1);
    expect(warned[0]).to.match(/^b will need another snapshot: .* index 30 /);
  });

  it("falls back to logKeepActiveBytes once the member has caught up", async () => {
    expect(await afterInstalling({ matchIndex: 70, catchingUp: true })).to.equal(70);
    expect(await afterInstalling({ matchIndex: 70, catchingUp: false })).to.equal(100 - KEEP_ACTIVE_BYTES);
    expect(await afterInstalling({ matchIndex: 95, catchingUp: false })).to.equal(95);
  });

  it("keeps nothing if the transfer was abandoned, or the member is inactive", async () => {
    const abandoned = { ...member, catchingUp: false };
    expect(await compactedTo({ progress: [abandoned] })).to.equal(100);
    const inactive = { ...member, state: "probe", recentlyActive: false };
    expect(await compactedTo({ progress: [inactive] })).to.equal(100);
  });

  it("falls back to logKeepActiveBytes when disk space is low (W12)", async () => {
    expect(await whileSending(70, { hasSpare: false })).to.equal(100 - KEEP_ACTIVE_BYTES);
  });
});
