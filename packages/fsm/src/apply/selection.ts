// Filters, sorts and limits the results of a get in a transaction.
import type { GetExtra, KeyRange, SortTarget, TxnGet } from "@raftkv/protocol/model";
import type { HeldRevision, KeyValue, RangeQuery, RangeResult } from "@raftkv/store";
import { compareBytes, singleKey, tunable } from "@raftkv/base";
import { entriesBytes } from "../command/result-codec.js";
import { NO_VALUE } from "./txn-view.js";

export type Found = Omit<RangeResult, "revision">;

const PAGE = { limit: tunable(1000, [2]), maxBytes: 1024 * 1024 };

const ASCENDING: Readonly<Record<SortTarget, (a: KeyValue, b: KeyValue) => number>> = {
  key: (a, b) => compareBytes(a.key, b.key),
  version: (a, b) => a.version - b.version,
  create: (a, b) => a.createRevision - b.createRevision,
  mod: (a, b) => a.modRevision - b.modRevision,
  value: (a, b) => compareBytes(a.value, b.value),
};

export interface Allowance {
  readonly entriesMax: number;
  readonly bytesMax: number;
  /** How many more keys may be scanned without being returned. If it falls below 0, the transaction is refused. */
  readonly skips: { left: number };
}

export function matches(get: TxnGet, entry: KeyValue): boolean {
  return (
    entry.modRevision >= get.minModRevision &&
    (get.maxModRevision === 0 || entry.modRevision <= get.maxModRevision) &&
    entry.createRevision >= get.minCreateRevision &&
    (get.maxCreateRevision === 0 || entry.createRevision <= get.maxCreateRevision)
  );
}

/** Sorts in place. The sort is stable, so ties stay in ascending key order. */
export function sortEntries(entries: KeyValue[], { order }: TxnGet, sortBy: SortTarget): KeyValue[] {
  const compare = ASCENDING[sortBy];
  return entries.sort(order === "ascending" ? compare : (a, b) => compare(b, a));
}

/**
 * Executes a get on a range that the transaction has not written to. A result that exceeds `allowance` is truncated. A
 * truncated result has `more` set but fewer entries than the get's limit, which lets the caller recognize it.
 */
export async function readSelection(
  get: TxnGet,
  keys: Pick<HeldRevision, "range">,
  allowance: Allowance,
): Promise<Found> {
  const { extra, range } = get;
  const { entriesMax, bytesMax, skips } = allowance;
  const countAll = (): Promise<Found> => keys.range({ range, countOnly: true, skips });
  if (extra?.countAll === true && get.countOnly) return countAll();
  const limit = get.limit === 0 ? entriesMax : Math.min(get.limit, entriesMax);
  const needsSort = extra !== undefined && extra.sortBy !== "key" && !get.countOnly;
  const found = needsSort
    ? await readSorted(get, extra, keys, allowance)
    : await keys.range({ ...queryOf(get), limit, maxBytes: bytesMax, skips });
  if (extra?.countAll !== true || skips.left < 0) return found;
  // `countAll` ignores the revision filters, so a count that applied them cannot be reused.
  if (found.count !== null && !hasRevisionFilter(get)) return found;
  return { entries: found.entries, more: found.more, count: (await countAll()).count };
}

/** Scans the range page by page, keeping only the entries that can still be among the first `limit`. */
async function readSorted(
  get: TxnGet,
  { sortBy }: GetExtra,
  keys: Pick<HeldRevision, "range">,
  { bytesMax, skips }: Allowance,
): Promise<Found> {
  const keysOnly = get.keysOnly && sortBy !== "value";
  const limit = get.limit === 0 ? Infinity : get.limit;
  const candidates: KeyValue[] = [];
  let count = 0;
  let bytes = 0;
  let range: KeyRange | null = get.range;
  while (range !== null) {
    const page: Found = await keys.range({ range, keysOnly, ...PAGE });
    const matchingEntries = page.entries.filter((entry) => matches(get, entry));
    candidates.push(...matchingEntries);
    count += matchingEntries.length;
    bytes += entriesBytes(matchingEntries);
    skips.left -= page.entries.length;
    range = restOf(range, page);
    // Sort and truncate after the last page, and before that only at twice a limit, which keeps sorts rare.
    if (range === null || candidates.length > 2 * limit || bytes > 2 * bytesMax) {
      sortEntries(candidates, get, sortBy);
      candidates.length = Math.min(candidates.length, limit);
      bytes = entriesBytes(candidates);
      if (bytes > bytesMax) return { entries: [], more: true, count: null };
    }
    if (skips.left < 0) break;
  }
  const entries = get.keysOnly ? candidates.map((entry) => ({ ...entry, value: NO_VALUE })) : candidates;
  return { entries, more: count > entries.length, count };
}

/** Returns the part of the range after the page, or null if the page was the last. */
function restOf({ end }: KeyRange, page: Found): KeyRange | null {
  const last = page.entries.at(-1);
  if (!page.more || last === undefined) return null;
  return { start: singleKey(last.key).end ?? last.key, end };
}

function hasRevisionFilter(get: TxnGet): boolean {
  return get.minModRevision + get.maxModRevision + get.minCreateRevision + get.maxCreateRevision > 0;
}

function queryOf(get: TxnGet): RangeQuery {
  const { range, limit, order, keysOnly, countOnly, minModRevision, minCreateRevision } = get;
  const { maxModRevision, maxCreateRevision } = get;
  return {
    range,
    limit,
    order,
    keysOnly,
    countOnly,
    minModRevision,
    minCreateRevision,
    ...(maxModRevision === 0 ? {} : { maxModRevision }),
    ...(maxCreateRevision === 0 ? {} : { maxCreateRevision }),
  };
}
