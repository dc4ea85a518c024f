import { readUint32, writeUint32 } from "raft-ts/internal/uint32";
import { NO_BYTES } from "@raftkv/base";
import { CHANGE_PREFIX_BYTES, revisionOfChange } from "./record-keys.js";

/**
 * A pack is one LevelDB record with the changes of this many revisions, starting at a multiple of this number. Larger
 * packs would not make puts measurably faster, and would slow down reads, which always load a whole pack.
 */
export const PACK_REVISIONS = 8;

/** A change starts with three uint32s: `(header length << 8) | PACKED`, the user key length and the total length. */
export const LENGTHS_BYTES = 12;
const KEY_BYTES_AT = 4;
const WHOLE_AT = 8;
/** The first byte of a pack. No version record starts with it (see record.ts). */
export const PACKED = 0x80;
const HEADER_SHIFT = 8;

/** A reusable view of one change. Its parts are the lengths, record key (ending in the user key), header and value. */
export class ChangeRef {
  bytes = NO_BYTES;
  from = 0;
  recordKeyFrom = 0;
  keyFrom = 0;
  headerFrom = 0;
  valueFrom = 0;
  to = 0;

  read(bytes: Buffer, at: number): void {
    this.bytes = bytes;
    this.from = at;
    this.recordKeyFrom = at + LENGTHS_BYTES;
    this.keyFrom = at + LENGTHS_BYTES + CHANGE_PREFIX_BYTES;
    this.headerFrom = this.keyFrom + readUint32(bytes, at + KEY_BYTES_AT);
    this.valueFrom = this.headerFrom + (readUint32(bytes, at) >>> HEADER_SHIFT);
    this.to = at + readUint32(bytes, at + WHOLE_AT);
  }

  /** Writes the lengths at `at`, after the caller has written the other parts and set their offsets. */
  writeLengths(bytes: Buffer, at: number): void {
    this.bytes = bytes;
    this.from = at;
    writeUint32(bytes, at, ((this.valueFrom - this.headerFrom) << HEADER_SHIFT) | PACKED);
    writeUint32(bytes, at + KEY_BYTES_AT, this.headerFrom - this.keyFrom);
    writeUint32(bytes, at + WHOLE_AT, this.to - at);
  }

  get key(): Buffer {
    return this.bytes.subarray(this.keyFrom, this.headerFrom);
  }

  get modRevision(): number {
    return revisionOfChange(this.bytes, this.recordKeyFrom);
  }
}
