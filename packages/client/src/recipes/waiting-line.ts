import { LEASE_DIGITS, namesLease } from "@raftkv/protocol/internal";
import { toBytes } from "../base/bytes.js";
import { asBuffer } from "../base/key-value-forms.js";
import { blockersAmong, leastHolders, leavesNoPlace, toContender } from "./holders.js";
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
/** These bounds keep the search for an exact predecessor cheap for the node. */
const NEARBY = { leases: 2_048, revisions: 3 };
/** A client remembers up to `LINES_MAX` lines whose prefix holds at least `DATA_KEYS_MIN` other keys. */
const DATA_KEYS_MIN = 32;
const LINES_MAX = 1_000;
/** Maps such a line's prefix to a revision before which none of its present entries was written. */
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
  /** Some entries ahead that leave the candidate no place. It is empty if the candidate holds the lock. */
  readonly blockers: readonly Contender[];
  /** Whether the candidate is known to have a place once its only blocker has left. */
  readonly isLastBlocker: boolean;
  /** The own entry and all that are ahead of it have keys below this one. */
  readonly end: Uint8Array;
  readonly hasOwn: boolean;
  readonly revision: number;
}

/** Returns the conditions under which an entry is still in its line. A put without the lease ends it too. */
export function isInLine({ key, lease, token }: LineEntry) {
  return [compare(key).createRevision.equals(token), compare(key).lease.equals(lease.id)];
}

/**
 * The queue behind a lock or election. Each entry is a key under `name/` that names its own lease. Entries are ordered
 * by create revision, and the first one holds the lock or is the leader. Those behind it may share a lock (C32).
 */
export class WaitingLine {
  readonly prefix: string;
  /** The number of holders that this client's entry allows. */
  readonly holders: number;
  readonly #client: RecipeClient;
  /** Whether a search has had to download many keys that are no entries. */
  #liesAmongData = false;

  constructor(client: RecipeClient, what: "lock" | "election", name: string, holders = 1) {
    this.holders = holders;
    this.prefix = `${toText(`the ${what}'s name`, name)}/`;
    this.#client = client;
  }

  keyOf({ id }: Pick<Lease, "id">): string {
    return `${this.prefix}${id.toString(16).padStart(LEASE_DIGITS, "0")}`;
  }

  /** Returns whether a key under the prefix is an entry of this queue, and neither data nor of a queue `name/other`. */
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
   * Searches at one revision for entries that are older than `own`, or for any entry if that is null. Keys are named
   * after leases, so their order is nearly that of the line. The search therefore reads only the highest few older
   * keys and those just below the own key, until they leave no place. If it misses the predecessors, the candidate
   * merely wakes up too early.
   * @param earlier a search for the same entry, whose blockers make room now. It spares the node the entries behind.
   */
  async ahead(own: LineEntry | null, earlier: Ahead | null, options: RangeOptions): Promise<Ahead> {
    const { holders } = this;
    const ownKey = Buffer.from(own?.key ?? "");
    // All readers behind a writer wake together, so they do not read the line again if they know the rest of it.
    const seeksOnlyOwn = earlier?.isLastBlocker === true;
    const start = seeksOnlyOwn ? ownKey : toBytes("key", this.prefix);
    // The others' numbers do not matter to a candidate that wants to be alone.
    const keysOnly = holders === 1;
    const filter = {
      minModRevision: entriesSince.get(this.#client)?.get(this.prefix),
      maxCreateRevision: own?.token,
    };
    const found: KeyValue<Uint8Array>[] = [];
    // Every suffix begins with a minus or a hex digit, and all of these come before "g".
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
      const hasEnough = leavesNoPlace(older, holders);
      hasReadAll &&= !hasEnough;
      const sideOfOwn = own === null ? -1 : Buffer.compare(last, ownKey);
      if (hasEnough && sideOfOwn < 0) break;
      unreadEnd = hasEnough && sideOfOwn > 0 ? keyAfter(ownKey) : last;
      if (!hasEnough) limit = Math.min(limit * PAGE_KEYS.factor, PAGE_KEYS.last);
    }
    const [highest] = found;
    const isMixedUp = own !== null && highest !== undefined && Buffer.compare(highest.key, ownKey) > 0;
    if (isMixedUp && leavesNoPlace(older, holders))
      older = await this.#withNearest(older, own, keyAfter(highest.key), { ...options, keysOnly, revision });
    older.sort((left, right) => right.createRevision - left.createRevision);
    const hasOwn = found.some(
      ({ key, createRevision }) => ownKey.equals(key) && createRevision === own?.token,
    );
    const blockers = blockersAmong(older, holders);
    const others = older.filter((one) => one !== blockers[0]);
    const isLastBlocker = !keysOnly && hasReadAll && blockers.length === 1 && !leavesNoPlace(others, holders);
    this.#liesAmongData ||= dataKeys >= DATA_KEYS_MIN;
    if (older.length === 0 && !seeksOnlyOwn && (own === null || hasOwn))
      this.#rememberEmptyBefore(own?.token ?? revision);
    return { blockers, isLastBlocker, end: keyAfter(highest?.key ?? ownKey), hasOwn, revision };
  }

  /** Adds the entries that joined just before `own`. A burst from many clients scatters them among nearby keys. */
  async #withNearest(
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

  /** Lets later searches skip the data that has not changed since, if that is worth remembering. */
  #rememberEmptyBefore(revision: number): void {
    if (!this.#liesAmongData) return;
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
