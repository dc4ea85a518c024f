import type { HeldRevision, RangeList, RangeQuery } from "@raftkv/store";
import { singleKey } from "@raftkv/protocol";
import type { KeyRange } from "@raftkv/protocol";
import type { Caller } from "../api/caller.js";

const PAGE_KEYS = 4_096;
export const PAGE_BYTES = 1024 * 1024;

export type ScanQuery = Omit<RangeQuery, "range" | "revision" | "maxBytes" | "isWanted">;

/** Reads ranges at one revision, page by page. Other clients' range reads can run between pages (C5). */
export class RangeScan {
  /** The store's revision when the scan began. It differs from `revision` for a historical read. */
  readonly latestRevision: number;
  readonly #caller: Caller;
  readonly #held: HeldRevision;

  private constructor(caller: Caller, held: HeldRevision, latestRevision: number) {
    this.#caller = caller;
    this.#held = held;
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
      run: ({ store }) => new RangeScan(caller, store.hold(revision || store.revision), store.revision),
      discard: (scan) => scan.release(),
    });
  }

  get revision(): number {
    return this.#held.revision;
  }

  release(): void {
    this.#held.release();
  }

  async count(range: KeyRange): Promise<number> {
    return (await this.#page({ range, countOnly: true })).count ?? 0;
  }

  /** Passes up to `query.limit` entries to `take`. Returns the rest of the range, or null if no more keys match. */
  async each(
    range: KeyRange,
    query: ScanQuery,
    take: (entries: RangeList["entries"], isLast: boolean) => Promise<void>,
  ): Promise<KeyRange | null> {
    let left = query.limit ?? Infinity;
    for (let rest = range; ;) {
      const limit = Math.min(left, PAGE_KEYS);
      const { entries, more } = await this.#page({ ...query, range: rest, limit, maxBytes: PAGE_BYTES });
      left -= entries.length;
      await take(entries, !more || left === 0);
      if (!more) return null;
      const last = lastKeyOf(entries);
      rest =
        query.order === "descending"
          ? { start: rest.start, end: last }
          : { start: singleKey(last).end ?? last, end: rest.end };
      if (left === 0) return rest;
    }
  }

  #page(query: RangeQuery): Promise<RangeList> {
    const caller = this.#caller;
    // The revision is fixed, so a page does not need to confirm leadership again.
    return caller.read({
      linearizable: false,
      isLarge: true,
      needs: query.range,
      run: () => this.#held.rangeList({ ...query, isWanted: () => !caller.isCanceled }),
      bytesOf: ({ entries }) => bytesOf(entries),
    });
  }
}

export function bytesOf({ length, numbers }: RangeList["entries"]): number {
  let bytes = 0;
  for (let at = 0; at < length * 8; at += 8)
    bytes += (numbers[at + 1] ?? 0) - (numbers[at] ?? 0) + (numbers[at + 3] ?? 0) - (numbers[at + 2] ?? 0);
  return bytes;
}

function lastKeyOf({ length, numbers, sources }: RangeList["entries"]): Uint8Array {
  const at = length - 1;
  return Buffer.from((sources[2 * at] as Buffer).subarray(numbers[8 * at], numbers[8 * at + 1]));
}
