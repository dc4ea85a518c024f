import type { HeldRevision, KeyValue, RangeList, RangeQuery } from "@raftkv/store";
import { simulator, singleKey, tunable } from "@raftkv/base";
import type { KeyRange } from "@raftkv/protocol";
import type { Caller } from "../api/caller.js";

/** The approximate memory overhead of an entry object, excluding its key and value. */
const ENTRY_BYTES = 256;
/** This many lookups on disk take a few milliseconds (C5). */
const GETS_MAX = 256;
const PAGE_KEYS = tunable(4_096, [1, 3]);
export const PAGE_BYTES = 1024 * 1024;

export type ScanQuery = Omit<RangeQuery, "range" | "revision" | "maxBytes" | "isWanted">;
export type TakePage = (entries: RangeList["entries"], isLast: boolean, page: RangeQuery) => Promise<void>;

/** Reads ranges at one revision, page by page. Other clients' range reads can run between pages (C5). */
export class RangeScan {
  /** The store's revision when the scan began. It differs from `revision` for a historical read. */
  readonly latestRevision: number;
  readonly #caller: Caller;
  readonly #pinnedRevision: HeldRevision;

  private constructor(caller: Caller, pinnedRevision: HeldRevision, latestRevision: number) {
    this.#caller = caller;
    this.#pinnedRevision = pinnedRevision;
    this.latestRevision = latestRevision;
  }

  /** Starts a scan, which the caller must `release`. A null range is empty, and revision 0 means the latest. */
  static begin(
    caller: Caller,
    range: KeyRange | null,
    linearizable: boolean,
    revision: number,
  ): Promise<RangeScan> {
    return caller.read({
      linearizable,
      isLarge: false,
      needs: range ?? "login",
      run: ({ store }) =>
        new RangeScan(caller, store.hold(store.unlessSkipped(revision || store.revision)), store.revision),
      discard: (scan) => scan.release(),
    });
  }

  get revision(): number {
    return this.#pinnedRevision.revision;
  }

  release(): void {
    this.#pinnedRevision.release();
  }

  async count(range: KeyRange): Promise<number> {
    const known = this.#pinnedRevision.knownCount(range);
    simulator?.mark("a range's count comes from the page before", known !== null);
    return known ?? (await this.page({ range, countOnly: true })).count ?? 0;
  }

  keepCount(range: KeyRange, count: number): void {
    this.#pinnedRevision.keepCount(range, count);
  }

  /** Passes up to `query.limit` entries to `take`. Returns the rest of the range, or null if no more keys match. */
  async each(range: KeyRange, query: ScanQuery, take: TakePage): Promise<KeyRange | null> {
    let entriesLeft = query.limit ?? Infinity;
    for (let rest = range; ;) {
      const limit = Math.min(entriesLeft, PAGE_KEYS);
      const page = { ...query, range: rest, limit, maxBytes: PAGE_BYTES };
      const { entries, more } = await this.page(page);
      entriesLeft -= entries.length;
      await take(entries, !more || entriesLeft === 0, page);
      if (!more) return null;
      const lastKey = lastKeyOf(entries);
      rest =
        query.order === "descending"
          ? { start: rest.start, end: lastKey }
          : { start: singleKey(lastKey).end ?? lastKey, end: rest.end };
      if (entriesLeft === 0) return rest;
    }
  }

  /** Reads the leading keys of `keys`, as many as fit in one page. A scan of `range` must have found them all. */
  get(range: KeyRange, keys: readonly Uint8Array[], keysOnly: boolean): Promise<KeyValue[]> {
    let bytes = 0;
    const run = (): KeyValue[] => {
      const entries: KeyValue[] = [];
      for (const key of keys) {
        const entry = (keysOnly ? this.#pinnedRevision.peek(key) : this.#pinnedRevision.get(key)) as KeyValue;
        bytes += entryBytes(entry);
        if (entries.push(entry) === GETS_MAX || bytes >= PAGE_BYTES) break;
      }
      return entries;
    };
    return this.#caller.read({
      linearizable: false,
      isLarge: true,
      needs: range,
      run,
      bytesOf: () => PAGE_BYTES,
    });
  }

  page(query: RangeQuery): Promise<RangeList> {
    const caller = this.#caller;
    // The revision is fixed, so a page does not need to confirm leadership again.
    return caller.read({
      linearizable: false,
      isLarge: true,
      needs: query.range,
      run: (_data, context) => {
        const isWanted = (): boolean => {
          // The node's deadline does not apply to a page that has begun.
          context?.countScanStep();
          return !caller.isCanceled;
        };
        return this.#pinnedRevision.rangeList({ ...query, isWanted });
      },
      bytesOf: ({ entries }) => bytesOf(entries),
    });
  }
}

export function entryBytes({ key, value }: KeyValue): number {
  return key.length + value.length + ENTRY_BYTES;
}

/** Sums the sizes of keys and values. Each entry has 8 `numbers`, of which the first four are their offsets. */
function bytesOf({ length, numbers }: RangeList["entries"]): number {
  let bytes = 0;
  for (let at = 0; at < length * 8; at += 8)
    bytes += (numbers[at + 1] ?? 0) - (numbers[at] ?? 0) + (numbers[at + 3] ?? 0) - (numbers[at + 2] ?? 0);
  return bytes;
}

/** Copies the last key. Each entry has two `sources`, of which the first is the buffer with its key. */
function lastKeyOf({ length, numbers, sources }: RangeList["entries"]): Uint8Array {
  const at = length - 1;
  return Buffer.from((sources[2 * at] as Buffer).subarray(numbers[8 * at], numbers[8 * at + 1]));
}
