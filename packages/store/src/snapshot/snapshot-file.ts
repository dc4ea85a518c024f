import { crc32 } from "node:zlib";
import type { Checkpoint } from "../checkpoint/checkpoint-file.js";
import { StoreError } from "../bytes/errors.js";
import { EtcdTrailer } from "./etcd-trailer.js";
import { SnapshotCheck } from "./snapshot-check.js";
import {
  CHUNK_HEADER_BYTES,
  RECORD_HEADER_BYTES,
  SnapshotDamagedError,
  SnapshotFormatError,
  chunkBytes,
} from "./snapshot-chunk.js";
import type { ChunkKind } from "./snapshot-chunk.js";

/** The format version of the file's header. The chunks that follow have their own format version. */
export const SNAPSHOT_FILE_FORMAT = 1;

const HEAD = /^raftkv-snapshot crc32=([0-9a-f]{8}) bytes=(\d{1,6})$/;
const HEAD_BYTES_MAX = 64;
const NEWLINE = 0x0a;
/** The largest configurable key (16 MiB) and value (256 MiB), plus 1 MiB for other records in the same chunk. */
const CHUNK_BYTES_MAX = (16 + 256 + 1) * 1024 * 1024;

/** Describes where and when a snapshot file was saved. */
export interface SnapshotAbout {
  readonly clusterId: string;
  /** The member that the snapshot was saved from. */
  readonly node: string;
  /** The raftkv version that wrote the snapshot. */
  readonly version: string;
  /** That node's wall-clock time in ISO 8601 format. It is informational only. */
  readonly savedAt: string;
  /** Is set if the snapshot was made by replaying a continuous backup. */
  readonly isReplayed?: true;
}

export class SnapshotFileError extends StoreError {
  override readonly name = "SnapshotFileError";
  readonly file: string;
  /** The file offset at which the corrupt part begins. */
  readonly offset: number;
  /** The number of the corrupt or missing chunk, or null if the error does not concern a chunk. */
  readonly chunk: number | null;
  readonly expected: string;
  readonly found: string;

  constructor(at: { file: string; offset: number; chunk: number | null; expected: string; found: string }) {
    const piece = at.chunk === null ? "" : ` (chunk ${at.chunk})`;
    super(
      "SNAPSHOT_DAMAGED",
      `${at.file} is damaged at byte ${at.offset}${piece}: expected ${at.expected}, found ${at.found}`,
    );
    this.file = at.file;
    this.offset = at.offset;
    this.chunk = at.chunk;
    this.expected = at.expected;
    this.found = at.found;
  }
}

/** Encodes the file header: a line with a checksum and length, followed by a line of JSON. */
export function encodeAbout({ clusterId, node, version, savedAt, isReplayed }: SnapshotAbout): Buffer {
  const body = Buffer.from(
    `${JSON.stringify({ format: SNAPSHOT_FILE_FORMAT, clusterId, node, version, savedAt, isReplayed })}\n`,
  );
  const crc = crc32(body).toString(16).padStart(8, "0");
  return Buffer.concat([Buffer.from(`raftkv-snapshot crc32=${crc} bytes=${body.length}\n`), body]);
}

export interface PlacedChunk {
  readonly kind: ChunkKind;
  readonly bytes: Buffer;
  readonly offset: number;
}

export interface SnapshotFileListener {
  /** Called for each valid chunk, after `record` was called for its records. */
  readonly chunk?: (chunk: PlacedChunk) => void;
  /** Called for each record, with its offset in the file. */
  readonly record?: (key: Buffer, value: Buffer, offset: number) => void;
}

/** Parses and verifies a snapshot file, which may be supplied in pieces of any size. */
export class SnapshotFileParser {
  readonly #file: string;
  readonly #listener: SnapshotFileListener;
  readonly #check = new SnapshotCheck();
  /** The check of etcd's trailer, or null if no trailer may follow. */
  #trailer: EtcdTrailer | null = new EtcdTrailer();
  #about: SnapshotAbout | null = null;
  /** The length and checksum of the JSON line, once the first line has been parsed. */
  #firstLine: { readonly bytes: number; readonly crc: string } | null = null;
  #offset = 0;
  #pieces: Buffer[] = [];
  #pieceBytes = 0;
  /** Parsing continues once `#pieces`, the unparsed input, holds this many bytes. */
  #neededBytes = 1;

  constructor(file: string, listener: SnapshotFileListener = {}) {
    this.#file = file;
    this.#listener = listener;
  }

  /** @internal Declares that no trailer follows, which saves computing its hash. */
  expectNoTrailer(): void {
    this.#trailer = null;
  }

  get about(): SnapshotAbout | null {
    return this.#about;
  }

  /** The snapshot's checkpoint, or null until it has been parsed. */
  get head(): Checkpoint | null {
    return this.#check.head;
  }

  get records(): number {
    return this.#check.records;
  }

  get chunks(): number {
    return this.#check.next;
  }

  get digest(): Buffer | null {
    return this.#check.digest;
  }

