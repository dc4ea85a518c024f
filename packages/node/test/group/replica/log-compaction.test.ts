import { expect } from "chai";
import { logIndex } from "raft-ts";
import { LogCompaction } from "../../../dist/group/replica/log-compaction.js";
import { standIn } from "../../support/stand-in.js";

// `LogCompaction` drops old log entries after a checkpoint of the store, but keeps a tail whose size `policy` sets. A
// follower is "stranded" if its disk is too full to take entries, so that it needs a snapshot anyway.

const KEEP_BYTES = 50;
/** The most that the log keeps for a lagging follower, and for one that catches up from a snapshot. */
const KEEP_ACTIVE_BYTES = 200;
const KEEP_SNAPSHOT_BYTES = 400;
const SEGMENT_BYTES = 20;
const LAST_SEGMENT_BYTES = 5;
/** The index up to which the log is compacted at the start. */
const BASE = 10;

const TIGHT = { hasSpare: () => false };
const FULL = { ...TIGHT, isFull: () => true };

/**
 * Returns the index up to which a log of 1,000 one-byte entries is compacted, or null if it is left alone. By default,
 * A leads, its follower B has every entry, and the disk has room. Each argument overrides fields of its namesake.
 */
async function compacted({
  options = {},
  status = {},
  follower = {},
  policy = {},
  log = {},
  checkpoint = 1_000,
} = {}): Promise<number | null> {
  let compactedTo: number | null = null;
  const progress = [{ id: "B", matchIndex: 1_000, recentlyActive: true, state: "replicate", ...follower }];
  await new LogCompaction(
    standIn({
      group: 1,
      policy: {
        logKeepEntries: 100,
        logKeepBytes: KEEP_BYTES,
        logKeepActiveBytes: KEEP_ACTIVE_BYTES,
        logKeepSnapshotBytes: KEEP_SNAPSHOT_BYTES,
        walSegmentBytes: SEGMENT_BYTES,
        ...policy,
      },
      raft: {
        status: () => ({
          id: "A",
          base: { index: BASE },
          appliedIndex: 1_000,
          dataDurableIndex: 300,
          progress,
          ...status,
        }),
        baseAt: (index: number) => ({ index }),
      },
      log: {
        lastSegment: { bytes: LAST_SEGMENT_BYTES },
        spareSegments: 1,
        stats: () => ({
          segments: 1,
          groups: [
            { group: 1, baseIndex: BASE },
            { group: 2, baseIndex: BASE + 1 },
          ],
        }),
        tailStart: (_group: number, bytes: number) => 1_001 - bytes,
        compact(_group: number, { index }: { index: number }) {
          compactedTo = index;
          return {};
        },
        ...log,
      },
      logger: { info: () => undefined, warn: () => undefined },
      hasSpare: () => true,
      isFull: () => false,
      isStranded: () => false,
      coveredFor: () => null,
      heldIndex: () => Infinity,
      compactable: (wanted: number) => wanted,
      onCompacted: () => undefined,
      ...options,
    }),
  ).after(logIndex(checkpoint));
  return compactedTo;
}

async function expectCompactedTo(
  index: number | null,
  given: Parameters<typeof compacted>[0],
): Promise<void> {
  expect(await compacted(given)).to.equal(index);
}

