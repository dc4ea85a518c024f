import { VARINT_BYTES_MAX, writeVarint } from "@raftkv/base";
import { ChangeRef } from "../record/change-ref.js";
import type { ChangeMemory } from "./change-memory.js";
import { LATEST } from "../record/record-keys.js";
import { markValueElsewhere, writeOmitted } from "../record/record.js";
import { endBeforeStamp, markUnstamped } from "../record/stamp.js";
import type { SlotCursor } from "./slot-cursor.js";
import type { SortedSlots } from "./sorted-slots.js";
import { EntryOffsets, LENGTHS_BYTES_MAX, copyBytes, withCapacity } from "../tables/entries.js";
import type { EntrySource } from "../tables/entries.js";
import type { Memtable } from "./memtable.js";

const OMITTED = Buffer.alloc(VARINT_BYTES_MAX);
const FIRST_KEY = Buffer.alloc(0);

/** A reusable table entry for a key's latest version. */
export class LatestEntry {
  readonly offsets = new EntryOffsets();
  bytes: Buffer = Buffer.alloc(0);
  readonly #inlineValueBytesMax: number;

  constructor(inlineValueBytesMax: number) {
    this.#inlineValueBytesMax = inlineValueBytesMax;
  }

  /**
   * Encodes a change as the current entry, over the previous one. The entry omits the stamp (the change's time and
   * author) and a large value, both of which stay in the history.
   */
  write({ bytes: source, keyFrom, headerFrom, valueFrom, to }: ChangeRef): void {
    const isInline = to - valueFrom <= this.#inlineValueBytesMax;
    const headerTo = endBeforeStamp(source, headerFrom, valueFrom);
    const valueBytes = isInline ? to - valueFrom : writeOmitted(OMITTED, 0, to - valueFrom);
    const recordBytes = headerTo - headerFrom + valueBytes;
    // The extra byte is the key's prefix, LATEST.
    const keyBytes = 1 + headerFrom - keyFrom;
    const bytes = withCapacity(this.bytes, 0, LENGTHS_BYTES_MAX + keyBytes + recordBytes);
    this.bytes = bytes;
    const { offsets } = this;
    // The record's length is stored plus one, because 0 marks a removal.
    offsets.keyFrom = writeVarint(bytes, writeVarint(bytes, 0, keyBytes), recordBytes + 1);
    offsets.keyTo = offsets.keyFrom + keyBytes;
    offsets.to = offsets.keyTo + recordBytes;
    offsets.isRemoval = false;
    bytes[offsets.keyFrom] = LATEST;
    // A table entry has the layout of a change without its stamp: key, header, value.
    copyBytes(source, keyFrom, headerTo, bytes, offsets.keyFrom + 1);
    markUnstamped(bytes, offsets.keyTo);
    if (isInline) copyBytes(source, valueFrom, to, bytes, offsets.to - valueBytes);
    else {
      markValueElsewhere(bytes, offsets.keyTo);
      copyBytes(OMITTED, 0, valueBytes, bytes, offsets.to - valueBytes);
    }
  }
}

/** Produces the table entries for a memtable's latest versions, in key order. */
export class LatestEntries extends LatestEntry implements EntrySource {
  readonly countMax: number;
  readonly from = 0;
  readonly #changes: ChangeMemory;
  readonly #slots: SortedSlots;
  readonly #ascending: SlotCursor;
  readonly #change = new ChangeRef();

  constructor({ changes, slots }: Memtable, inlineValueBytesMax: number) {
    super(inlineValueBytesMax);
    this.countMax = slots.size;
    this.#changes = changes;
    this.#slots = slots;
    this.#ascending = slots.ascending(FIRST_KEY, null);
  }

  next(): boolean {
    const slot = this.#ascending.next();
    if (slot < 0) return false;
    this.#changes.locate(this.#slots.address(slot), this.#change);
    this.write(this.#change);
    return true;
  }
}
