// Computes the periods that a backup can restore, from the names of its snapshots and log objects alone.
// A log object holds the entries from `first` to `index`. A `Mark` is a log index with its revision and time.
import type { Mark, Stored } from "./names.js";

/** Every moment from a snapshot up to `to` can be restored. */
export interface Period {
  readonly from: Stored;
  readonly to: Mark;
}

/** Returns the log objects that reach `index` or further, in the order in which they are replayed. */
export function inReplayOrder(logs: readonly Stored[], index: number): Stored[] {
  return logs.filter((log) => log.index >= index).sort((a, b) => a.first - b.first || a.index - b.index);
}

/** Returns how far the log objects continue from a mark without a gap. */
export function reach(from: Mark, logs: readonly Stored[]): Mark {
  let to: Mark = { index: from.index, revision: from.revision, timeMs: from.timeMs };
  for (const { first, index, revision, timeMs } of inReplayOrder(logs, from.index)) {
    if (first > to.index + 1) break;
    // One upload may consist of several objects. All carry the time of its end, and all but the last have revision 0.
    // Such an object advances only the index, because its time is not reached if the rest of the upload is missing.
    if (index > to.index) to = revision < to.revision ? { ...to, index } : { index, revision, timeMs };
  }
  return to;
}

/** Returns the periods in their order. There is a gap between any two of them. */
export function periodsOf(snapshots: readonly Stored[], logs: readonly Stored[]): Period[] {
  const periods: Period[] = [];
  for (const from of snapshots)
    if (from.index > (periods.at(-1)?.to.index ?? -1)) periods.push({ from, to: reach(from, logs) });
  return periods;
}

export function markText({ revision, timeMs }: Omit<Mark, "index">): string {
  return `revision ${revision} (${new Date(timeMs).toISOString()})`;
}
