import { expect } from "chai";
import { logIndex } from "raft-ts";
import { LogCompaction } from "../../../dist/group/replica/log-compaction.js";
import type {
  LogCompactionOptions,
  LogCompactionPolicy,
} from "../../../dist/group/replica/log-compaction.js";

interface Case {
  readonly appliedIndex: number;
  readonly checkpoint?: number;
  readonly policy?: Partial<LogCompactionPolicy>;
  /** For a witness, the index up to which the data members have the log. */
  readonly dataDurableIndex?: number;
  readonly progress?: readonly Readonly<Record<string, unknown>>[];
  /** The index of the snapshot that is being sent to each member. */
  readonly covered?: Readonly<Record<string, number>>;
  // `hasSpare` is false on a low disk. `stranded` names a member that has no room for the log.
  readonly hasSpare?: boolean;
  readonly isFull?: boolean;
  readonly stranded?: string;
  readonly warned?: string[];
}

/**
 * Returns the index up to which a log is compacted after a checkpoint, which is at index 100 by default.
 *
 * The log has 100 entries of one byte, so keeping N bytes means compacting up to 100 - N. By default it keeps at most
 * 10 bytes for a lagging member, and 50 for one that gets a snapshot. A segment holds 8 bytes, and the last one has 3.
 */
async function compactedTo(given: Case) {
  const { appliedIndex, checkpoint = 100, covered = {}, dataDurableIndex, hasSpare = true } = given;
  const { policy, progress = [], warned = [] } = given;
  const status = {
    id: "a",
    appliedIndex,
    dataDurableIndex: dataDurableIndex ?? 0,
    base: { index: 2 },
    progress,
  };
  const cut: unknown[] = [];
  const compaction = new LogCompaction({
    group: 1,
    compactable: (wanted: number) => wanted,
    raft: { status: () => status, baseAt: (index: number) => ({ index, term: 1 }) },
    log: {
      lastSegment: { bytes: 3 },
      tailStart: (_group: number, bytes: number) => 101 - bytes,
      compact: async (_group: number, base: unknown) => {
        cut.push(base);
        return Promise.resolve({ segments: 0, bytes: 0 });
      },
    },
    policy: {
      logKeepEntries: 0,
      logKeepBytes: 0,
      logKeepActiveBytes: 10,
      logKeepSnapshotBytes: 50,
      walSpareSegments: 0,
      walSegmentBytes: 8,
      ...policy,
    },
    isWitness: dataDurableIndex !== undefined,
    hasSpare: () => hasSpare,
    isFull: () => given.isFull === true,
    isStranded: (id: string) => id === given.stranded,
    logger: { info: () => undefined, warn: (_facts: unknown, line: string) => void warned.push(line) },
    coveredFor: (peer: string) => covered[peer] ?? null,
    heldIndex: () => Infinity,
    onCompacted: (index: number) => void cut.push(index),
  } as unknown as LogCompactionOptions);
  await compaction.after(logIndex(checkpoint));
  const at = cut[1];
  expect(cut).to.deep.equal([{ index: at, term: 1 }, at]);
  return at;
}

describe("LogCompaction and the applied index (S4)", () => {
  it("stops at the core's applied index, even if the checkpoint is beyond it", async () => {
    expect(await compactedTo({ appliedIndex: 7 })).to.equal(7);
  });
});

describe("LogCompaction as disk space runs out (W15)", () => {
  const ample = {
    appliedIndex: 100,
    policy: { logKeepEntries: 60, logKeepBytes: 60, logKeepActiveBytes: 90 },
  };
  const progress = [{ id: "b", matchIndex: 20, recentlyActive: true, state: "replicate" }];

  it("keeps a segment's worth on a low disk, and only the last segment on a full one", async () => {
    expect(await compactedTo(ample)).to.equal(40);
    expect(await compactedTo({ ...ample, hasSpare: false })).to.equal(92);
    expect(await compactedTo({ ...ample, hasSpare: false, isFull: true })).to.equal(97);
  });

  it("keeps what a lagging member needs until the disk is full, or that member has no room for it", async () => {
    expect(await compactedTo({ ...ample, progress, hasSpare: false })).to.equal(20);
    expect(await compactedTo({ ...ample, progress, hasSpare: false, isFull: true })).to.equal(92);
    expect(await compactedTo({ ...ample, progress, stranded: "b" })).to.equal(100);
  });
});

