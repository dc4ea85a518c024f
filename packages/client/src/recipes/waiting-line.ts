// The line of candidates behind a lock or an election. Each candidate has an *entry*: the key `name/<its lease's id>`,
// attached to that lease. Other keys under `name/` are the user's data. The line is ordered by create revision, and its
// oldest entry holds the lock or is the leader. The entries behind it may share a lock (see holders.ts, C32).
import { LEASE_DIGITS, namesLease } from "@raftkv/protocol/internal";
import { toBytes } from "../base/bytes.js";
import { asBuffer } from "../base/key-value-forms.js";
import { blockersAmong, hasLastBlocker, holdersIn, leastHolders, mustWaitBehind } from "./holders.js";
import type { Contender } from "./holders.js";
import type { RecipeClient } from "./recipe-client.js";
import type { KeyValue } from "../model/key-value.js";
import type { Lease } from "../model/lease.js";
import { compare } from "../model/operations.js";
import { toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import type { RangeOptions } from "../kv/range-query.js";

/** A search for entries begins with a small page, and reads larger ones until it has found enough. */
const PAGE_KEYS = { firstMax: 16, factor: 8, max: 16_384 };
/** The search for direct predecessors looks back this many lease ids, and this many revisions for each of them. */
const NEARBY = { leases: 2_048, revisions: 3 };
/** A client remembers up to `LINES_MAX` lines whose prefix holds at least `DATA_KEYS_MIN` other keys. */
const DATA_KEYS_MIN = 32;
const LINES_MAX = 1_000;
/**
 * Maps such a line's prefix to a revision at which a search has seen no older entry. Later searches skip the keys that
 * were last modified before it. That hides no entry, because a key becomes an entry only by being written.
 */
const entriesSince = new WeakMap<RecipeClient, Map<string, number>>();

export interface LineEntry {
  /** The entry's key, which is attached to the lease. */
  readonly key: string;
  /** The key's create revision. It is larger for every later entry, so it serves as the fencing token. */
  readonly token: number;
  readonly lease: Lease;
}

/** The result of a search for the entries that are ahead of a candidate's own. */
export interface Ahead {
  /** Older entries that suffice to keep the candidate waiting. It is empty if the candidate holds the lock. */
  readonly blockers: readonly Contender[];
  /** Whether there is one blocker, and the candidate is known to hold the lock as soon as that one has left. */
  readonly isLastBlocker: boolean;
  /** A key above the candidate's entry and all older ones, at which the next search can begin. */
  readonly end: Uint8Array;
  /** Whether the candidate's own entry still exists. */
  readonly hasOwn: boolean;
  readonly revision: number;
}

/** The entries that one pass over a range of keys has read. */
interface Scan {
  /** The entries, from the highest key down. They include the candidate's own, if it still exists. */
  found: KeyValue<Uint8Array>[];
  /** It is false if the pass has left keys out, because it had found enough blockers. */
  hasReadAll: boolean;
  revision: number;
}

/** Returns the conditions under which an entry is still in its line: it was not deleted, and still has its lease. */
export function isInLine({ key, lease, token }: LineEntry) {
  return [compare(key).createRevision.equals(token), compare(key).lease.equals(lease.id)];
}

export class WaitingLine {
  readonly prefix: string;
  /** The number of holders that this client's entry allows. */
  readonly holders: number;
  readonly #client: RecipeClient;
  /** Whether a search has had to download many keys that are no entries. */
  #sharesPrefixWithData = false;

  constructor(client: RecipeClient, what: "lock" | "election", name: string, holders = 1) {
    this.holders = holders;
    this.prefix = `${toText(`the ${what}'s name`, name)}/`;
    this.#client = client;
  }

  keyOf({ id }: Pick<Lease, "id">): string {
    return `${this.prefix}${id.toString(16).padStart(LEASE_DIGITS, "0")}`;
  }

  /** Returns whether a key under the prefix is an entry of this line, and neither data nor of a line `name/other`. */
  isEntry({ key, lease }: KeyValue): boolean {
    const text = typeof key === "string" ? key : asBuffer(key).toString();
    return namesLease(text.slice(this.prefix.length), lease);
  }

  /** Reads the whole line, in its order. */
  async entries(
    options: RangeOptions,
  ): Promise<{ readonly entries: readonly KeyValue<string>[]; readonly revision: number }> {
    const { entries: all, revision } = await this.#client.getRange({ prefix: this.prefix }, options);
    const entries = all.filter((entry) => this.isEntry(entry));
    entries.sort((left, right) => left.createRevision - right.createRevision);
    return { entries, revision };
  }

  /**
   * Finds the entries that keep `own` waiting, or that would keep a newcomer waiting if `own` is null.
   *
   * Mutual exclusion rests on one rule: the result has no blockers only if this search, or the `earlier` one, has read
   * every older entry. Unless `isLastBlocker` is set, it matters only for speed which blockers are named. A candidate
   * that waits for others than its direct predecessors wakes up too early, and searches again.
   * @param earlier the previous search for `own`, whose blockers have left. It narrows the range to read.
   */
  async ahead(own: LineEntry | null, earlier: Ahead | null, options: RangeOptions): Promise<Ahead> {
    const { holders } = this;
    const isShared = holders > 1;
    // The values say how many holders each entry allows, which is irrelevant to an exclusive candidate.
    const query = { ...options, keysOnly: !isShared };
    if (own !== null && earlier?.isLastBlocker === true) return this.#readOnlyOwn(own, query);

    // 1. Read the older entries. The key `name/g` is above all, because a lease's id begins with a minus or a hex digit.
    const start = toBytes("key", this.prefix);
    const range = { start, end: earlier?.end ?? Buffer.from(`${this.prefix}g`) };
    const { found, hasReadAll, revision } = await this.#scanDown(range, own, query);
    const highestKey = found[0]?.key ?? Buffer.from(own?.key ?? "");
    const end = keyAfter(highestKey);
    let older = othersAmong(found, own);

    // 2. For speed, look for better blockers if the order of the keys is not that of the line.
    const isShuffled = own !== null && Buffer.compare(highestKey, Buffer.from(own.key)) > 0;
    if (isShuffled && mustWaitBehind(older, holders))
      older = await this.#withPredecessors(older, own, end, { ...query, revision });

    // 3. For speed, remember a line that has no entry before this candidate.
    const hasOwn = own !== null && includesEntry(found, own);
    if (older.length === 0 && (own === null || hasOwn)) this.#rememberNoEntriesBefore(own?.token ?? revision);

    // 4. Choose the blockers, youngest first.
    older.sort((left, right) => right.createRevision - left.createRevision);
    const isLastBlocker = isShared && hasReadAll && hasLastBlocker(older, holders);
    return { blockers: blockersAmong(older, holders), isLastBlocker, end, hasOwn, revision };
  }

  /** Reads only the candidate's own entry, because its last blocker has left. Many readers may wake up at once. */
  async #readOnlyOwn(own: LineEntry, options: RangeOptions): Promise<Ahead> {
    const start = Buffer.from(own.key);
    const range = { start, end: keyAfter(start) };
    const { found, revision } = await this.#scanDown(range, own, options);
    return {
      blockers: [],
      isLastBlocker: false,
      end: range.end,
      hasOwn: includesEntry(found, own),
      revision,
    };
  }

  /**
   * Reads `own` and the older entries in pages, from the highest key down. Lease ids grow with time, so the direct
   * predecessors usually come first. Once there are enough blockers, it reads on only to find `own`.
   */
  async #scanDown(
    range: { start: Uint8Array; end: Uint8Array },
    own: LineEntry | null,
    options: RangeOptions,
  ): Promise<Scan> {
    const minModRevision = entriesSince.get(this.#client)?.get(this.prefix);
    const query = { ...options, minModRevision, maxCreateRevision: own?.token, order: "descending" } as const;
    // The revision 0 asks for the latest. All further pages are read at the revision of the first.
    const scan: Scan = { found: [], hasReadAll: true, revision: 0 };
    let keyCount = 0;
    let { end } = range;
    // Within `firstMax`, the first page has room for the own entry and for up to twice `holders` blockers.
    let limit = Math.min(2 * this.holders + 1, PAGE_KEYS.firstMax);
    for (;;) {
      const page = await this.#client.getRange(
        { ...range, end },
        { ...query, limit, revision: scan.revision },
      );
      scan.revision = page.revision;
      scan.found = scan.found.concat(page.entries.filter((kv) => this.isEntry(kv)));
      keyCount += page.entries.length;
      const lowestKey = page.entries.at(-1)?.key;
      const isLastPage = !page.more || lowestKey === undefined || Buffer.compare(lowestKey, range.start) <= 0;
      if (isLastPage) break;

      const hasEnoughBlockers = mustWaitBehind(othersAmong(scan.found, own), this.holders);
      if (hasEnoughBlockers) {
        scan.hasReadAll = false;
        const endForOwn = endToFind(own, lowestKey);
        if (endForOwn === null) break;
        end = endForOwn;
      } else {
        end = lowestKey;
        limit = Math.min(limit * PAGE_KEYS.factor, PAGE_KEYS.max);
      }
    }
    this.#sharesPrefixWithData ||= keyCount - scan.found.length >= DATA_KEYS_MIN;
    return scan;
  }

  /** Adds the entries that joined just before the candidate, whose keys a burst from many clients has shuffled. */
  async #withPredecessors(
    older: Contender[],
    { lease, token }: LineEntry,
    end: Uint8Array,
    options: RangeOptions,
  ): Promise<Contender[]> {
    const needed = leastHolders(older, this.holders);
    // Entries from the revisions just before the candidate's own can only be its direct predecessors.
    const predecessors = older.filter(({ createRevision }) => createRevision >= token - needed);
    if (predecessors.length >= needed) return older;
    const start = Buffer.from(this.keyOf({ id: Math.max(0, lease.id - NEARBY.leases) }));
    const created = {
      minCreateRevision: Math.max(0, token - NEARBY.revisions * needed),
      maxCreateRevision: token - 1,
    };
    const { entries } = await this.#client.getRange({ start, end }, { ...options, ...created });
    const all = [...older, ...entries.filter((kv) => this.isEntry(kv)).map(toContender)];
    // An entry may have been read twice.
    return [...new Map(all.map((one) => [asBuffer(one.key).toString(), one])).values()];
  }

  /** Notes in `entriesSince` that no entry is older than `revision`, if the prefix holds much data. */
  #rememberNoEntriesBefore(revision: number): void {
    if (!this.#sharesPrefixWithData) return;
    const known = entriesSince.get(this.#client);
    const lines = known === undefined || known.size >= LINES_MAX ? new Map<string, number>() : known;
    entriesSince.set(this.#client, lines.set(this.prefix, revision));
  }
}

function toContender({ createRevision, key, value }: KeyValue<Uint8Array>): Contender {
  return { key, createRevision, holders: holdersIn(value) };
}

function othersAmong(entries: readonly KeyValue<Uint8Array>[], own: LineEntry | null): Contender[] {
  if (own === null) return entries.map(toContender);
  const ownKey = Buffer.from(own.key);
  return entries.filter(({ key }) => !ownKey.equals(key)).map(toContender);
}

/** Returns whether `own` is among the entries. Its key with another create revision is another entry. */
function includesEntry(entries: readonly KeyValue<Uint8Array>[], own: LineEntry): boolean {
  const ownKey = Buffer.from(own.key);
  return entries.some(({ createRevision, key }) => ownKey.equals(key) && createRevision === own.token);
}

/**
 * Returns the end of the next page for a scan that has read down to `lowestKey`, and looks only for `own`. That page
 * skips to the key of `own`. It returns null if there is no such entry, or if the scan has passed it.
 */
function endToFind(own: LineEntry | null, lowestKey: Uint8Array): Uint8Array | null {
  if (own === null) return null;
  const ownKey = Buffer.from(own.key);
  const order = Buffer.compare(lowestKey, ownKey);
  if (order < 0) return null;
  return order > 0 ? keyAfter(ownKey) : lowestKey;
}

/** Picks out the request options, because `commit` and `getRange` may reject the caller's other fields. */
export function requestOptionsOf({ signal, timeoutMs }: RequestOptions): RequestOptions {
  return { ...(signal === undefined ? {} : { signal }), ...(timeoutMs === undefined ? {} : { timeoutMs }) };
}

export function keyAfter(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Buffer.of(0)]);
}
