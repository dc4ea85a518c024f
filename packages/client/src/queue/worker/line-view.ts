import { tunable } from "@raftkv/base";
import { get } from "../../model/operations.js";
import type { RequestOptions } from "../../options/options.js";
import type { WatchEvent } from "../../watch/event-batch.js";
import type { Claim, Claims } from "../claims.js";
import { found } from "../context.js";
import type { QueueContext } from "../context.js";
import { dueMsOf, entryOf, nameOf } from "../layout.js";
import type { Entry } from "../layout.js";
import { isNameInLine } from "../lines.js";
import type { Line } from "../lines.js";
import type { Choice } from "./choice.js";

const PAGE_ENTRIES = tunable(512, [1, 3]);
const WINDOW_ENTRIES_MAX = tunable(4_096, [2, 6]);

interface Page {
  readonly cursor: string | null;
  readonly entries: readonly Entry[];
}

/**
 * A worker's cache of the first unclaimed ("free") jobs of one priority (a "line"). An entry is a job's key under
 * `due`, and entries sort by due time.
 *
 * The entries before the cursor have been read once, and the worker's watch keeps them up to date, including new ones.
 * Each read continues at the cursor, so it need not skip the deleted keys of finished jobs again. A page may be newer
 * than the watch. The watch's older events then briefly set entries back, until it has caught up.
 */
export class LineView {
  readonly #context: Pick<QueueContext, "client" | "layout">;
  readonly #claims: Claims;
  readonly #line: Line;
  /** The free entries before the cursor, in order. */
  #free: Entry[] = [];
  /** The first entry that has not been read, or null if all have been. */
  #cursor: string | null;
  /** The names of entries before the cursor whose key under `delay` has expired. They have to be read again. */
  readonly #expiredDelays = new Set<string>();
  /** Null unless a read is running. These events are applied again after the read, which may predate them. */
  #eventsDuringRead: WatchEvent<string>[] | null = null;

  constructor(context: Pick<QueueContext, "client" | "layout">, claims: Claims, line: Line) {
    this.#context = context;
    this.#claims = claims;
    this.#line = line;
    this.#cursor = line.start;
  }

  /** The time at which the next job may be due, or Infinity if no job is left. */
  get nextDueMs(): number {
    const next = this.#free[0]?.name ?? this.#cursor;
    return next === null ? Infinity : dueMsOf(next);
  }

