import { asBuffer, tunable } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import { ImmutableMemtableView, merged } from "./immutable-memtable-view.js";
import { CHANGE_OVERHEAD_BYTES, ChangeMemory } from "./change-memory.js";
import type { PlacedPut } from "./change-memory.js";
import { invariant } from "../bytes/errors.js";
import type { ChangeRef } from "../record/change-ref.js";
import type { NextVersion, Predecessor } from "../record/predecessor.js";
import { SortedSlots } from "./sorted-slots.js";
import { MemtableScan } from "./memtable-scan.js";
import type { Order } from "./memtable-scan.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { CheckpointMarks, Version } from "../record/version.js";

/** The approximate size of a slot (a key's entry in `SortedSlots`), without its key. */
const SLOT_BYTES = 32;
/** A flush is requested once scans have skipped this many deletions, which takes much longer than a small flush. */
const PASSED_DELETIONS_MAX = tunable(500_000, [20, 200]);

/** Holds the changes between two flushes, and a slot for each key that points to its latest change. */
export class Memtable {
  readonly changes: ChangeMemory;
  readonly slots: SortedSlots;
  bytes = 0;

  constructor(values: ValueSlabs, location: string) {
    this.changes = new ChangeMemory(values, location);
    this.slots = new SortedSlots();
  }

  /** Empties the memtable for reuse. Returns false if a reader may still be using it. */
  reuse(): boolean {
    if (!this.changes.reuse()) return false;
    this.slots.clear();
    this.bytes = 0;
    return true;
  }
}

/**
 * The memtables hold the latest versions that are not in the sorted tables yet. The same changes are also in LevelDB or
 * queued for it, so recovery does not depend on this memory (S3).
 *
 * Changes go into the active memtable. A flush makes that memtable immutable, writes it as a table, and drops it. A key
 * that is overwritten many times between flushes therefore gets only one record in the table.
 */
export class Memtables {
  readonly #values: ValueSlabs;
  readonly #location: string;
  #active: Memtable;
  #newestRevision: number;
  #flushedRevision: number;
  /** The active memtable holds the revisions above this one. */
  #rotatedAtRevision: number;
  /** The memtable being flushed, if any. It holds the revisions in (#flushedRevision, #rotatedAtRevision]. */
  #immutable: Memtable | null = null;
  /** A flushed memtable is kept for reuse. Otherwise its arrays would pile up in V8's old space until a full GC. */
  #spare: Memtable | null = null;
  #passedDeletions = 0;
  /** Is called when a flush would pay off, because scans can jump over deleted keys only in the tables (S21). */
  onWasteful: () => void = () => undefined;

  /** `revision` is the newest revision that the tables cover. */
  constructor(revision: number, values: ValueSlabs, location: string) {
    this.#values = values;
    this.#location = location;
    this.#active = new Memtable(values, location);
    this.#flushedRevision = revision;
    this.#rotatedAtRevision = revision;
    this.#newestRevision = revision;
  }

  /** Every latest version at or below this revision is in the tables. */
  get flushedRevision(): number {
    return this.#flushedRevision;
  }

  get newest(): number {
    return this.#newestRevision;
  }

  /** The size of both memtables. A superseded version counts until its memtable is flushed. */
  get bytes(): number {
    return this.#active.bytes + (this.#immutable?.bytes ?? 0);
  }

  get activeBytes(): number {
    return this.#active.bytes;
  }