  /** @throws {SnapshotFileError} the file is corrupt. @throws {SnapshotFormatError} a newer version wrote it. */
  push(piece: Buffer): void {
    this.#pieces.push(piece);
    this.#pieceBytes += piece.length;
    if (this.#pieceBytes < this.#neededBytes) return;
    let bytes = this.#pieces.length === 1 ? piece : Buffer.concat(this.#pieces, this.#pieceBytes);
    while (bytes.length > 0) {
      const partBytes = this.#parseNextPart(bytes);
      if (partBytes === 0) break;
      this.#trailer?.add(bytes.subarray(0, partBytes));
      this.#offset += partBytes;
      this.#neededBytes = 1;
      bytes = bytes.subarray(partBytes);
    }
    this.#pieces = bytes.length === 0 ? [] : [bytes];
    this.#pieceBytes = bytes.length;
  }

  /** Signals the end of the file. @throws {SnapshotFileError} the file is incomplete. */
  end(): void {
    if (this.#check.complete && this.#pieceBytes === 0) return;
    if (this.#check.complete) throw this.#damaged("the end of the file", "bytes after the last chunk");
    throw this.#damaged(
      this.#about === null ? "the head of a saved snapshot" : "a whole chunk",
      this.#pieceBytes === 0 ? "the end of the file" : `${this.#pieceBytes} bytes to the end of the file`,
    );
  }

  /** Parses the next part and returns its size. If the part is incomplete, sets `#neededBytes` and returns 0. */
  #parseNextPart(bytes: Buffer): number {
    // The parts are, in order: the first line, the JSON line, the chunks, and an optional trailer for etcdctl.
    if (this.#firstLine === null) return this.#parseFirstLine(bytes);
    if (this.#about === null) return this.#parseAboutLine(bytes, this.#firstLine);
    return this.#check.complete ? this.#parseTrailer(bytes) : this.#parseChunk(bytes);
  }

  #parseTrailer(bytes: Buffer): number {
    const trailer = this.#trailer?.bytes();
    if (trailer === undefined || !bytes.equals(trailer.subarray(0, bytes.length)))
      throw this.#damaged("the end of the file", "bytes after the last chunk");
    if (bytes.length < trailer.length) return 0;
    this.expectNoTrailer();
    return bytes.length;
  }

  #parseFirstLine(bytes: Buffer): number {
    const end = bytes.subarray(0, HEAD_BYTES_MAX).indexOf(NEWLINE);
    if (end < 0 && bytes.length < HEAD_BYTES_MAX) {
      this.#neededBytes = bytes.length + 1;
      return 0;
    }
    const head = HEAD.exec(bytes.toString("latin1", 0, Math.max(end, 0)));
    if (head === null) {
      throw this.#damaged("the head of a saved snapshot", JSON.stringify(bytes.toString("latin1", 0, 40)));
    }
    this.#firstLine = { crc: head[1] ?? "", bytes: Number(head[2]) };
    return end + 1;
  }

  #parseAboutLine(
    bytes: Buffer,
    { bytes: length, crc }: { readonly bytes: number; readonly crc: string },
  ): number {
    this.#neededBytes = length;
    if (bytes.length < length) return 0;
    const line = bytes.subarray(0, length);
    const found = crc32(line).toString(16).padStart(8, "0");
    if (found !== crc) throw this.#damaged(`a checksum of 0x${crc}`, `0x${found}`);
    const { format, clusterId, node, version, savedAt, isReplayed } = JSON.parse(
      line.toString(),
    ) as SnapshotAbout & {
      readonly format: number;
    };
    if (format > SNAPSHOT_FILE_FORMAT) throw new SnapshotFormatError(format);
    this.#about = { clusterId, node, version, savedAt, ...(isReplayed === true ? { isReplayed } : {}) };
    return length;
  }

  #parseChunk(bytes: Buffer): number {
    this.#neededBytes = CHUNK_HEADER_BYTES;
    if (bytes.length < CHUNK_HEADER_BYTES) return 0;
    const length = chunkBytes(bytes);
    if (length === null) {
      throw this.#damaged(
        "a chunk",
        `0x${bytes.subarray(0, 4).toString("hex")}, which is not a chunk's magic number`,
      );
    }
    if (length < CHUNK_HEADER_BYTES || length > CHUNK_BYTES_MAX)
      throw this.#damaged("a chunk's length", `${length} bytes`);
    this.#neededBytes = length;
    if (bytes.length < length) return 0;
    this.#verifyChunk(bytes.subarray(0, length));
    return length;
  }

  #verifyChunk(bytes: Buffer): void {
    const { chunk, record } = this.#listener;
    const offset = this.#offset;
    let at = offset + CHUNK_HEADER_BYTES;
    const take = (key: Buffer, value: Buffer): void => {
      record?.(key, value, at);
      at += RECORD_HEADER_BYTES + key.length + value.length;
    };
    try {
      const kind = this.#check.add(bytes, record === undefined ? null : take);
      chunk?.({ kind, bytes, offset });
    } catch (error) {
      if (!(error instanceof SnapshotDamagedError)) throw error;
      throw this.#damaged(error.expected, error.found);
    }
  }

  #damaged(expected: string, found: string): SnapshotFileError {
    const chunk = this.#about === null ? null : this.#check.next;
    return new SnapshotFileError({ file: this.#file, offset: this.#offset, chunk, expected, found });
  }
}