describe("LogCompaction (W5, W15)", () => {
  it("keeps a tail of limited bytes", () => expectCompactedTo(1_000 - KEEP_BYTES, {}));

  it("keeps a tail of limited entries", () =>
    expectCompactedTo(1_000 - 30, { policy: { logKeepEntries: 30 } }));

  it("stops at the checkpoint", () => expectCompactedTo(500, { checkpoint: 500 }));

  it("stops at the core's applied index", () => expectCompactedTo(400, { status: { appliedIndex: 400 } }));

  it("keeps one segment when space is tight", () =>
    expectCompactedTo(1_000 - SEGMENT_BYTES, { options: TIGHT }));

  it("keeps only the last segment on a full disk", () =>
    expectCompactedTo(1_000 - LAST_SEGMENT_BYTES, { options: FULL }));

  it("keeps what an active follower needs", () => expectCompactedTo(850, { follower: { matchIndex: 850 } }));

  it("limits what it keeps for a follower", () =>
    expectCompactedTo(1_000 - KEEP_ACTIVE_BYTES, { follower: { matchIndex: 20 } }));

  it("keeps one segment for a follower on a full disk", () =>
    expectCompactedTo(1_000 - SEGMENT_BYTES, { options: FULL, follower: { matchIndex: 20 } }));

  it("keeps more for a follower after a snapshot", () =>
    expectCompactedTo(1_000 - KEEP_SNAPSHOT_BYTES, { follower: { matchIndex: 20, catchingUp: true } }));

  it("ignores a silent follower", () =>
    expectCompactedTo(1_000 - KEEP_BYTES, { follower: { matchIndex: 20, recentlyActive: false } }));

  it("ignores a follower that awaits a snapshot", () =>
    expectCompactedTo(1_000 - KEEP_BYTES, { follower: { matchIndex: 20, state: "snapshot" } }));

  it("ignores its own progress", () =>
    expectCompactedTo(1_000 - KEEP_BYTES, { follower: { matchIndex: 20, id: "A" } }));

  it("keeps nothing if a follower is stranded", () =>
    expectCompactedTo(1_000, { options: { isStranded: () => true }, follower: { matchIndex: 20 } }));

  it("keeps the entries after a snapshot that it sends", () =>
    expectCompactedTo(870, { options: { coveredFor: () => 870 } }));

  it("keeps the entries that a receiver asks for", () =>
    expectCompactedTo(700, { options: { heldIndex: () => 700 } }));

  it("keeps less for a receiver when space is tight", () =>
    expectCompactedTo(1_000 - KEEP_ACTIVE_BYTES, { options: { ...TIGHT, heldIndex: () => 700 } }));

  it("keeps a limited tail for a lagging backup", () =>
    expectCompactedTo(1_000 - KEEP_SNAPSHOT_BYTES, { options: { compactable: () => 20 } }));

  it("ignores the backup when space is tight", () =>
    expectCompactedTo(1_000 - SEGMENT_BYTES, { options: { ...TIGHT, compactable: () => 20 } }));

  it("keeps on a witness what the data members lack", () =>
    expectCompactedTo(300, { options: { isWitness: true }, status: { dataDurableIndex: 300 } }));

  it("does nothing without a newer checkpoint", () => expectCompactedTo(null, { checkpoint: BASE }));

  it("deletes leftover segments when space is tight", () =>
    expectCompactedTo(BASE, { checkpoint: BASE, options: TIGHT }));

  it("leaves a single segment alone", () =>
    expectCompactedTo(null, { checkpoint: BASE, options: TIGHT, log: { spareSegments: 0 } }));

  it("waits until the log has the core's base", () =>
    expectCompactedTo(null, { checkpoint: BASE, options: TIGHT, status: { base: { index: BASE + 1 } } }));

  it("does nothing if the core has no base for the index", () => {
    const status = () => ({ base: { index: BASE }, appliedIndex: 1_000, progress: [] });
    return expectCompactedTo(null, { options: { raft: { status, baseAt: () => null } } });
  });

  it("keeps spare segments only while the disk has room (W13)", async () => {
    const limits: number[] = [];
    const compact = (_group: number, _base: object, { sparesMax }: { sparesMax: number }) =>
      limits.push(sparesMax);
    for (const options of [{}, TIGHT])
      await compacted({ options, policy: { walSpareSegments: 3 }, log: { compact } });
    expect(limits).to.deep.equal([3, 0]);
  });

  it("warns only when it first drops entries that a follower needs after its snapshot", async () => {
    const warns = async (follower: object): Promise<boolean> => {
      const warnings: object[] = [];
      const logger = { info() {}, warn: (facts: object) => warnings.push(facts) };
      await compacted({ follower, options: { logger } });
      return warnings.length > 0;
    };
    expect(await warns({ matchIndex: BASE, catchingUp: true })).to.equal(true);
    expect(await warns({ matchIndex: BASE - 1, catchingUp: true })).to.equal(false);
    expect(await warns({ matchIndex: BASE, catchingUp: false })).to.equal(false);
  });
});
