import type { ChangeList, HeldHistory, Store } from "@raftkv/store";
import type { EventSink, Watcher } from "./watcher.js";

/** A client that reads, but more slowly than the others write, delays a compaction by this long. */
const DELAY_MS_MAX = 60 * 60 * 1_000;
/** A revision with more changes than this is too costly to read again whenever a client can take more. */
const LARGE_CHANGES = 1_024;
/** A change takes about this much memory besides its key and value. */
const CHANGE_BYTES = 400;
const KEPT_BYTES_MAX = 256 * 1024 * 1024;

export type HistoryStore = Pick<Store, "compactionFloor" | "holdHistory">;

/** A kept revision costs nothing to list again, so a watcher may take just a part of it. */
export type Chunk = ChangeList & { readonly keptBytes?: number };

/**
 * The history of one store as the watches see it (F6). It holds two things for the watchers that are behind, for as long
 * as their clients keep reading:
 * - Their revisions stay readable. `floor` follows the store's compaction floor only as far as they have come.
 * - The changes of a large revision stay in memory, once for all its watchers.
 */
export class WatchHistory {
  readonly store: HistoryStore;
  readonly #held: HeldHistory;
  readonly #silenceMs: number;
  readonly #bytesMax: number;
  readonly #kept = new Map<number, Required<Chunk>>();
  /** The kept revisions that have been listed since another one last did not fit. */
  readonly #inUse = new Set<number>();
  /** Each client's unsent bytes, and since when they have been the same. */
  #unsent = new WeakMap<EventSink, { readonly bytes: number; readonly sinceMs: number }>();
  /** The oldest compaction that is being delayed. */
  #delayed = { floor: 0, sinceMs: 0 };

  /** One revision is kept whatever its size, since it was in memory anyway. More are kept within `bytesMax`. */
  constructor(store: HistoryStore, { bytesMax, silenceMs }: { bytesMax: number; silenceMs: number }) {
    this.store = store;
    this.#held = store.holdHistory();
    this.#silenceMs = silenceMs;
    this.#bytesMax = Math.min(bytesMax, KEPT_BYTES_MAX);
  }

  /** Whether `follow` has anything to give up. */
  get isHolding(): boolean {
    return this.#kept.size > 0 || this.#held.floor < this.store.compactionFloor;
  }

  readonly get: HeldHistory["get"] = (key, options) => this.#held.get(key, options);

  async changes(from: number, limit: Parameters<HeldHistory["changes"]>[1]): Promise<Chunk> {
    const kept = this.#kept.get(from);
    if (kept !== undefined && from >= this.#held.floor + (limit.fromFloor === true ? 0 : 1)) {
      this.#inUse.add(from);
      return kept;
    }
    const list = await this.#held.changes(from, limit);
    // A list of the usual size ends with the first revision that is large. Only a whole one can serve others.
    const last = list.changes.at(-1);
    if (last === undefined || last.sub < LARGE_CHANGES || list.skipped > 0) return list;
    const changes = list.changes.slice(-1 - last.sub);
    const keptBytes = changes.reduce((sum, one) => sum + one.key.length + one.value.length + CHANGE_BYTES, 0);
    if (!this.#hasCapacityFor(keptBytes)) {
      // A client that hardly reads must not fill the cache, or each later revision would be read again and again.
      for (const revision of this.#kept.keys()) if (!this.#inUse.has(revision)) this.#kept.delete(revision);
      this.#inUse.clear();
    }
    if (this.#hasCapacityFor(keptBytes)) {
      this.#kept.set(last.revision, { changes, skipped: 0, nextRevision: last.revision + 1, keptBytes });
      this.#inUse.add(last.revision);
    }
    return list;
  }

  #hasCapacityFor(bytes: number): boolean {
    const allBytes = [...this.#kept.values()].reduce((sum, { keptBytes }) => sum + keptBytes, bytes);
    return this.#kept.size === 0 || allBytes <= this.#bytesMax;
  }

  /** Gives up what is needed neither by those of `behind` whose clients read, nor by the changes after `published`. */
  follow(behind: readonly Watcher[], published: number, nowMs: number): void {
    const needed = new Set(behind.filter((one) => this.#isRead(one, nowMs)).map(({ revision }) => revision));
    for (const revision of this.#kept.keys()) {
      if (needed.has(revision)) continue;
      this.#kept.delete(revision);
      this.#inUse.delete(revision);
    }
    let floor = Math.min(this.store.compactionFloor, published);
    if (this.#delayed.floor <= this.#held.floor) this.#delayed = { floor, sinceMs: nowMs };
    // A watcher needs the revision before its own for the previous values.
    for (const revision of needed) floor = Math.min(floor, revision - 1);
    if (nowMs - this.#delayed.sinceMs >= DELAY_MS_MAX) floor = Math.max(floor, this.#delayed.floor);
    if (floor > this.#held.floor) this.#held.raise(floor);
    if (!this.isHolding) this.#unsent = new WeakMap();
  }

  close(): void {
    this.#held.release();
  }

  #isRead({ sink, state }: Watcher, nowMs: number): boolean {
    const known = this.#unsent.get(sink);
    if (state === "blocked" && known?.bytes === sink.unsentBytes)
      return nowMs - known.sinceMs < this.#silenceMs;
    this.#unsent.set(sink, { bytes: sink.unsentBytes, sinceMs: nowMs });
    return true;
  }
}
