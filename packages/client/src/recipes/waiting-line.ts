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
const PAGE_KEYS = { firstMax: 16, factor: 8, last: 16_384 };
/** The search for direct predecessors looks back this many lease ids, and this many revisions for each of them. */
const NEARBY = { leases: 2_048, revisions: 3 };
/** A client remembers up to `LINES_MAX` lines whose prefix holds at least `DATA_KEYS_MIN` other keys. */
const DATA_KEYS_MIN = 32;
const LINES_MAX = 1_000;
/** Maps such a line's prefix to a revision that none of its entries precedes, so that searches skip older data. */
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
   * Finds the entries that keep `own` waiting, or that would keep a newcomer waiting if `own` is null. It returns no
   * blockers only after it, or the `earlier` search, has read every older key.
   * @param earlier the previous search for `own`, whose blockers have left. It narrows the range to read.
   */
  async ahead(own: LineEntry | null, earlier: Ahead | null, options: RangeOptions): Promise<Ahead> {
    const { holders } = this;
    const ownKey = Buffer.from(own?.key ?? "");
    // After its last blocker, a candidate reads only its own entry, because many readers may wake up at once.
    const seeksOnlyOwn = earlier?.isLastBlocker === true;
    // The key `name/g` is above all entries, because a lease's id begins with a minus or a hex digit.
    const range = seeksOnlyOwn
      ? { start: ownKey, end: keyAfter(ownKey) }
      : { start: toBytes("key", this.prefix), end: earlier?.end ?? Buffer.from(`${this.prefix}g`) };
    // The values say how many holders each entry allows, which is irrelevant to an exclusive candidate.
    const keysOnly = holders === 1;
    const { found, hasReadAll, revision } = await this.#readDown(range, own, { ...options, keysOnly });
    const highestKey = found[0]?.key ?? ownKey;
    const end = keyAfter(highestKey);
    let older = othersAmong(found, ownKey);
    // An older entry with a higher key shows that the order of the keys is not that of the line.
    if (own !== null && Buffer.compare(highestKey, ownKey) > 0 && mustWaitBehind(older, holders))
      older = await this.#withPredecessors(older, own, end, { ...options, keysOnly, revision });
    older.sort((left, right) => right.createRevision - left.createRevision);
    const hasOwn = found.some((kv) => ownKey.equals(kv.key) && kv.createRevision === own?.token);
    if (older.length === 0 && !seeksOnlyOwn && (own === null || hasOwn))
      this.#rememberNoEntriesBefore(own?.token ?? revision);
    const isLastBlocker = !keysOnly && hasReadAll && hasLastBlocker(older, holders);
    return { blockers: blockersAmong(older, holders), isLastBlocker, end, hasOwn, revision };
  }

  /**
   * Reads `own` and the older entries in pages of one revision, from the highest key down. It leaves keys out only once
   * it has enough blockers. Lease ids grow with time, so those are usually the direct predecessors. If they are not,
   * the candidate merely wakes up too early, and searches again.
   */
  async #readDown(
    range: { start: Uint8Array; end: Uint8Array },
    own: LineEntry | null,
    options: RangeOptions,
  ) {
    const ownKey = Buffer.from(own?.key ?? "");
    const minModRevision = entriesSince.get(this.#client)?.get(this.prefix);
    const query = { ...options, minModRevision, maxCreateRevision: own?.token, order: "descending" } as const;
    const read = { found: [] as KeyValue<Uint8Array>[], keyCount: 0, hasReadAll: true, revision: 0 };
    let { end } = range;
    let limit = Math.min(2 * this.holders + 1, PAGE_KEYS.firstMax);
    for (;;) {
      const page = await this.#client.getRange(
        { ...range, end },
        { ...query, limit, revision: read.revision },
      );
      read.revision = page.revision;
      read.keyCount += page.entries.length;
      read.found = read.found.concat(page.entries.filter((kv) => this.isEntry(kv)));
      const last = page.entries.at(-1)?.key;
      if (!page.more || last === undefined || Buffer.compare(last, range.start) <= 0) break;
      end = last;
      if (mustWaitBehind(othersAmong(read.found, ownKey), this.holders)) {
        // Only the own entry remains to be found, so the search skips to it, or ends if it has passed it.
        read.hasReadAll = false;
        if (own === null || Buffer.compare(last, ownKey) < 0) break;
        if (Buffer.compare(last, ownKey) > 0) end = keyAfter(ownKey);
      } else limit = Math.min(limit * PAGE_KEYS.factor, PAGE_KEYS.last);
    }
    this.#sharesPrefixWithData ||= read.keyCount - read.found.length >= DATA_KEYS_MIN;
    return read;
  }

  /** Adds the entries that joined just before the candidate, whose keys a burst from many clients has shuffled. */
  async #withPredecessors(
    older: Contender[],
    { lease, token }: LineEntry,
    end: Uint8Array,
    options: RangeOptions,
  ) {
    const needed = leastHolders(older, this.holders);
    if (older.filter(({ createRevision }) => createRevision >= token - needed).length >= needed) return older;
    const start = Buffer.from(this.keyOf({ id: Math.max(0, lease.id - NEARBY.leases) }));
    const created = {
      minCreateRevision: Math.max(0, token - NEARBY.revisions * needed),
      maxCreateRevision: token - 1,
    };
    const { entries } = await this.#client.getRange({ start, end }, { ...options, ...created });
    const all = [...older, ...entries.filter((kv) => this.isEntry(kv)).map(toContender)];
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

function othersAmong(entries: readonly KeyValue<Uint8Array>[], ownKey: Buffer): Contender[] {
  return entries.filter(({ key }) => !ownKey.equals(key)).map(toContender);
}

/** Picks out the request options, because `commit` and `getRange` may reject the caller's other fields. */
export function requestOptionsOf({ signal, timeoutMs }: RequestOptions): RequestOptions {
  return { ...(signal === undefined ? {} : { signal }), ...(timeoutMs === undefined ? {} : { timeoutMs }) };
}

export function keyAfter(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Buffer.of(0)]);
}
