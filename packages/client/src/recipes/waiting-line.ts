// The line of candidates behind a lock or an election. Each candidate has an *entry*: the key `name/<its lease's id>`,
// attached to that lease. Other keys under `name/` are the user's data. The line is ordered by create revision, and its
// oldest entry holds the lock or is the leader.
//
// There are two orders. A search reads by key, which is by lease id, but the line is ordered by create revision. The two
// usually agree, since lease ids grow with time. Correctness never depends on that, and only speed does.
//
// A lock may be shared (holders.ts, C32). Each entry's `holders` is the most holders that it tolerates, itself included.
// A candidate waits while `older.length >= min(its own holders, the holders of each older entry)`. So a writer (1) waits
// for any older entry, and a reader (Infinity) only for an older writer. Its *blockers* are the older entries that it
// watches: a few that alone would keep it waiting.
import { LEASE_DIGITS, namesLease } from "@raftkv/protocol";
import { toBytes } from "../base/bytes.js";
import { asBuffer } from "../base/key-value-forms.js";
import { blockersAmong, hasLastBlocker, leastHolders, mustWaitBehind, toContender } from "./holders.js";
import type { Contender } from "./holders.js";
import { LineScanner, keyAfter, othersAmong } from "./line-scanner.js";
import type { RecipeClient } from "./recipe-client.js";
import type { KeyValue } from "../model/key-value.js";
import type { Lease } from "../model/lease.js";
import { compare } from "../model/operations.js";
import { toText } from "../options/options.js";
import type { RangeOptions } from "../kv/range-query.js";

/** The search for direct predecessors looks back over this many lease ids, and over some revisions for each predecessor. */
const NEARBY = { leases: 2_048, revisionsPerEntry: 3 };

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
  /**
   * Whether there is one blocker, and the candidate is known to hold the lock as soon as that one has left. It is set only
   * for a shared lock, where it spares the many readers behind one writer from each reading all the others.
   */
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
  /** The most holders that this client's entry tolerates. */
  readonly holders: number;
  readonly #client: RecipeClient;
  readonly #scanner: LineScanner;

  constructor(client: RecipeClient, what: "lock" | "election", name: string, holders = 1) {
    this.holders = holders;
    this.prefix = `${toText(`the ${what}'s name`, name)}/`;
    this.#client = client;
    this.#scanner = new LineScanner(client, this);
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
   * Mutual exclusion rests on one rule: the result has no blockers only if no older entry was overlooked. A scan that
   * finds too few blockers reads its whole range, and three shortcuts narrow that range:
   * - `earlier.end`: a scan goes down by key and returns only `own` and older entries, so even one that stops early
   *   has seen the highest of them. No older entry can appear later.
   * - `earlier.isLastBlocker`: it has read all older entries, and only that blocker kept the candidate waiting.
   * - Step 3: a search has seen no entry before some revision, so later scans skip the keys that were last written
   *   before it. A key becomes an entry only by being written, so no entry is among those.
   * @param earlier the previous search for `own`, whose blockers have left.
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
    const { found, hasReadAll, revision } = await this.#scanner.scanDown(range, own, query);
    // A newcomer that finds no entry gets a meaningless `end`. It is not used, because a newcomer has no `earlier`.
    const highestKey = found[0]?.key ?? Buffer.from(own?.key ?? "");
    const end = keyAfter(highestKey);
    let older = othersAmong(found, own);

    // 2. Prefer the direct predecessors as blockers, because a candidate that waits for others wakes up too early.
    // If leases 5 to 9 have joined in the order 9, 8, 7, 6, 5, the scan for 5 stops at 7, although 6 is the better one.
    const hasOlderEntryWithHigherKey = own !== null && Buffer.compare(highestKey, Buffer.from(own.key)) > 0;
    if (hasOlderEntryWithHigherKey && mustWaitBehind(older, holders))
      older = await this.#withPredecessors(older, own, end, { ...query, revision });

    // 3. Remember a line that has no entry before this candidate.
    const hasOwn = own !== null && includesEntry(found, own);
    if (older.length === 0 && (own === null || hasOwn))
      this.#scanner.rememberNoEntriesBefore(own?.token ?? revision);

    // 4. Choose the blockers, youngest first.
    older.sort((left, right) => right.createRevision - left.createRevision);
    const isLastBlocker = isShared && hasReadAll && hasLastBlocker(older, holders);
    return { blockers: blockersAmong(older, holders), isLastBlocker, end, hasOwn, revision };
  }

  /** Reads only the candidate's own entry, because its last blocker has left. Many readers may wake up at once. */
  async #readOnlyOwn(own: LineEntry, options: RangeOptions): Promise<Ahead> {
    const start = Buffer.from(own.key);
    const range = { start, end: keyAfter(start) };
    const { found, revision } = await this.#scanner.scanDown(range, own, options);
    return {
      blockers: [],
      isLastBlocker: false,
      end: range.end,
      hasOwn: includesEntry(found, own),
      revision,
    };
  }

  /** Adds the entries that joined just before the candidate. It may miss some, which only costs an early wake-up. */
  async #withPredecessors(
    older: Contender[],
    { lease, token }: LineEntry,
    end: Uint8Array,
    options: RangeOptions,
  ): Promise<Contender[]> {
    // It takes as many older entries to block the candidate as the line tolerates holders.
    const needed = leastHolders(older, this.holders);
    // Each entry takes a revision of its own. So if the last `needed` revisions before the candidate's have all made
    // entries that are known, nothing closer exists. Otherwise a wider window is read, since other writes come between.
    const predecessors = older.filter(({ createRevision }) => createRevision >= token - needed);
    if (predecessors.length >= needed) return older;
    const start = Buffer.from(this.keyOf({ id: Math.max(0, lease.id - NEARBY.leases) }));
    const created = {
      minCreateRevision: Math.max(0, token - NEARBY.revisionsPerEntry * needed),
      maxCreateRevision: token - 1,
    };
    const { entries } = await this.#client.getRange({ start, end }, { ...options, ...created });
    const all = [...older, ...entries.filter((kv) => this.isEntry(kv)).map(toContender)];
    // An entry may have been read twice.
    return [...new Map(all.map((one) => [asBuffer(one.key).toString(), one])).values()];
  }
}

/** Returns whether `own` is among the entries. Its key with another create revision is another entry. */
function includesEntry(entries: readonly KeyValue<Uint8Array>[], own: LineEntry): boolean {
  const ownKey = Buffer.from(own.key);
  return entries.some(({ createRevision, key }) => ownKey.equals(key) && createRevision === own.token);
}
