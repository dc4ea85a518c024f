import { tunable } from "@raftkv/base";
import type { LevelTable } from "../../leveldb/level-manifest.js";
import { overlapping } from "../../leveldb/level-tables.js";
import type { KeySpan, Runs } from "../../leveldb/level-tables.js";

/** Neighbours are merged if this many of them, together with the deeper tables in their range, fit in MERGE_BYTES_MAX. */
export const TABLES_MIN = tunable(16, [], "LevelDB's small tables before a merge");
const MERGE_BYTES_MAX = 8 * 1024 * 1024;
/**
 * A merge takes about TABLES_MAX tables at most, because LevelDB blocks its readers while it deletes them. LevelDB also
 * lists all its tables after each merge, so a very long run gets fewer merges, each of up to SHARE_MAX of it.
 */
const TABLES_MAX = 512;
const SHARE_MAX = 1 / 32;

export interface TableMerge extends KeySpan {
  /** The size of the tables that LevelDB may rewrite. */
  readonly bytes: number;
}

/**
 * Finds stretches of adjacent small tables in LevelDB, each of which is worth one merge (S20). Every flush leaves a
 * table. LevelDB never merges it unless another overlaps it, which is rare, because changes arrive in key order.
 *
 * A run is a sequence of tables that do not overlap: one table of level 0, or a whole deeper level.
 */
export function planTableMerges(runs: Runs): TableMerge[] {
  const merges: TableMerge[] = [];
  for (const [depth, run] of runs.entries()) {
    const fits = (from: number, count: number): boolean => {
      if (from + count > run.length) return false;
      const span = spanOf(run.slice(from, from + count));
      return bytesOf(runs.slice(depth).flatMap((deeper) => overlapping(deeper, span))) <= MERGE_BYTES_MAX;
    };
    const countMax = Math.max(TABLES_MAX, run.length * SHARE_MAX);
    for (let from = 0; from < run.length; from++) {
      if ((run[from] as LevelTable).bytes > MERGE_BYTES_MAX / TABLES_MIN || !fits(from, TABLES_MIN)) continue;
      let count = TABLES_MIN;
      // Extend the stretch as far as it fits, by binary search.
      for (let more = 2 ** Math.floor(Math.log2(countMax) - 1); more >= 1; more /= 2)
        if (fits(from, count + more)) count += more;
      const span = spanOf(run.slice(from, from + count));
      merges.push({ ...span, bytes: rewrittenBytes(runs, span) });
      from += count - 1;
    }
  }
  return merges;
}

/** Estimates a merge's input. A table that reaches beyond the span pulls in all that it overlaps in the next level. */
function rewrittenBytes(runs: Runs, span: KeySpan): number {
  const inputs = runs.flatMap((run, depth) => {
    const own = overlapping(run, span);
    return own.length === 0 ? [] : [...own, ...overlapping(runs[depth + 1] ?? [], spanOf(own))];
  });
  return bytesOf([...new Set(inputs)]);
}

function spanOf(tables: readonly LevelTable[]): KeySpan {
  return { smallest: (tables[0] as LevelTable).smallest, largest: (tables.at(-1) as LevelTable).largest };
}

function bytesOf(tables: readonly LevelTable[]): number {
  return tables.reduce((sum, { bytes }) => sum + bytes, 0);
}