describe("LogCompaction and the checkpoint (W5, S4)", () => {
  it("never compacts beyond the checkpoint, however much was applied since", async () => {
    for (const checkpoint of [3, 60, 99]) {
      for (const logKeepEntries of [0, 1_000]) {
        const given = { appliedIndex: 100, checkpoint, policy: { logKeepBytes: 0, logKeepEntries } };
        expect(await compactedTo(given)).to.equal(checkpoint);
        expect(await compactedTo({ ...given, dataDurableIndex: 100 }), "at a witness").to.equal(checkpoint);
      }
    }
  });

  it("keeps the shorter of the tails that logKeepEntries and logKeepBytes allow", async () => {
    const withTail = (logKeepEntries: number, logKeepBytes: number) =>
      compactedTo({ appliedIndex: 100, checkpoint: 60, policy: { logKeepEntries, logKeepBytes } });
    expect([await withTail(5, 70), await withTail(30, 50), await withTail(30, 20)]).to.deep.equal([
      55, 50, 60,
    ]);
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
      expect(await compactedTo({ appliedIndex: 100, progress }), indexes.join()).to.equal(93);
    }
  });

  it("applies each member's own limit, and keeps nothing for an inactive member", async () => {
    const progress = [member("b", 20), member("c", 10, { recentlyActive: false }), sentSnapshot("d")];
    expect(await compactedTo({ appliedIndex: 100, progress, covered: { d: 70 } })).to.equal(70);
    expect(await compactedTo({ appliedIndex: 100, progress, covered: { d: 96 } })).to.equal(90);
  });

  it("keeps the entries after the oldest snapshot, and warns of each member beyond the limit", async () => {
    const progress = ["b", "c", "d"].map(sentSnapshot);
    expect(await compactedTo({ appliedIndex: 100, progress, covered: { b: 80, c: 60, d: 70 } })).to.equal(60);
    const warned: string[] = [];
    expect(
      await compactedTo({ appliedIndex: 100, progress, covered: { b: 30, c: 60, d: 40 }, warned }),
    ).to.equal(50);
    expect(warned.map((line) => line.split(" ")[0])).to.deep.equal(["b", "d"]);
  });
});

describe("LogCompaction while a member catches up from a snapshot (R23)", () => {
  const member = { id: "b", matchIndex: 0, recentlyActive: true, state: "snapshot", catchingUp: true };
  const sent = (covered: number, more: Partial<Case> = {}) =>
    compactedTo({ appliedIndex: 100, progress: [member], covered: { b: covered }, ...more });
  const installed = (matchIndex: number, catchingUp = true) =>
    compactedTo({ appliedIndex: 100, progress: [{ ...member, matchIndex, catchingUp, state: "replicate" }] });

  it("keeps the entries after the snapshot up to logKeepSnapshotBytes, and warns beyond that", async () => {
    const warned: string[] = [];
    expect(await sent(70, { warned })).to.equal(70);
    expect(warned).to.deep.equal([]);
    expect(await sent(30, { warned })).to.equal(50);
    expect(warned).to.have.length(1);
    expect(warned[0]).to.match(/^b will need another snapshot: .* index 30 /);
  });

  it("falls back to logKeepActiveBytes once the member has caught up", async () => {
    expect(await installed(70)).to.equal(70);
    expect(await installed(70, false)).to.equal(90);
    expect(await installed(95, false)).to.equal(95);
  });

  it("keeps nothing if the transfer was abandoned, or the member is inactive", async () => {
    expect(await compactedTo({ appliedIndex: 100, progress: [{ ...member, catchingUp: false }] })).to.equal(
      100,
    );
    expect(
      await compactedTo({
        appliedIndex: 100,
        progress: [{ ...member, state: "probe", recentlyActive: false }],
      }),
    ).to.equal(100);
  });

  it("falls back to logKeepActiveBytes when disk space is low (W12)", async () => {
    expect(await sent(70, { hasSpare: false })).to.equal(90);
  });
});
