import { expect } from "chai";
import { logIndex } from "raft-ts";
import { LogCompaction } from "../../../dist/group/replica/log-compaction.js";
import { standIn } from "../../support/stand-in.js";

// `LogCompaction` drops old log entries after a checkpoint of the store, but keeps a tail whose size `policy` sets. A
// follower is "stranded" if its disk is too full to take entries, so that it needs a snapshot anyway.

const TIGHT = { hasSpare: () => false };
const FULL = { ...TIGHT, isFull: () => true };

/** Returns the index up to which a log of 1,000 one-byte entries is compacted, or null if it is left alone. */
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
        logKeepBytes: 50,
        logKeepActiveBytes: 200,
        logKeepSnapshotBytes: 400,
        walSegmentBytes: 20,
        ...policy,
      },
      raft: {
        status: () => ({
          id: "A",
          base: { index: 10 },
          appliedIndex: 1_000,
          dataDurableIndex: 300,
          progress,
          ...status,
        }),
        baseAt: (index: number) => ({ index }),
      },
      log: {
        lastSegment: { bytes: 5 },
        spareSegments: 1,
        stats: () => ({
          segments: 1,
          groups: [
            { group: 1, baseIndex: 10 },
            { group: 2, baseIndex: 11 },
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

/** Each row has a title, the changes from the defaults, and the expected index. Keeping N bytes gives 1,000 - N. */
const CASES: [string, Parameters<typeof compacted>[0], number | null][] = [
  ["keeps a tail of limited bytes", {}, 950],
  ["keeps a tail of limited entries", { policy: { logKeepEntries: 30 } }, 970],
  ["stops at the checkpoint", { checkpoint: 500 }, 500],
  ["stops at the core's applied index", { status: { appliedIndex: 400 } }, 400],
  ["keeps one segment when space is tight", { options: TIGHT }, 980],
  ["keeps only the last segment on a full disk", { options: FULL }, 995],
  ["keeps what an active follower needs", { follower: { matchIndex: 850 } }, 850],
  ["limits what it keeps for a follower", { follower: { matchIndex: 20 } }, 800],
  ["keeps one segment for a follower on a full disk", { options: FULL, follower: { matchIndex: 20 } }, 980],
  ["keeps more for a follower after a snapshot", { follower: { matchIndex: 20, catchingUp: true } }, 600],
  ["ignores a silent follower", { follower: { matchIndex: 20, recentlyActive: false } }, 950],
  ["ignores a follower that awaits a snapshot", { follower: { matchIndex: 20, state: "snapshot" } }, 950],
  ["ignores its own progress", { follower: { matchIndex: 20, id: "A" } }, 950],
  [
    "keeps nothing if a follower is stranded",
    { options: { isStranded: () => true }, follower: { matchIndex: 20 } },
    1_000,
  ],
  ["keeps the entries after a snapshot that it sends", { options: { coveredFor: () => 870 } }, 870],
  ["keeps the entries that a receiver asks for", { options: { heldIndex: () => 700 } }, 700],
  ["keeps less for a receiver when space is tight", { options: { ...TIGHT, heldIndex: () => 700 } }, 800],
  ["keeps a limited tail for a lagging backup", { options: { compactable: () => 20 } }, 600],
  ["ignores the backup when space is tight", { options: { ...TIGHT, compactable: () => 20 } }, 980],
  ["keeps on a witness what the data members lack", { options: { isWitness: true } }, 300],
  ["does nothing without a newer checkpoint", { checkpoint: 10 }, null],
  ["deletes leftover segments when space is tight", { checkpoint: 10, options: TIGHT }, 10],
  ["leaves a single segment alone", { checkpoint: 10, options: TIGHT, log: { spareSegments: 0 } }, null],
  [
    "waits until the log has the core's base",
    { checkpoint: 10, options: TIGHT, status: { base: { index: 11 } } },
    null,
  ],
];

describe("LogCompaction (W5, W15)", () => {
  for (const [title, situation, index] of CASES)
    it(title, async () => {
      expect(await compacted(situation)).to.equal(index);
    });
});
