import type { RequestOptions } from "../options/options.js";
import type { WatchEvent } from "../watch/event-batch.js";
import type { QueueContext } from "./context.js";
import { dueMsOf, endOf, idOf } from "./layout.js";

const PAGE_ENTRIES = 512;
const WINDOW_ENTRIES_MAX = 4_096;

/** A job that nothing held at `revision`. */
export interface Candidate {
  readonly entry: string;
  readonly id: string;
  readonly revision: number;
  /** The revision at which the entry was last written, or null if the job has returned and this is not known. */
  readonly modRevision: number | null;
}

interface Change {
  readonly entry: string;
  readonly isFree: boolean;
  readonly revision: number;
  readonly modRevision: number | null;
}

/**
 * A worker's view of the first jobs that nobody holds. The entries before the cursor have been read once, and the watch
 * keeps them up to date, so a job that appears behind the cursor is not missed. Each read goes on from the cursor, and
 * therefore never passes the deleted keys of finished jobs a second time.
 */
export class Backlog {
  readonly #context: QueueContext;
  /** The free entries before the cursor, in order. */
  #free: Candidate[] = [];
  /** The first entry that has not been read, or null if all have been. */
  #cursor: string | null = "";
  /** The watch may lag behind this page, whose entries its older events must not change. */
  #lastPage = { from: "", revision: 0 };
  /** The changes beyond the cursor that arrive while a page is being read. It is null at other times. */
  #early: Change[] | null = null;

  constructor(context: QueueContext) {
    this.#context = context;
  }

  /** The time at which the next job may be due, or null if no job is left. */
  get nextDueMs(): number | null {
    const next = this.#free[0]?.entry ?? this.#cursor;
    return next === null ? null : dueMsOf(next);
  }

  /** Returns whether fewer than `wanted` jobs are in view although more may be due. */
  needsPage(wanted: number, nowMs: number): boolean {
    if (this.#cursor === null || this.#early !== null) return false;
    return this.#free.length < wanted && dueMsOf(this.#cursor) <= nowMs;
  }

  countDue(nowMs: number): number {
    return this.#search(({ entry }) => dueMsOf(entry) <= nowMs);
  }

  /** Takes `count` jobs out of the view, chosen at random among the first `among`, and returns them in order. */
  take(count: number, among: number): Candidate[] {
    if (count >= among) return this.#free.splice(0, among);
    const [taken, left]: [Candidate[], Candidate[]] = [[], []];
    for (const [at, candidate] of this.#free.slice(0, among).entries())
      (Math.random() * (among - at) < count - taken.length ? taken : left).push(candidate);
    this.#free.splice(0, among, ...left);
    return taken;
  }

  /** Applies the events of one revision. */
  apply(events: readonly WatchEvent<string>[]): void {
    const { claim, delay, due } = this.#context.layout;
    const changes = new Map<string, Change>();
    for (const { key, kind, revision } of events) {
      const prefix = key.startsWith(due) ? due : key.startsWith(claim) ? claim : delay;
      if (!key.startsWith(prefix)) continue;
      const entry = key.slice(prefix.length);
      // A job is freed by the put of its entry or the deletion of what held it, unless the same revision also holds it.
      const isFree = (prefix === due) === (kind === "put") && changes.get(entry)?.isFree !== false;
      changes.set(entry, { entry, isFree, revision, modRevision: prefix === due ? revision : null });
    }
    for (const change of changes.values()) this.#change(change);
    if (this.#early === null && this.#free.length > WINDOW_ENTRIES_MAX)
      this.#cursor = (this.#free.splice(WINDOW_ENTRIES_MAX / 2)[0] as Candidate).entry;
  }

  /** Reads the next entries. The watch must have started. */
  async readPage(options: RequestOptions): Promise<void> {
    const { client, layout } = this.#context;
    const from = this.#cursor ?? "";
    const early: Change[] = [];
    this.#early = early;
    try {
      const range = { start: layout.due + from, end: endOf(layout.due) };
      const page = await client.getRange(range, { ...options, keysOnly: true, limit: PAGE_ENTRIES });
      const entries = page.entries.map(({ key }) => key.slice(layout.due.length));
      const held = await this.#readHeld(entries, options);
      const { revision } = page;
      for (const [at, entry] of entries.entries()) {
        const [id, modRevision] = [idOf(entry), page.entries[at]?.modRevision ?? null];
        if (id !== null && !held.has(entry)) this.#free.push({ entry, id, revision, modRevision });
      }
      this.#cursor = page.more ? `${entries.at(-1) ?? from}\0` : null;
      this.#lastPage = { from, revision };
    } finally {
      this.#early = null;
    }
    for (const change of early) this.#change(change);
  }

  /** These reads may see a later revision than the page, because the watch reports whatever happened in between. */
  async #readHeld(entries: readonly string[], options: RequestOptions): Promise<Set<string>> {
    const { client, layout } = this.#context;
    const held = new Set<string>();
    const read = async (prefix: string): Promise<void> => {
      const range = { start: prefix + entries[0], end: `${prefix}${entries.at(-1)}\0` };
      for (const { key } of (await client.getRange(range, { ...options, keysOnly: true })).entries)
        held.add(key.slice(prefix.length));
    };
    if (entries.length > 0) await Promise.all([layout.claim, layout.delay].map(read));
    return held;
  }

  #change(change: Change): void {
    const { entry, isFree, modRevision, revision } = change;
    if (this.#cursor !== null && entry >= this.#cursor) {
      this.#early?.push(change);
      return;
    }
    if (revision <= this.#lastPage.revision && entry >= this.#lastPage.from) return;
    const at = this.#search((other) => other.entry < entry);
    const present = this.#free[at]?.entry === entry ? 1 : 0;
    const id = isFree ? idOf(entry) : null;
    if (id !== null) this.#free.splice(at, present, { entry, id, revision, modRevision });
    else if (present === 1) this.#free.splice(at, 1);
  }

  /** Returns the number of leading candidates for which `isBefore` holds. */
  #search(isBefore: (candidate: Candidate) => boolean): number {
    let [low, high] = [0, this.#free.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBefore(this.#free[middle] as Candidate)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
