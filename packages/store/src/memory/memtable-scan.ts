import { ChangeRef } from "../record/change-ref.js";
import type { ChangeMemory } from "./change-memory.js";
import type { MemtableContents } from "./immutable-memtable-view.js";
import type { SlotCursor } from "./slot-cursor.js";
import { compareKeyRefs } from "./sort-by-key.js";
import type { SortedSlots } from "./sorted-slots.js";

export type Order = "ascending" | "descending";

export interface Keys {
  readonly start: Buffer;
  readonly end: Buffer | null;
}

/**
 * Scans memtables in key order. If several have a key, the first one in the list wins. Versions are looked up lazily,
 * so a short scan is cheap, and a key may come with a version written after the scan began. Keys that are added after
 * the scan began are not returned.
 */
export class MemtableScan {
  /** The scans that are not exhausted yet. */
  readonly #scans: SingleScan[];
  readonly #sign: 1 | -1;
  /** The scan whose key comes next, or null at the end. Among scans at the same key, it is the earliest in `#scans`. */
  #current: SingleScan | null = null;

  /** `lend` keeps the memtables' memory from ever being reused, so a scan stays valid and needs no closing. */
  constructor(memtables: readonly MemtableContents[], keys: Keys, order: Order) {
    for (const { changes } of memtables) changes.lend();
    this.#scans = memtables
      .map((memtable) => new SingleScan(memtable, keys, order))
      .filter((scan) => scan.next());
    this.#sign = order === "ascending" ? 1 : -1;
    this.#chooseCurrent();
  }

  /** Returns the location of the current version, or null at the end. The result is valid until `pass`. */
  head(): ChangeRef | null {
    return this.#current === null ? null : this.#current.ref;
  }

  /** Moves past the current key. */
  pass(): void {
    const current = this.#current;
    if (current === null) return;
    const scans = this.#scans;
    for (let i = scans.length - 1; i >= 0; i--) {
      const scan = scans[i] as SingleScan;
      // Advance every scan that is at the current key. `current` goes last, because its key is needed for comparing.
      if (scan !== current && compareKeyRefs(scan.ref, current.ref) !== 0) continue;
      if (!scan.next()) scans.splice(i, 1);
      if (scan === current) break;
    }
    this.#chooseCurrent();
  }

  #chooseCurrent(): void {
    const scans = this.#scans;
    let current = scans.length === 0 ? null : (scans[0] as SingleScan);
    for (let i = 1; current !== null && i < scans.length; i++) {
      const scan = scans[i] as SingleScan;
      if (this.#sign * compareKeyRefs(scan.ref, current.ref) < 0) current = scan;
    }
    this.#current = current;
  }
}

class SingleScan {
  readonly ref = new ChangeRef();
  readonly #changes: ChangeMemory;
  readonly #slots: SortedSlots;
  readonly #cursor: SlotCursor;

  constructor({ changes, slots }: MemtableContents, { end, start }: Keys, order: Order) {
    this.#changes = changes;
    this.#slots = slots;
    this.#cursor = order === "ascending" ? slots.ascending(start, end) : slots.descending(start, end);
  }

  next(): boolean {
    const slot = this.#cursor.next();
    if (slot < 0) return false;
    this.#changes.locate(this.#slots.address(slot), this.ref);
    return true;
  }
}
