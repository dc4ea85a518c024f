import { ChangeRef } from "../record/change-ref.js";
import type { ChangeMemory } from "./change-memory.js";
import { compareKeyRefs } from "./sort-by-key.js";
import type { SortedSlots } from "./sorted-slots.js";

const FIRST_KEY = Buffer.alloc(0);

export interface MemtableContents {
  readonly changes: ChangeMemory;
  readonly slots: SortedSlots;
}

/** A point-in-time view of a memtable's latest versions in key order. Later puts and flushes do not affect it. */
export class ImmutableMemtableView {
  readonly #changes: ChangeMemory;
  readonly #addresses: Iterator<number, void, void>;
  #address: number | undefined;
  /** The location of the current version, while `hasMore` is true. */
  readonly ref = new ChangeRef();

  constructor({ changes, slots }: MemtableContents) {
    changes.lend();
    this.#changes = changes;
    this.#addresses = slots.immutableCopy().in(FIRST_KEY, null);
    this.pass();
  }

  get hasMore(): boolean {
    return this.#address !== undefined;
  }

  /** Advances. */
  pass(): void {
    this.#address = this.#addresses.next().value ?? undefined;
    if (this.#address !== undefined) this.#changes.locate(this.#address, this.ref);
  }

  *changes(): Generator<ChangeRef, void, void> {
    for (; this.hasMore; this.pass()) yield this.ref;
  }
}

/** Merges two views in key order. If both have a key, the version in `newer` wins. */
export function* merged(
  newer: ImmutableMemtableView,
  older: ImmutableMemtableView,
): Generator<ChangeRef, void, void> {
  while (newer.hasMore && older.hasMore) {
    const order = compareKeyRefs(newer.ref, older.ref);
    yield order > 0 ? older.ref : newer.ref;
    if (order >= 0) older.pass();
    if (order <= 0) newer.pass();
  }
  yield* newer.changes();
  yield* older.changes();
}
