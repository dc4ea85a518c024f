// Reads the entries of a lock's or an election's line in pages, for the search of waiting-line.ts. The keys under the
// line's prefix may also be the user's data, so the scanner remembers a revision before which there is only data.
import { tunable } from "@raftkv/base";
import { mustWaitBehind, toContender } from "./holders.js";
import type { RecipeClient } from "./recipe-client.js";
import type { RangeOptions } from "../kv/range-query.js";
import type { KeyValue } from "../model/key-value.js";

/** A scan begins with a small page, and reads larger ones until it has found enough. */
const PAGE_KEYS = { firstMax: tunable(16, [1, 2]), factor: 8, max: 16_384 };
/** A client remembers up to `LINES_MAX` lines whose prefix holds at least `DATA_KEYS_MIN` other keys. */
const DATA_KEYS_MIN = tunable(32, [0, 1]);
const LINES_MAX = 1_000;
/**
 * Maps such a line's prefix to a revision at which a search has seen no older entry. Later scans skip the keys that
 * were last modified before it. That hides no entry, because a key becomes an entry only by being written.
 */
const entriesSince = new WeakMap<RecipeClient, Map<string, number>>();

interface Line {
  readonly prefix: string;
  /** The number of holders that this client's entry allows. */
  readonly holders: number;
  isEntry(kv: KeyValue): boolean;
}

export interface Scan {
  /** The entries, from the highest key down. They include the candidate's own, if it still exists. Others may be left out. */
  found: KeyValue<Uint8Array>[];
  /** It is false if the scan has left keys out, because it had found enough blockers. */
  hasReadAll: boolean;
  revision: number;
}

export class LineScanner {
  readonly #client: RecipeClient;
  readonly #line: Line;
  /** Whether a scan has had to download many keys that are no entries. */
  #sharesPrefixWithData = false;

  constructor(client: RecipeClient, line: Line) {
    this.#client = client;
    this.#line = line;
  }

  /**
   * Reads the candidate's own entry and the older ones, from the highest key down. Lease ids grow with time, so the
   * direct predecessors usually come first. `own` is null for a newcomer, to which every entry is older.
   */
  async scanDown(
    range: { start: Uint8Array; end: Uint8Array },
    own: { readonly key: string; readonly token: number } | null,
    options: RangeOptions,
  ): Promise<Scan> {
    const { holders, prefix } = this.#line;
    const minModRevision = entriesSince.get(this.#client)?.get(prefix);
    const query = { ...options, minModRevision, maxCreateRevision: own?.token, order: "descending" } as const;
    // The revision 0 asks for the latest. All further pages are read at the revision of the first.
    const scan: Scan = { found: [], hasReadAll: true, revision: 0 };
    let keyCount = 0;
    /** Adds the page below `end` to `scan`. Returns its lowest key, or null if the range has no more keys. */
    const readPage = async (end: Uint8Array, limit: number): Promise<Uint8Array | null> => {
      const page = await this.#client.getRange(
        { ...range, end },
        { ...query, limit, revision: scan.revision },
      );
      scan.revision = page.revision;
      scan.found = scan.found.concat(page.entries.filter((kv) => this.#line.isEntry(kv)));
      keyCount += page.entries.length;
      const lowest = page.entries.at(-1)?.key;
      return page.more && lowest !== undefined && Buffer.compare(lowest, range.start) > 0 ? lowest : null;
    };

    // 1. Read pages until the blockers suffice. Within `firstMax`, the first has room for the own entry and for twice
    // `holders` others. In a shared lock, spare blockers save the candidate a search after each release.
    let limit = Math.min(2 * holders + 1, PAGE_KEYS.firstMax);
    let lowestKey = await readPage(range.end, limit);
    while (lowestKey !== null && !mustWaitBehind(othersAmong(scan.found, own), holders)) {
      limit = Math.min(limit * PAGE_KEYS.factor, PAGE_KEYS.max);
      lowestKey = await readPage(lowestKey, limit);
    }
    if (lowestKey !== null) scan.hasReadAll = false;

    // 2. The caller must learn whether the own entry still exists. If the pages have not passed its key, skip to it.
    if (lowestKey !== null && own !== null) {
      const ownKey = Buffer.from(own.key);
      const order = Buffer.compare(lowestKey, ownKey);
      if (order >= 0) await readPage(order > 0 ? keyAfter(ownKey) : lowestKey, limit);
    }
    this.#sharesPrefixWithData ||= keyCount - scan.found.length >= DATA_KEYS_MIN;
    return scan;
  }

  /** Lets later scans skip the data from before `revision`. The caller must have seen that no entry is older. */
  rememberNoEntriesBefore(revision: number): void {
    if (!this.#sharesPrefixWithData) return;
    // A full map is replaced by an empty one, which costs each line one slow scan.
    const known = entriesSince.get(this.#client);
    const lines = known === undefined || known.size >= LINES_MAX ? new Map<string, number>() : known;
    entriesSince.set(this.#client, lines.set(this.#line.prefix, revision));
  }
}

/** Returns the entries without the candidate's own. */
export function othersAmong(entries: readonly KeyValue<Uint8Array>[], own: { readonly key: string } | null) {
  if (own === null) return entries.map(toContender);
  const ownKey = Buffer.from(own.key);
  return entries.filter(({ key }) => !ownKey.equals(key)).map(toContender);
}

export function keyAfter(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Buffer.of(0)]);
}
