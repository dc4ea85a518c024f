import { Damage, decodeBatch, readBatchHeader } from "./batch-decoder.js";
import type { BatchHeader } from "./batch-decoder.js";
import type { LogFile } from "./file-system.js";
import { BATCH_ALIGNMENT_BYTES, BATCH_HEADER_BYTES, BATCH_MAGIC } from "./record.js";
import type { LogRecord } from "./record.js";
import { SEGMENT_HEADER_BYTES } from "./segment.js";
import type { SegmentHeader } from "./segment.js";

const CHUNK_BYTES = 1024 * 1024;
const NOTHING_READ: ReadBytes = { offset: 0, bytes: Buffer.alloc(0) };
const ZEROS = Buffer.alloc(CHUNK_BYTES);
const ZERO_HEADER = ZEROS.subarray(0, BATCH_HEADER_BYTES);

export interface ReadBytes {
  readonly offset: number;
  readonly bytes: Buffer;
}

/** Reads a file through a cached window of `windowBytes`, or of one batch if that is larger. */
export class FileWindow {
  readonly file: LogFile;
  readonly fileBytes: number;
  windowBytes = CHUNK_BYTES;
  /** The buffer shared by all reads, or null if each read allocates its own. */
  readonly #sharedBuffer: Buffer<ArrayBuffer> | null;
  #bytes: Buffer;
  #offset: number;

  /** @param callerRetains whether the caller retains the returned bytes. If not, the next read overwrites them. */
  constructor(file: LogFile, fileBytes: number, callerRetains = true, last: ReadBytes = NOTHING_READ) {
    this.file = file;
    this.fileBytes = fileBytes;
    this.#bytes = last.bytes;
    this.#offset = last.offset;
    this.#sharedBuffer = callerRetains ? null : Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, fileBytes));
  }

  /** The cached bytes, with which a later window on the same file can start. */
  get last(): ReadBytes {
    return { offset: this.#offset, bytes: this.#bytes };
  }

  /** Returns a view of the bytes [offset, offset + length), or of fewer at the end of the file. */
  async read(offset: number, length: number): Promise<Buffer> {
    const end = Math.min(offset + length, this.fileBytes);
    if (offset < this.#offset || end > this.#offset + this.#bytes.length) {
      const windowBytes = Math.max(0, Math.min(Math.max(length, this.windowBytes), this.fileBytes - offset));
      const sharedBuffer = this.#sharedBuffer;
      const target =
        sharedBuffer !== null && windowBytes <= sharedBuffer.length
          ? sharedBuffer.subarray(0, windowBytes)
          : Buffer.allocUnsafeSlow(windowBytes);
      this.#bytes = target.subarray(0, await this.file.read(target, offset));
      this.#offset = offset;
    }
    return this.#bytes.subarray(offset - this.#offset, end - this.#offset);
  }
}

export type CursorStep =
  | {
      readonly kind: "batch";
      readonly offset: number;
      readonly header: BatchHeader;
      readonly records: LogRecord[];
      readonly bytes: Buffer;
    }
  /** No batch starts here: there are only zeros, or the file ends. */
  | { readonly kind: "end"; readonly offset: number }
  | { readonly kind: "damage"; readonly offset: number; readonly damage: Damage };

/** Reads one segment batch by batch. The caller decides whether damage is a torn tail or corruption. */
export class SegmentCursor {
  readonly #window: FileWindow;
  readonly #segment: SegmentHeader;
  #offset: number;

  constructor(window: FileWindow, segment: SegmentHeader, offset: number = SEGMENT_HEADER_BYTES) {
    this.#window = window;
    this.#segment = segment;
    this.#offset = offset;
  }

  async next(): Promise<CursorStep> {
    const offset = this.#offset;
    const step = await this.#batchAt(offset);
    if (step.kind === "batch") this.#offset = offset + step.header.length;
    return step;
  }

  async #batchAt(offset: number): Promise<CursorStep> {
    const head = await this.#window.read(offset, BATCH_HEADER_BYTES);
    if (head.equals(ZERO_HEADER.subarray(0, head.length))) return { kind: "end", offset };
    const header = readBatchHeader(head, {
      seed: this.#segment.seed,
      epoch: this.#segment.epoch,
      offset,
      available: this.#window.fileBytes - offset,
    });
    if (header instanceof Damage) return { kind: "damage", offset, damage: header };
    const bytes = await this.#window.read(offset, header.length);
    const records =
      bytes.length === header.length
        ? decodeBatch(bytes, header, this.#segment.seed)
        : shortReadDamage(bytes, header);
    if (records instanceof Damage) return { kind: "damage", offset, damage: records };
    return { kind: "batch", offset, header, records, bytes };
  }

  /**
   * Scans the rest of the file. Reports whether anything was written there, and the offset of the first valid batch, if
   * any. Every aligned offset is tried, because the length in a damaged batch cannot be trusted (W3).
   */
  async survey(from: number): Promise<{ readonly written: boolean; readonly batchAt: number | null }> {
    const { isRecycled } = this.#segment;
    // A fresh file is all zeros, so any nonzero byte shows that something was written. A recycled file is full of old
    // data (W13), so that test does not work. There the writer puts zeros after each batch, and something was written
    // if the zeros at `from` are missing.
    let written = isRecycled && (await this.#batchAt(from)).kind !== "end";
    const magic = Buffer.alloc(4);
    magic.writeUInt32LE(BATCH_MAGIC);
    for (let offset = from; offset < this.#window.fileBytes; offset += CHUNK_BYTES) {
      let chunk = await this.#window.read(offset, CHUNK_BYTES);
      if (chunk.equals(ZEROS.subarray(0, chunk.length))) continue;
      if (!isRecycled) written = true;
      for (let at = chunk.indexOf(magic); at >= 0; at = chunk.indexOf(magic, at + 1)) {
        if ((offset + at) % BATCH_ALIGNMENT_BYTES !== 0) continue;
        if ((await this.#batchAt(offset + at)).kind === "batch")
          return { written: true, batchAt: offset + at };
        // `#batchAt` may have moved the window, so the chunk is read again.
        chunk = await this.#window.read(offset, CHUNK_BYTES);
      }
    }
    return { written, batchAt: null };
  }
}

function shortReadDamage(bytes: Buffer, header: BatchHeader): Damage {
  return new Damage(8, `${header.length} bytes`, `${bytes.length} to the end of the file`);
}
