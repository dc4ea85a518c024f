// Encodes one batch of the write-ahead log. record.ts describes the byte layout and the offsets used here.
import type { Frame } from "../frame.js";
import { Digest } from "./digest.js";
import { Gather } from "./gather.js";
import { writeInteger } from "./integers.js";
import {
  align,
  BATCH_CHECKED_FROM,
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  ENTRIES,
  FRAME_CHECKED_BYTES,
  RECORD_HEADER_BYTES,
  writeRecordHeader,
} from "./record.js";

/** One append's share of a batch. `control` holds its encoded hard state and base, which precede the entries. */
export interface BatchPart {
  readonly control: readonly Buffer[];
  readonly entries: readonly Frame[];
  /** The size of the records, including their headers. */
  readonly bytes: number;
}

export interface BatchFields {
  readonly number: number;
  readonly epoch: number;
  readonly offset: number;
  readonly lastSeq: number;
  readonly seed: number;
}

export function recordBytes(control: readonly Buffer[], entries: readonly Frame[]): number {
  let bytes = entries.length === 0 ? 0 : RECORD_HEADER_BYTES;
  for (const record of control) bytes += record.length;
  for (const frame of entries) bytes += frame.size;
  return bytes;
}

export function batchBytes(parts: readonly BatchPart[]): number {
  let bytes = BATCH_HEADER_BYTES;
  for (const part of parts) bytes += part.bytes;
  return align(bytes);
}

/** Encodes one batch at a time. The returned buffers are valid until the next call. */
export class BatchEncoder {
  /** `#gather` collects the bytes to write, and `#digest` those that the batch's checksum covers. */
  readonly #gather = new Gather();
  readonly #digest = new Digest();
  #recordCount = 0;

  /** Returns the buffers to write consecutively at `fields.offset`. Large frames are not copied. */
  encode(parts: readonly BatchPart[], fields: BatchFields): Buffer[] {
    let unpaddedBytes = BATCH_HEADER_BYTES;
    this.#recordCount = 0;
    for (const part of parts) {
      unpaddedBytes += part.bytes;
      this.#recordCount += part.control.length + (part.entries.length === 0 ? 0 : 1);
    }
    const length = align(unpaddedBytes);
    const header = this.#gather.reserve(BATCH_HEADER_BYTES);
    header.writeUInt32LE(BATCH_MAGIC, 0);
    header.writeUInt32LE(length, 8);
    header.writeUInt32LE(this.#recordCount, 12);
    writeInteger(header, 16, fields.number);
    writeInteger(header, 24, fields.epoch);
    writeInteger(header, 32, fields.offset);
    writeInteger(header, 40, fields.lastSeq);
    this.#digest.clear();
    this.#digest.add(header, BATCH_CHECKED_FROM, BATCH_HEADER_BYTES);
    for (const part of parts) {
      for (const record of part.control) {
        this.#digest.add(record, 0, record.length);
        this.#gather.add(record);
      }
      if (part.entries.length > 0) this.#addEntries(part.entries);
    }
    this.#gather.reserve(length - unpaddedBytes).fill(0);
    header.writeUInt32LE(this.#digest.checksum(fields.seed), 4);
    return this.#gather.take();
  }

  #addEntries(frames: readonly Frame[]): void {
    const header = this.#gather.reserve(RECORD_HEADER_BYTES);
    let bodyBytes = 0;
    for (const frame of frames) bodyBytes += frame.size;
    writeRecordHeader(header, 0, {
      kind: ENTRIES,
      group: frames[0]?.group ?? 0,
      bodyBytes,
      count: frames.length,
    });
    this.#digest.add(header, 0, RECORD_HEADER_BYTES);
    for (let at = 0; at < frames.length;) at = this.#addRun(frames, at);
  }

  /**
   * Adds `frames[at]` and the frames that directly follow it in memory as one piece, and returns the next frame's
   * position. Frames are adjacent if they arrived in one message or were encoded together. The digest gets only each
   * frame's length and checksum, because that checksum already covers the rest.
   */
  #addRun(frames: readonly Frame[], at: number): number {
    const first = frames[at];
    if (first === undefined) return frames.length;
    const { source, start } = first;
    this.#digest.add(source, start, start + FRAME_CHECKED_BYTES);
    let { end } = first;
    let next = at + 1;
    for (; next < frames.length; next += 1) {
      const frame = frames[next];
      if (frame === undefined || frame.start !== end || frame.source !== source) break;
      this.#digest.add(source, end, end + FRAME_CHECKED_BYTES);
      end = frame.end;
    }
    this.#gather.add(source.subarray(start, end));
    return next;
  }
}