  /** Returns whether a delay has ended, or fewer than `wanted` jobs are in view although more may be due. */
  needsRead(wanted: number, nowMs: number): boolean {
    if (this.#eventsDuringRead !== null) return false;
    if (this.#expiredDelays.size > 0) return true;
    return this.#free.length < wanted && this.hasUnreadDue(nowMs);
  }

  hasUnreadDue(nowMs: number): boolean {
    return this.#cursor !== null && dueMsOf(this.#cursor) <= nowMs;
  }

  at(position: number): Entry {
    return this.#free[position] as Entry;
  }

  countDue(nowMs: number): number {
    return this.#search(({ name }) => dueMsOf(name) <= nowMs);
  }

  /**
   * Takes up to `count` jobs out of the view, chosen at random among the first `among`, and returns them in order. A job
   * that `admits` refuses stays, and a later one of the first `due` takes its place.
   */
  take({ among, count, due }: Choice, admits: (entry: Entry) => boolean): Entry[] {
    const taken: Entry[] = [];
    const skipped: Entry[] = [];
    for (let at = 0; at < due && taken.length < count; at += 1) {
      const entry = this.#free[at] as Entry;
      const wanted = count - taken.length;
      // Selection sampling: the chance is the number of jobs still wanted, divided by the number of candidates left.
      const isDrawn = among - at <= wanted || Math.random() * (among - at) < wanted;
      if (isDrawn && admits(entry)) taken.push(entry);
      else skipped.push(entry);
    }
    this.#free.splice(0, taken.length + skipped.length, ...skipped);
    return taken;
  }

  /** Takes the entries of a new claim out of the view. A claim lists each by its "version": its name and revision. */
  claimed({ versions }: Claim): void {
    if (this.#free.length === 0) return;
    for (const version of versions) {
      const at = this.#positionOf(nameOf(version));
      if (this.#free[at]?.version === version) this.#free.splice(at, 1);
    }
  }

  /** Applies the events of whole revisions. */
  apply(events: readonly WatchEvent<string>[]): void {
    const { delay, due } = this.#context.layout;
    for (const event of events) {
      this.#eventsDuringRead?.push(event);
      const { key, kv } = event;
      if (!key.startsWith(due)) continue;
      const name = key.slice(due.length);
      if (this.#isBeforeCursor(name)) this.#set(name, kv === null ? null : entryOf(name, kv));
    }
    // The delays come second, because an entry and the key that holds it back are written at the same revision.
    for (const { key, kind } of events) {
      if (!key.startsWith(delay)) continue;
      const name = key.slice(delay.length);
      if (!this.#isBeforeCursor(name)) continue;
      if (kind === "put") this.#set(name, null);
      else this.#expiredDelays.add(name);
    }
    if (this.#eventsDuringRead === null && this.#free.length > WINDOW_ENTRIES_MAX) this.#shrink();
  }

  /** Drops the later entries, and moves the cursor back so that they are read again. */
  #shrink(): void {
    const dropped = this.#free.splice(WINDOW_ENTRIES_MAX / 2);
    this.#cursor = (dropped[0] as Entry).name;
  }

  /** Reads the entries whose delay has ended, or else the next page. */
  async read(options: RequestOptions): Promise<void> {
    const eventsDuringRead: WatchEvent<string>[] = [];
    this.#eventsDuringRead = eventsDuringRead;
    const expiredDelays = [...this.#expiredDelays].slice(0, PAGE_ENTRIES);
    const reading =
      expiredDelays.length > 0 ? this.#readAgain(expiredDelays, options) : this.#readPage(options);
    const { cursor, entries } = await reading.catch((error: unknown) => {
      this.#eventsDuringRead = null;
      throw error;
    });
    this.#eventsDuringRead = null;
    this.#cursor = cursor;
    for (const name of expiredDelays) this.#expiredDelays.delete(name);
    for (const entry of entries) if (this.#isBeforeCursor(entry.name)) this.#set(entry.name, entry);
    this.apply(eventsDuringRead);
  }

  async #readPage(options: RequestOptions): Promise<Page> {
    const { client, layout } = this.#context;
    const range = { start: layout.due + (this.#cursor ?? ""), end: layout.due + this.#line.end };
    const page = await client.getRange(range, { ...options, limit: PAGE_ENTRIES });
    const all = page.entries.map((kv) => entryOf(kv.key.slice(layout.due.length), kv));
    const first = all[0]?.name;
    const last = all.at(-1)?.name;
    if (first === undefined) return { cursor: null, entries: [] };
    // This read may see a later revision than the page, because the watch reports whatever happened in between.
    const delays = { start: layout.delay + first, end: `${layout.delay}${last}\0` };
    const delayed = new Set((await client.getRange(delays, options)).entries.map(({ key }) => key));
    const entries = delayed.size === 0 ? all : all.filter(({ name }) => !delayed.has(layout.delay + name));
    return { cursor: page.more ? `${last}\0` : null, entries };
  }

  async #readAgain(names: readonly string[], options: RequestOptions): Promise<Page> {
    const { client, layout } = this.#context;
    const read = async (name: string): Promise<Entry[]> => {
      const both = client.txn().then(get(layout.due + name), get(layout.delay + name));
      const [kv = null, delay] = (await both.commit(options)).results.map(found);
      return kv === null || delay !== null ? [] : [entryOf(name, kv)];
    };
    return { cursor: this.#cursor, entries: (await Promise.all(names.map(read))).flat() };
  }

  #isBeforeCursor(name: string): boolean {
    return name >= this.#line.start && name < (this.#cursor ?? this.#line.end);
  }

  #set(name: string, entry: Entry | null): void {
    const at = this.#positionOf(name);
    const isPresent = this.#free[at]?.name === name;
    const isFree = entry !== null && isNameInLine(name) && this.#claims.holderOf(entry.version) === null;
    if (isFree && isPresent) this.#free[at] = entry;
    else if (isFree) this.#free.splice(at, 0, entry);
    else if (isPresent) this.#free.splice(at, 1);
  }

  #positionOf(name: string): number {
    // Most changes concern an end of the view: pages and new jobs come last, and claimed jobs came first.
    if (name <= (this.#free[0]?.name ?? name)) return 0;
    if (name > (this.#free.at(-1) as Entry).name) return this.#free.length;
    return this.#search((other) => other.name < name);
  }

  /** Returns the number of leading entries for which `isBefore` holds. */
  #search(isBefore: (entry: Entry) => boolean): number {
    let low = 0;
    let high = this.#free.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBefore(this.#free[middle] as Entry)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
