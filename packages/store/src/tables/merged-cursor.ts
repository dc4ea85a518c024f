import type { EntryCursor, Span } from "./cursor.js";
import { compareKeys } from "./key-order.js";

/**
 * Merges several cursors. Each key appears once, with its newest entry, which may be a removal (a tombstone). A cursor
 * with a lower `rank` has newer entries. A cursor that is neither at an entry nor at its end must be loaded.
 */
export class MergedCursor {
  /** The number of entries skipped because a newer entry has the same key. */
  shadowed = 0;
  readonly #sign: 1 | -1;
  /** The cursors, sorted by current key. The first cursor usually stays first, so an array is faster than a heap. */
  readonly #heads: EntryCursor[] = [];
  /** The cursors that must be loaded before the next key is known. */
  #unloaded: EntryCursor[];

  constructor(cursors: readonly EntryCursor[], reverse: boolean) {
    this.#sign = reverse ? -1 : 1;
    this.#unloaded = [...cursors];
  }

  /** True if `current` is valid. Otherwise the caller must await `load`. At the end, `current` is null. */
  get isLoaded(): boolean {
    return this.#unloaded.length === 0;
  }

  get current(): EntryCursor | null {
    return this.#heads[0] ?? null;
  }

  async load(): Promise<void> {
    while (this.#unloaded.length > 0) {
      const loading = this.#unloaded;
      this.#unloaded = [];
      await Promise.all(loading.map((cursor) => cursor.load()));
      for (const cursor of loading) this.#insert(cursor);
    }
  }

  advance(): void {
    const heads = this.#heads;
    let cursor = heads[0];
    if (cursor === undefined) return;
    cursor.advance();
    // The cursor moves to its new position in `heads`, as in an insertion sort. `heads[at - 1]` is the vacant place.
    let at = 1;
    for (; cursor.isAtEntry && at < heads.length; at += 1) {
      const other = heads[at] as EntryCursor;
      const order = this.#compare(cursor, other);
      if (order < 0) break;
      if (order > 0) {
        heads[at - 1] = other;
        continue;
      }
      // Both are at the same key. The newer one takes the place, and the older one skips its entry and moves on.
      const isNewer = cursor.rank < other.rank;
      heads[at - 1] = isNewer ? cursor : other;
      if (isNewer) cursor = other;
      cursor.advance();
      this.shadowed += 1;
    }
    if (cursor.isAtEntry) {
      heads[at - 1] = cursor;
      return;
    }
    heads.splice(at - 1, 1);
    if (!cursor.hasEnded) this.#unloaded.push(cursor);
  }

  /** Skips ahead to the start of `rest`, which is the part of the cursors' span that is still wanted. */
  protected seek(rest: Span): void {
    const cursors = [...this.#heads.splice(0), ...this.#unloaded.splice(0)];
    if (rest.from.compare(rest.to) >= 0) return;
    for (const cursor of cursors) {
      cursor.seek(rest);
      this.#insert(cursor);
    }
  }

  /** Inserts a cursor into `#heads` in key order. If two cursors are at the same key, the older entry is skipped. */
  #insert(inserted: EntryCursor): void {
    const heads = this.#heads;
    let cursor = inserted;
    let at = 0;
    for (; cursor.isAtEntry && at < heads.length; at += 1) {
      const other = heads[at] as EntryCursor;
      const order = this.#compare(cursor, other);
      if (order < 0) break;
      if (order > 0) continue;
      if (cursor.rank < other.rank) {
        heads[at] = cursor;
        cursor = other;
      }
      cursor.advance();
    }
    if (cursor.isAtEntry) {
      heads.splice(at, 0, cursor);
      return;
    }
    if (!cursor.hasEnded) this.#unloaded.push(cursor);
  }

  #compare(a: EntryCursor, b: EntryCursor): number {
    const order = compareKeys(
      a.bytes,
      a.offsets.keyFrom,
      a.offsets.keyTo,
      b.bytes,
      b.offsets.keyFrom,
      b.offsets.keyTo,
    );
    return this.#sign * order;
  }
}
