import { KeyList, MutableKeyRef } from "./key-list.js";
import { compareKeyRefs, sortByKey } from "./sort-by-key.js";
import { SlotCursor } from "./slot-cursor.js";
import { compareKeys, sharedBytes } from "../tables/key-order.js";

const SLOTS_MIN = 1_024;
/**
 * New keys are sorted once they reach this count or this total size, so that a sort takes only 1 to 2 ms (C5). Sorting
 * 100,000 keys at once would take 30 to 170 ms. Sorting often also makes V8 keep the sort code optimized.
 */
const RUN_SLOTS_MAX = 8 * 1024;
const RUN_KEY_BYTES_MAX = 1024 * 1024;
/** Runs are merged only up to this size. A larger merge would block for 15 to 30 ms and barely speed up scans. */
const MERGED_SLOTS_MAX = 32 * 1024;

/** Reusable key locations for comparisons. A located key is bytes[keyFrom, headerFrom). */
const A = new MutableKeyRef();
const B = new MutableKeyRef();

/**
 * Keeps a numbered slot for each key of a memtable. The slot holds the address of the key's latest change.
 *
 * The slots are ordered by key in several sorted arrays, called runs. New slots are sorted into a run when a reader
 * needs the order, or when many have accumulated. Runs of similar size are merged, to keep the number of runs small.
 * Each key is thus sorted once and merged a few times.
 */
export class SortedSlots {
  readonly #keys: KeyList;
  /** The address of each key's latest change, indexed by slot. */
  #addresses = new Float64Array(SLOTS_MIN);
  #size = 0;
  /** The first slot that is not sorted yet, and the total key size of the unsorted slots. */
  #unsortedFrom = 0;
  #unsortedKeyBytes = 0;
  /** Each run lists slots in the order of their keys. Larger runs come first. */
  #runs: Uint32Array[] = [];

  constructor(keys = new KeyList()) {
    this.#keys = keys;
  }

