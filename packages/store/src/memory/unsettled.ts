import { asBuffer } from "../bytes/bytes.js";
import { CapturedLayer, merged } from "./captured-layer.js";
import { CHANGE_OVERHEAD_BYTES, ChangeMemory } from "./change-memory.js";
import type { PlacedPut } from "./change-memory.js";
import { invariant } from "../bytes/errors.js";
import type { KeyRange } from "../bytes/key-range.js";
import type { Order } from "./latest-scan.js";
import type { NextVersion, Predecessor } from "../record/predecessor.js";
import { SortedSlots } from "./sorted-slots.js";
import { UnsettledScan } from "./unsettled-scan.js";
import type { ValueSlabs } from "./value-slabs.js";
import type { CheckpointMarks, Version } from "../record/version.js";

/** A key's slot without the key, roughly. */
const SLOT_BYTES = 32;

/** Changes of one time, and a slot for each of their keys. */
export class UnsettledLayer {
  readonly changes: ChangeMemory;
  readonly slots: SortedSlots;
  bytes = 0;

  constructor(values: ValueSlabs, location: string) {
    this.changes = new ChangeMemory(values, location);
    this.slots = new SortedSlots();
  }

  /** Makes it empty, if nobody has it any more. */
  reuse(): boolean {
    if (!this.changes.reuse()) return false;
    this.slots.clear();
    this.bytes = 0;
    return true;
  }
}

/**
 * The latest versions whose `L` records the tables have not got: of a key that is in here its record is older, or is not there. Its
 * changes are in LevelDB or on their way, so that after a crash the log and they bring everything back (S3).
 *
 * There are two layers. Changes go into the upper one. To settle, it is frozen; once the records of what is frozen
 * are written, that layer goes as a whole. So a key that is put again and again gets one record, and records are written in order.
 */
export class Unsettled {
  readonly #values: ValueSlabs;
  readonly #location: string;
  #upper: UnsettledLayer;
  #newest: number;
  #settledRevision: number;
  /** The newest revision that is not in the upper layer. */
  #upperFrom: number;
  #frozen: UnsettledLayer | null = null;
  /** One that was settled, for the next time: its lists would live just long enough for V8 to keep them until it collects the whole heap. */
  #spare: UnsettledLayer | null = null;

  /** `revision` is that of the last change which is settled. */
  constructor(revision: number, values: ValueSlabs, location: string) {
    this.#values = values;
    this.#location = location;
    this.#upper = new UnsettledLayer(values, location);
    this.#settledRevision = revision;
    this.#upperFrom = revision;
    this.#newest = revision;
  }

  /** The tables have the record of each key whose latest version is of this revision or an older one. */
  get settledRevision(): number {
    return this.#settledRevision;
  }

  /** The revision of the last change. */
  get newest(): number {
    return this.#newest;
  }

  /** What is held in memory, in bytes. A version that another one took the place of counts until that is settled. */
  get bytes(): number {
    return this.#upper.bytes + (this.#frozen?.bytes ?? 0);
  }

  /** Of what is not being settled yet. */
  get upperBytes(): number {
    return this.#upper.bytes;
  }

  /** A key's latest version, which is of `modRevision` and in that slot; null when it is settled. */
  at(modRevision: number, slot: number): Version | null {
    if (modRevision <= this.#settledRevision) return null;
    const layer = modRevision > this.#upperFrom ? this.#upper : this.#frozen;
    const version = layer?.changes.version(layer.slots.address(slot));
    invariant(version?.modRevision === modRevision, "an unsettled version is in its key's slot (S3)");
    return version;
  }

  /** A key's latest version, looked up in the order of keys; null when it is settled. */
  find(key: Buffer): Version | null {
    for (const layer of [this.#upper, this.#frozen]) {
      const slot = layer?.slots.find(key) ?? null;
      if (layer !== null && slot !== null) return layer.changes.version(layer.slots.address(slot));
    }
    return null;
  }

  /** Whether the latest version of a key, which is of `modRevision`, has a slot that the next one takes over. */
  keepsSlot(modRevision: number): boolean {
    return modRevision > this.#upperFrom;
  }

  /** The slot of a key whose latest version is in the upper layer, looked up in the order of keys; null when it has none. */
  slotOf(key: Buffer): number | null {
    return this.#upper.slots.find(key);
  }

  /** Makes what `next` says the latest version of a key, in `slot`, or in a new one where that is null. Returns its slot; `appended` tells where it lies. */
  add(
    put: PlacedPut,
    before: Predecessor,
    next: NextVersion,
    marks: CheckpointMarks,
    slot: number | null,
  ): number {
    const layer = this.#upper;
    const address = layer.changes.append(put, before, next, marks);
    const { bytes, recordKeyFrom, keyFrom, headerFrom, to } = layer.changes.last;
    layer.bytes += to - recordKeyFrom + CHANGE_OVERHEAD_BYTES;
    this.#newest = next.modRevision;
    if (slot !== null) {
      layer.slots.move(slot, address);
      return slot;
    }
    layer.bytes += SLOT_BYTES + headerFrom - keyFrom;
    return layer.slots.add(address, bytes, keyFrom, headerFrom);
  }

  /** Tells where the change that was added last lies, and the number of its slab. */
  get appended(): Pick<ChangeMemory, "last" | "lastSlab"> {
    return this.#upper.changes;
  }

  /** What is in here now is to be settled; what changes later goes above it. */
  freeze(): void {
    invariant(this.#frozen === null, "what was frozen is settled before more is");
    this.#frozen = this.#upper;
    this.#upper = this.#spare ?? new UnsettledLayer(this.#values, this.#location);
    this.#spare = null;
    this.#upperFrom = this.#newest;
  }

  /** What is to be settled. It stays as it is until `settled`. */
  get frozen(): UnsettledLayer {
    invariant(this.#frozen !== null, "what is settled was frozen before");
    return this.#frozen;
  }

  /** Of the last change that was frozen. */
  get frozenRevision(): number {
    return this.#upperFrom;
  }

  /** The tables have the records of everything that was frozen. */
  settled(): void {
    this.#settledRevision = this.#upperFrom;
    const settled = this.#frozen;
    this.#frozen = null;
    settled?.changes.drop();
    if (settled?.reuse() === true) this.#spare = settled;
  }

  /** The versions that the changes from `revision` on made, in their order, as far as they are in here. Nothing may be changed meanwhile. */
  *since(revision: number): Generator<Version, void, void> {
    if (this.#frozen !== null) yield* this.#frozen.changes.since(revision);
    yield* this.#upper.changes.since(revision);
  }

  /** The version of a key that was made at `revision`; null when it is not in here. */
  change(key: Buffer, revision: number): Version | null {
    const layer = revision > this.#upperFrom ? this.#upper : this.#frozen;
    return layer?.changes.find(key, revision) ?? null;
  }

  /** Goes through what is in here now, see there: as it goes, and whatever is settled meanwhile. */
  scan(range: KeyRange, order: Order): UnsettledScan {
    const layers = this.#frozen === null ? [this.#upper] : [this.#upper, this.#frozen];
    const end = range.end === null ? null : asBuffer(range.end);
    return new UnsettledScan(layers, { start: asBuffer(range.start), end }, order);
  }

  /** The latest versions as they are now, in byte order of their keys, to be taken one by one whatever is changed meanwhile. */
  captured(): Iterator<Version, void, void> {
    const upper = new CapturedLayer(this.#upper);
    return this.#frozen === null ? upper.versions() : merged(upper, new CapturedLayer(this.#frozen));
  }
}
