import { LEASE_DIGITS, namesLease } from "@raftkv/protocol/internal";
import { toBytes } from "../base/bytes.js";
import { asBuffer } from "../base/key-value-forms.js";
import type { RecipeClient } from "./recipe-client.js";
import type { KeyValue } from "../model/key-value.js";
import type { Lease } from "../model/lease.js";
import { compare } from "../model/operations.js";
import { toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import type { RangeOptions } from "../kv/range-query.js";

/** A search for entries begins with a small page, and reads larger ones while it finds only data. */
const PAGE_KEYS = { first: 3, factor: 8, last: 16_384 };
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
  /** The youngest of the entries that were found, or null if none is ahead at all. */
  readonly before: Uint8Array | null;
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
 * by create revision, and the first one holds the lock or is the leader.
 */
export class WaitingLine {
  readonly prefix: string;
  readonly #client: RecipeClient;
  /** Whether a search has had to download many keys that are no entries. */
  #liesAmongData = false;

  constructor(client: RecipeClient, what: "lock" | "election", name: string) {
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
   * keys and those just below the own key. If it misses the predecessor, the candidate merely wakes up too early.
   * @param end the `end` of an earlier search for the same entry, which spares the node the entries behind it.
   */
  async ahead(own: LineEntry | null, end: Uint8Array | null, options: RangeOptions): Promise<Ahead> {
    const start = toBytes("key", this.prefix);
    const ownKey = Buffer.from(own?.key ?? "");
    const filter = {
      minModRevision: entriesSince.get(this.#client)?.get(this.prefix),
      maxCreateRevision: own?.token,
    };
    const found: KeyValue<Uint8Array>[] = [];
    // Every suffix begins with a minus or a hex digit, and all of these come before "g".
    let unreadEnd = end ?? Buffer.from(`${this.prefix}g`);
    let limit = PAGE_KEYS.first;
    let revision = 0;
    let dataKeys = 0;
    for (;;) {
      const query = { ...options, ...filter, order: "descending", keysOnly: true, limit, revision } as const;
      const page = await this.#client.getRange({ start, end: unreadEnd }, query);
      revision = page.revision;
      for (const kv of page.entries) {
        if (this.isEntry(kv)) found.push(kv);
        else dataKeys += 1;
      }
      const last = page.entries.at(-1)?.key;
      if (!page.more || last === undefined || Buffer.compare(last, start) <= 0) break;
      const hasOlder = found.some(({ key }) => !ownKey.equals(key));
      const sideOfOwn = own === null ? -1 : Buffer.compare(last, ownKey);
      if (hasOlder && sideOfOwn < 0) break;
      unreadEnd = hasOlder && sideOfOwn > 0 ? keyAfter(ownKey) : last;
      if (!hasOlder) limit = Math.min(limit * PAGE_KEYS.factor, PAGE_KEYS.last);
    }
    const [highest] = found;
    const isMixedUp = own !== null && highest !== undefined && Buffer.compare(highest.key, ownKey) > 0;
    if (isMixedUp && !found.some(({ createRevision }) => createRevision === own.token - 1))
      found.push(...(await this.#justBefore(own, keyAfter(highest.key), { ...options, revision })));
    found.sort((left, right) => right.createRevision - left.createRevision);
    const hasOwn = found.some(
      ({ key, createRevision }) => ownKey.equals(key) && createRevision === own?.token,
    );
    const before = found.find(({ key }) => !ownKey.equals(key))?.key ?? null;
    this.#liesAmongData ||= dataKeys >= DATA_KEYS_MIN;
    if (before === null && (own === null || hasOwn)) this.#rememberEmptyBefore(own?.token ?? revision);
    return { before, end: keyAfter(highest?.key ?? ownKey), hasOwn, revision };
  }

  /** Finds the entries that joined just before `own`. A burst from many clients scatters them among nearby keys. */
  async #justBefore({ lease, token }: LineEntry, end: Uint8Array, options: RangeOptions) {
    const start = Buffer.from(this.keyOf({ id: Math.max(0, lease.id - NEARBY.leases) }));
    const created = {
      minCreateRevision: Math.max(0, token - NEARBY.revisions),
      maxCreateRevision: token - 1,
    };
    const { entries } = await this.#client.getRange(
      { start, end },
      { ...options, ...created, keysOnly: true },
    );
    return entries.filter((kv) => this.isEntry(kv));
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