  /** Returns a copy that later additions and changes do not affect. */
  immutableCopy(): SortedSlots {
    this.#sortNewSlots();
    const copy = new SortedSlots(this.#keys);
    copy.#addresses = this.#addresses.slice(0, this.#size);
    copy.#size = this.#size;
    copy.#unsortedFrom = this.#size;
    copy.#runs = [...this.#runs];
    return copy;
  }

  /** Removes all slots, and keeps the memory. No result of `immutableCopy` may be in use. */
  clear(): void {
    this.#keys.clear();
    this.#size = 0;
    this.#unsortedFrom = 0;
    this.#unsortedKeyBytes = 0;
    this.#runs = [];
  }

  get size(): number {
    return this.#size;
  }

  address(slot: number): number {
    return this.#addresses[slot] ?? 0;
  }

  /** Adds a slot for the key in source[from, to), which must not have one yet. Returns the slot. */
  add(address: number, source: Buffer, from: number, to: number): number {
    if (this.#size === this.#addresses.length) {
      const larger = new Float64Array(2 * this.#size);
      larger.set(this.#addresses);
      this.#addresses = larger;
    }
    const slot = this.#size;
    this.#addresses[slot] = address;
    this.#size += 1;
    this.#keys.add(source, from, to);
    this.#unsortedKeyBytes += to - from;
    if (this.#size - this.#unsortedFrom >= RUN_SLOTS_MAX || this.#unsortedKeyBytes >= RUN_KEY_BYTES_MAX)
      this.#sortNewSlots();
    return slot;
  }

  move(slot: number, address: number): void {
    this.#addresses[slot] = address;
  }

  find(key: Buffer): number | null {
    this.#sortNewSlots();
    for (const run of this.#runs) {
      const slot = run[this.#lowerBound(run, key)];
      if (slot === undefined) continue;
      this.#keys.locate(slot, A);
      if (compareKeys(A.bytes, A.keyFrom, A.headerFrom, key, 0, key.length) === 0) return slot;
    }
    return null;
  }

  /** Yields the addresses of the keys in [start, end) in order. Keys added during the iteration are skipped. */
  *in(start: Buffer, end: Buffer | null): Generator<number, void, void> {
    const slots = this.ascending(start, end);
    for (let slot = slots.next(); slot >= 0; slot = slots.next()) yield this.address(slot);
  }

  /** Like `in`, but returns a cursor over slots. The cursor makes a flush a fifth faster than the generator would. */
  ascending(start: Buffer, end: Buffer | null): SlotCursor {
    return this.#cursor(start, end, 1);
  }

  descending(start: Buffer, end: Buffer | null): SlotCursor {
    return this.#cursor(start, end, -1);
  }

  #cursor(start: Buffer, end: Buffer | null, sign: 1 | -1): SlotCursor {
    this.#sortNewSlots();
    const parts = this.#runs.map((run) => {
      const to = end === null ? run.length : this.#lowerBound(run, end);
      return { run, from: Math.min(to, this.#lowerBound(run, start)), to };
    });
    const shared = end === null ? 0 : sharedBytes(start, 0, start.length, end, 0, end.length);
    return new SlotCursor(this.#keys, parts, sign, shared);
  }

  /** Sorts the new slots into a run. */
  #sortNewSlots(): void {
    if (this.#unsortedFrom === this.#size) return;
    const run = new Uint32Array(this.#size - this.#unsortedFrom);
    for (let i = 0; i < run.length; i++) run[i] = this.#unsortedFrom + i;
    if (!this.#isAscending(run))
      sortByKey(run, (slot, keyRef: MutableKeyRef) => this.#keys.locate(slot, keyRef), [A, B]);
    this.#unsortedFrom = this.#size;
    this.#unsortedKeyBytes = 0;
    this.#addRun(run);
  }

  /** Appends the run, after merging into it the last runs that are less than twice its size. */
  #addRun(run: Uint32Array): void {
    let newRun = run;
    for (;;) {
      const previousRun = this.#runs.at(-1);
      if (previousRun === undefined || previousRun.length >= 2 * newRun.length) break;
      if (previousRun.length + newRun.length > MERGED_SLOTS_MAX) break;
      this.#runs.pop();
      newRun = this.#merged(previousRun, newRun);
    }
    this.#runs.push(newRun);
  }

  /** Returns true if the run needs no sorting. That is common, for example when a range of keys is deleted. */
  #isAscending(run: Uint32Array): boolean {
    for (let i = 1; i < run.length; i++) if (this.#compare(run[i - 1] ?? 0, run[i] ?? 0) > 0) return false;
    return true;
  }

  #merged(a: Uint32Array, b: Uint32Array): Uint32Array {
    const mergedRun = new Uint32Array(a.length + b.length);
    if (this.#compare(a.at(-1) ?? 0, b[0] ?? 0) < 0) {
      mergedRun.set(a);
      mergedRun.set(b, a.length);
      return mergedRun;
    }
    let fromA = 0;
    let fromB = 0;
    let to = 0;
    this.#keys.locate(a[0] ?? 0, A);
    this.#keys.locate(b[0] ?? 0, B);
    while (fromA < a.length && fromB < b.length) {
      if (compareKeyRefs(A, B) < 0) {
        mergedRun[to++] = a[fromA++] ?? 0;
        if (fromA < a.length) this.#keys.locate(a[fromA] ?? 0, A);
      } else {
        mergedRun[to++] = b[fromB++] ?? 0;
        if (fromB < b.length) this.#keys.locate(b[fromB] ?? 0, B);
      }
    }
    mergedRun.set(a.subarray(fromA), to);
    mergedRun.set(b.subarray(fromB), to + a.length - fromA);
    return mergedRun;
  }

  #lowerBound(run: Uint32Array, key: Buffer): number {
    let low = 0;
    let high = run.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      this.#keys.locate(run[middle] ?? 0, A);
      if (compareKeys(A.bytes, A.keyFrom, A.headerFrom, key, 0, key.length) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #compare(slotA: number, slotB: number): number {
    this.#keys.locate(slotA, A);
    this.#keys.locate(slotB, B);
    return compareKeyRefs(A, B);
  }
}
