import { CHANGE_PREFIX_BYTES, revisionOfChange } from "./record-keys.js";
import { readUint32, writeUint32 } from "../bytes/uint32.js";

/** The changes of so many revisions, the first of which is a multiple of it, can be one record. Twice as many save a put nothing that can be measured, and a cold version comes with all of them. */
export const PACK_REVISIONS = 8;

/**
 * Before each change, 4 bytes each: how many its header takes, 256 times that with the mark of a packed change in the lowest byte; how many its user key takes; how many
 * the whole takes with this.
 */
export const LENGTHS_BYTES = 12;
const KEY_BYTES_AT = 4;
const WHOLE_AT = 8;
/** No record of a version begins with it, see record.ts. */
export const PACKED = 0x80;
const HEADER_SHIFT = 8;

/** Where the parts of a change lie: its lengths, the key of its record in LevelDB, which ends with the user's key, and its record. One object is filled again and again. */
export class ChangePlace {
  bytes: Buffer = Buffer.alloc(0);
  from = 0;
  recordKeyFrom = 0;
  keyFrom = 0;
  headerFrom = 0;
  valueFrom = 0;
  to = 0;

  /** The change that begins at `at`. */
  read(bytes: Buffer, at: number): void {
    this.bytes = bytes;
    this.from = at;
    this.recordKeyFrom = at + LENGTHS_BYTES;
    this.keyFrom = at + LENGTHS_BYTES + CHANGE_PREFIX_BYTES;
    this.headerFrom = this.keyFrom + readUint32(bytes, at + KEY_BYTES_AT);
    this.valueFrom = this.headerFrom + (readUint32(bytes, at) >>> HEADER_SHIFT);
    this.to = at + readUint32(bytes, at + WHOLE_AT);
  }

  /** Begins the change whose parts were written behind `at`. */
  writeLengths(bytes: Buffer, at: number): void {
    this.bytes = bytes;
    this.from = at;
    writeUint32(bytes, at, ((this.valueFrom - this.headerFrom) << HEADER_SHIFT) | PACKED);
    writeUint32(bytes, at + KEY_BYTES_AT, this.headerFrom - this.keyFrom);
    writeUint32(bytes, at + WHOLE_AT, this.to - at);
  }

  /** The user's, as a view. */
  get key(): Buffer {
    return this.bytes.subarray(this.keyFrom, this.headerFrom);
  }

  get modRevision(): number {
    return revisionOfChange(this.bytes, this.recordKeyFrom);
  }
}
