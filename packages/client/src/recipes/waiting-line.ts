// The line of candidates behind a lock or an election. Each candidate has an *entry*: the key `name/<its lease's id>`,
// attached to that lease. Other keys under `name/` are the user's data. The line is ordered by create revision, and its
// oldest entry holds the lock or is the leader. The entries behind it may share a lock (see holders.ts, C32).
import { LEASE_DIGITS, namesLease } from "@raftkv/protocol/internal";
import { toBytes } from "../base/bytes.js";
import { asBuffer } from "../base/key-value-forms.js";
import { blockersAmong, leastHolders, mustWaitBehind, toContender } from "./holders.js";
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
   * Finds the entries that keep `own` waiting, or that would keep a newcomer waiting if `own` is null.
   * It reads pages of older keys at one revision, from the highest key down, and stops once it has enough blockers and
   * has passed `own`. Lease ids grow with time, so these are usually the direct predecessors. If they are not, the
   * candidate merely wakes up too early, and searches again.
   * @param earlier the previous search for `own`, whose blockers have left. It narrows the range to read.
   */
  async ahead(own: LineEntry | null, earlier: Ahead | null, options: RangeOptions): Promise<Ahead> {
    const { holders } = this;
    const ownKey = Buffer.from(own?.key ?? "");
    // After its last blocker, a candidate reads only its own entry, because many readers may wake up at once.
    const seeksOnlyOwn = earlier?.isLastBlocker === true;
    const start = seeksOnlyOwn ? ownKey : toBytes("key", this.prefix);
    // The values say how many holders each entry allows, which is irrelevant to an exclusive candidate.
    const keysOnly = holders === 1;
    const filter = {
      minModRevision: entriesSince.get(this.#client)?.get(this.prefix),
      maxCreateRevision: own?.token,
    };
    const found: KeyValue<Uint8Array>[] = [];
    // The key `name/g` is above all entries, because a lease's id begins with a minus or a hex digit.
    let unreadEnd = seeksOnlyOwn ? keyAfter(ownKey) : (earlier?.end ?? Buffer.from(`${this.prefix}g`));
    let limit = Math.min(2 * holders + 1, PAGE_KEYS.firstMax);
    let older: Contender[] = [];
    let hasReadAll = true;
    let revision = 0;
    let dataKeys = 0;
    for (;;) {
      const query = { ...options, ...filter, order: "descending", keysOnly, limit, revision } as const;
      const page = await this.#client.getRange({ start, end: unreadEnd }, query);
      revision = page.revision;
      for (const kv of page.entries) {
        if (this.isEntry(kv)) found.push(kv);
        else dataKeys += 1;
      }
      older = found.filter(({ key }) => !ownKey.equals(key)).map(toContender);
      const last = page.entries.at(-1)?.key;
      if (!page.more || last === undefined || Buffer.compare(last, start) <= 0) break;
      const hasEnough = mustWaitBehind(older, holders);
      hasReadAll &&= !hasEnough;
      // With enough blockers, only the own entry remains to be found, so the search skips to it or ends below it.
      const sideOfOwn = own === null ? -1 : Buffer.compare(last, ownKey);
      if (hasEnough && sideOfOwn < 0) break;
      unreadEnd = hasEnough && sideOfOwn > 0 ? keyAfter(ownKey) : last;
      if (!hasEnough) limit = Math.min(limit * PAGE_KEYS.factor, PAGE_KEYS.last);
    }
    const [highest] = found;
    // An older entry with a higher key shows that the order of the keys is not that of the line.
    const isOutOfOrder = own !== null && highest !== undefined && Buffer.compare(highest.key, ownKey) > 0;
    if (isOutOfOrder && mustWaitBehind(older, holders))
      older = await this.#withPredecessors(older, own, keyAfter(highest.key), {
        ...options,
        keysOnly,
        revision,
      });
    older.sort((left, right) => right.createRevision - left.createRevision);
    const hasOwn = found.some(
      ({ key, createRevision }) => ownKey.equals(key) && createRevision === own?.token,
    );
    const blockers = blockersAmong(older, holders);
    const others = older.filter((one) => one !== blockers[0]);
    const isLastBlocker =
      !keysOnly && hasReadAll && blockers.length === 1 && !mustWaitBehind(others, holders);
    this.#sharesPrefixWithData ||= dataKeys >= DATA_KEYS_MIN;
    if (older.length === 0 && !seeksOnlyOwn && (own === null || hasOwn))
      this.#rememberNoEntriesBefore(own?.token ?? revision);
    return { blockers, isLastBlocker, end: keyAfter(highest?.key ?? ownKey), hasOwn, revision };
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

/** Picks out the request options, because `commit` and `getRange` may reject the caller's other fields. */
export function requestOptionsOf({ signal, timeoutMs }: RequestOptions): RequestOptions {
  return { ...(signal === undefined ? {} : { signal }), ...(timeoutMs === undefined ? {} : { timeoutMs }) };
}

export function keyAfter(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Buffer.of(0)]);
}
