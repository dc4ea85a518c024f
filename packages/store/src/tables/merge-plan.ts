import { tunable } from "@raftkv/base";
import type { TableSize } from "./table-writer.js";

/** Tables are grouped into tiers by size. This many tables in one tier trigger a merge. */
const FAN_IN = tunable(8, [2, 3]);
/** The maximum table size in the first tier. Each further tier is FAN_IN times larger. */
const FIRST_TIER_BYTES = tunable(4 * 1024 * 1024, [256, 1_024]);

/** All tables are merged once the removals (tombstones) reach both this count and this share of all entries. */
const REMOVALS_MIN = tunable(10_000, [2]);
const REMOVALS_PART = 1 / 4;

/** The tables to merge, as indexes [from, to) into the newest-first list. */
export interface MergePlan {
  readonly from: number;
  readonly to: number;
}

/**
 * Picks the next tables to merge from a newest-first list, or returns null. This is size-tiered compaction, as in
 * Cassandra. Once FAN_IN tables of one tier have accumulated, they are merged along with any smaller tables between
 * them. Each entry is therefore rewritten once per tier.
 *
 * There is one exception. Only adjacent tables can be merged, so small tables that are older than a large one are cut
 * off from new small tables, and their group can never grow to FAN_IN. Such tables are merged as soon as two are
 * adjacent. Otherwise alternating small and large flushes would leave hundreds of tables.
 */
export function planMerge(tables: readonly TableSize[]): MergePlan | null {
  const tiers = tables.map(({ bytes }) => tierOf(bytes));
  for (let tier = 0; tiers.some((found) => found >= tier); tier++) {
    // The tables before `end` are newer than every table of a higher tier, so new tables can still join them.
    const firstLarger = tiers.findIndex((found) => found > tier);
    const end = firstLarger < 0 ? tiers.length : firstLarger;
    const newest = tiers.slice(0, end);
    if (newest.filter((found) => found === tier).length >= FAN_IN)
      return { from: newest.indexOf(tier), to: newest.lastIndexOf(tier) + 1 };
    // The tables after `end` are cut off. Each [from, to) is a stretch of them, up to the next table of a higher tier.
    for (let from = end, to = end; to < tiers.length; from = to + 1) {
      to = from;
      while (to < tiers.length && (tiers[to] ?? 0) <= tier) to += 1;
      if (to - from >= 2) return { from, to };
    }
  }
  return null;
}

function tierOf(bytes: number): number {
  let tier = 0;
  for (let most = FIRST_TIER_BYTES; bytes > most; most *= FAN_IN) tier += 1;
  return tier;
}

/**
 * Returns true if there are enough removals to justify merging all tables. Scans must step over every removal, and only
 * a merge that includes the oldest table can drop removals.
 */
export function isMergeOfAllDue(tables: readonly TableSize[]): boolean {
  const removals = tables.reduce((sum, size) => sum + (size.removals ?? 0), 0);
  const entries = tables.reduce((sum, size) => sum + size.entries, 0);
  return removals >= REMOVALS_MIN && removals >= REMOVALS_PART * entries;
}