  /** Returns a key's latest version, given its revision and slot. Returns null if it was flushed. */
  at(modRevision: number, slot: number): Version | null {
    if (modRevision <= this.#flushedRevision) return null;
    const memtable = modRevision > this.#rotatedAtRevision ? this.#active : this.#immutable;
    const version = memtable?.changes.version(memtable.slots.address(slot));
    invariant(version?.modRevision === modRevision, "a version in a memtable is in its key's slot (S3)");
    return version;
  }

  find(key: Buffer): Version | null {
    for (const memtable of [this.#active, this.#immutable]) {
      const slot = memtable?.slots.find(key) ?? null;
      if (memtable !== null && slot !== null) return memtable.changes.version(memtable.slots.address(slot));
    }
    return null;
  }

  /** Returns true if a latest version with this revision is in the active memtable, so its slot can be reused. */
  keepsSlot(modRevision: number): boolean {
    return modRevision > this.#rotatedAtRevision;
  }

  slotOf(key: Buffer): number | null {
    return this.#active.slots.find(key);
  }

  /** Adds `next` as its key's latest version, in `slot` or in a new slot if that is null. Returns the slot. */
  add(
    put: PlacedPut,
    before: Predecessor,
    next: NextVersion,
    marks: CheckpointMarks,
    slot: number | null,
  ): number {
    const memtable = this.#active;
    const address = memtable.changes.append(put, before, next, marks);
    const { bytes, recordKeyFrom, keyFrom, headerFrom, to } = memtable.changes.last;
    memtable.bytes += to - recordKeyFrom + CHANGE_OVERHEAD_BYTES;
    this.#newestRevision = next.modRevision;
    if (slot !== null) {
      memtable.slots.move(slot, address);
      return slot;
    }
    memtable.bytes += SLOT_BYTES + headerFrom - keyFrom;
    return memtable.slots.add(address, bytes, keyFrom, headerFrom);
  }

  /** The location of the last change that was added, and the number of its slab. */
  get appended(): Pick<ChangeMemory, "last" | "lastSlab"> {
    return this.#active.changes;
  }

  /** Counts the deleted keys that a scan has had to skip in the memtables. */
  passedDeletions(count: number): void {
    if (this.#immutable !== null) return;
    this.#passedDeletions += count;
    if (this.#passedDeletions > PASSED_DELETIONS_MAX) this.onWasteful();
  }

  /** Makes the active memtable immutable, so that it can be flushed, and starts an empty one. */
  rotate(): void {
    this.#passedDeletions = 0;
    invariant(this.#immutable === null, "one memtable is flushed at a time");
    this.#immutable = this.#active;
    this.#active = this.#spare ?? new Memtable(this.#values, this.#location);
    this.#spare = null;
    this.#rotatedAtRevision = this.#newestRevision;
  }

  get immutable(): Memtable {
    invariant(this.#immutable !== null, "a memtable is made immutable before it is flushed");
    return this.#immutable;
  }

  get immutableRevision(): number {
    return this.#rotatedAtRevision;
  }

  /** Drops the immutable memtable, once the tables have its records. */
  dropImmutable(): void {
    this.#flushedRevision = this.#rotatedAtRevision;
    const flushedMemtable = this.#immutable;
    this.#immutable = null;
    flushedMemtable?.changes.drop();
    if (flushedMemtable?.reuse() === true) this.#spare = flushedMemtable;
  }

  /** The changes in memory, oldest first. */
  get changes(): ChangeMemory[] {
    return this.#immutable === null
      ? [this.#active.changes]
      : [this.#immutable.changes, this.#active.changes];
  }

  /** Returns the version that a key got at `revision`, or null if that version is not in memory. */
  change(key: Buffer, revision: number): Version | null {
    const memtable = revision > this.#rotatedAtRevision ? this.#active : this.#immutable;
    return memtable?.changes.find(key, revision) ?? null;
  }

  /** Starts a scan of the current memtables. The scan remains valid after they are flushed. */
  scan(range: KeyRange, order: Order): MemtableScan {
    const memtables = this.#immutable === null ? [this.#active] : [this.#active, this.#immutable];
    const end = range.end === null ? null : asBuffer(range.end);
    return new MemtableScan(memtables, { start: asBuffer(range.start), end }, order);
  }

  /** Iterates over a point-in-time view of the latest changes in key order. */
  immutableView(): Iterator<ChangeRef, void, void> {
    const active = new ImmutableMemtableView(this.#active);
    return this.#immutable === null
      ? active.changes()
      : merged(active, new ImmutableMemtableView(this.#immutable));
  }
}
