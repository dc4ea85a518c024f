import { NO_BYTES } from "@raftkv/base";
import { RecordHeader, damaged, decodeRecord } from "../record/record.js";
import type { Version } from "../record/version.js";

/** A key and its latest version's record, as adjacent byte ranges. A scan reuses one instance. */
export class ScannedKey {
  bytes = NO_BYTES;
  keyFrom = 0;
  keyTo = 0;
  to = 0;
  /**
   * True if the bytes belong to a memtable. Otherwise they are part of a large read buffer, and the caller must copy
   * any bytes that it keeps, so that the buffer can be freed (C7).
   */
  isHeld = false;
  readonly header = new RecordHeader();
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** @throws {StoreCorruptError} the bytes in [keyTo, to) are not a valid record. */
  read(bytes: Buffer, keyFrom: number, keyTo: number, to: number): void {
    this.bytes = bytes;
    this.keyFrom = keyFrom;
    this.keyTo = keyTo;
    this.to = to;
    const fault = this.header.read(bytes, keyTo, to);
    if (fault !== null) throw damaged(this.#directory, bytes.toString("latin1", keyFrom, keyTo), fault);
  }

  /** A copy of the key. */
  get key(): Buffer {
    return Buffer.from(this.bytes.subarray(this.keyFrom, this.keyTo));
  }

  get latest(): Version {
    const { bytes, isHeld, keyFrom, keyTo, to } = this;
    const name = bytes.toString("latin1", keyFrom, keyTo);
    if (isHeld) return decodeRecord(name, bytes, this.#directory, keyTo, to);
    return decodeRecord(name, Buffer.from(bytes.subarray(keyTo, to)), this.#directory);
  }
}
