import { join } from "node:path";
import { crc32 } from "node:zlib";
import { randomBytes } from "node:crypto";
import { tunable } from "@raftkv/base";
import type { FileSystem, ReadableFile, WritableFile } from "../disk/file-system.js";

/** The file leaves this much of the disk to the log and the store (W12). */
const SPARE_BYTES = tunable(512 * 1024 * 1024, [2_097_152]);

/** Reads back one piece that was spilled. @throws if the file cannot be read, or returns other bytes. */
export type Spilled = () => Promise<Buffer>;

/**
 * A temporary file for data that would take too much memory. It is unlinked at once, so that a crash leaves nothing
 * behind. The data stays in memory if the disk lacks free space, because a full disk must not prevent a backup (S13).
 */
export class SpillFile {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  #writable: WritableFile | null = null;
  #readable: ReadableFile | null = null;
  #bytes = 0;
  #hasFailed = false;

  constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
  }

  async hasFreeSpace(): Promise<boolean> {
    return (
      !this.#hasFailed && (await this.#fileSystem.freeBytes(this.#directory).catch(() => 0)) >= SPARE_BYTES
    );
  }

  /** Stores `bytes` as pieces that end at the offsets `ends`, and returns a reader for each. Calls must not overlap. */
  async add(bytes: Buffer, ends: readonly number[]): Promise<Spilled[]> {
    const at = this.#bytes;
    const file = await this.#append(bytes);
    return ends.map((end, number) => {
      const start = ends[number - 1] ?? 0;
      const piece = bytes.subarray(start, end);
      return file === null ? inMemory(piece) : inFile(file, at + start, piece.length, crc32(piece));
    });
  }

  async close(): Promise<void> {
    await Promise.all([this.#writable?.close(), this.#readable?.close()]);
  }

  /** Returns the file from which the bytes can be read back, or null if they were not written. */
  async #append(bytes: Buffer): Promise<ReadableFile | null> {
    try {
      if (!(await this.hasFreeSpace())) return null;
      await (this.#writable ?? (await this.#create())).write(bytes);
      this.#bytes += bytes.length;
      return this.#readable;
    } catch {
      // The end of the file is unknown after a failed write.
      this.#hasFailed = true;
      return null;
    }
  }

  async #create(): Promise<WritableFile> {
    const path = join(this.#directory, `${randomBytes(16).toString("hex")}.spill`);
    this.#writable = await this.#fileSystem.createFile(path);
    try {
      this.#readable = await this.#fileSystem.openFile(path);
    } finally {
      await this.#fileSystem.remove(path);
    }
    return this.#writable;
  }
}

function inMemory(piece: Buffer): Spilled {
  return () => Promise.resolve(piece);
}

function inFile(file: ReadableFile, at: number, length: number, crc: number): Spilled {
  return async () => {
    const piece = Buffer.allocUnsafeSlow(length);
    const isRead = (await file.read(piece, at).catch(() => false)) !== false;
    // This is not a StoreCorruptError, because that would cause an intact store to be replaced.
    if (!isRead || crc32(piece) !== crc)
      throw new Error("the audit's temporary file was not read back as written");
    return piece;
  };
}
