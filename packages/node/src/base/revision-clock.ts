// Fencing tokens are revisions, and a lost cluster may have given out higher ones than its remains show. So may an
// earlier restore of the same data. Each restored or recovered cluster therefore begins at a revision that a clock
// gives, and this clock runs faster than any cluster writes (B9).

/** 2026-01-01. The clock stays within the safe integers for 285 years. */
const EPOCH_MS = 1_767_225_600_000;
const REVISIONS_PER_MS = 1_000;
/** More than a month of writes at 30,000 a second. */
const JUMP_MIN = 100_000_000_000;

/** Returns the first revision of a cluster that continues data whose highest known revision is `known`. */
export function firstRevisionAfter(known: number): number {
  const clock = (Date.now() - EPOCH_MS) * REVISIONS_PER_MS;
  // Data can be ahead of the clock after a large --bump-revision, or if the time is wrong. The jump then grows with
  // the time instead, at a tenth of the rate, so that many such restores fit into the safe integers.
  return known < clock ? clock : known + Math.max(JUMP_MIN, clock / 10);
}
