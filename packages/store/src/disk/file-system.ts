import { readSync } from "node:fs";
import { mkdir, open, readFile, readdir, rename, rm } from "node:fs/promises";
import type { FileHandle } from "node:fs/promises";
import { dirname } from "node:path";
import { syncDirectory } from "raft-ts/internal/sync-directory";
import { fileSystemSpace } from "./file-system-space.js";
import { isUnreadable, readFailure } from "./level/level-failure.js";
import { briefPause } from "../bytes/brief-pause.js";
import { StoreCorruptError, isError } from "../bytes/errors.js";

/** A merge creates up to this many files before it removes any, so with fewer inodes the disk counts as full (W12). */
const FREE_INODES_MIN = 10;
/** An asynchronous read is retried this long after an EIO, because its volume may be away only briefly (S23). */
const READ_AGAIN_MS = 2_000;

/** The file operations that the store uses. Tests substitute an implementation that injects failures. */
export interface FileSystem {
  readFile(path: string): Promise<Buffer | null>;
  /** Creates or replaces the file and syncs it. Its directory entry is durable only after `syncDirectory`. */
  writeFile(path: string, bytes: Buffer): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
  list(path: string): Promise<string[]>;
  /** Removes a file or directory recursively. Does nothing if it does not exist. */
  remove(path: string): Promise<void>;
  /** Durably creates a directory and any missing parents. */
  makeDirectory(path: string): Promise<void>;
  /** Creates or truncates a file for sequential writing. */
  createFile(path: string): Promise<WritableFile>;
  /** Opens an immutable file for reading. */
  openFile(path: string): Promise<ReadableFile>;
  freeBytes(path: string): Promise<number>;
}

export interface WritableFile {
  /** Appends to the file. Calls must not overlap, and `bytes` must not change until the promise resolves. */
  write(bytes: Buffer): Promise<void>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface ReadableFile {
  readonly bytes: number;
  /** Fills `target` with the bytes at `position`. @throws {StoreCorruptError} it is too short or unreadable. */
  readSync(target: Buffer, position: number): void;
  read(target: Buffer, position: number): Promise<void>;
  close(): Promise<void>;
}

export const nodeFileSystem: FileSystem = {
  async readFile(path) {
    try {
      return await readFile(path);
    } catch (error) {
      if (isError(error) && "code" in error && error.code === "ENOENT") return null;
      throw readFailure(path, error);
    }
  },

  async writeFile(path, bytes) {
    const file = await open(path, "w");
    try {
      await file.writeFile(bytes);
      await file.sync();
    } finally {
      await file.close();
    }
  },

  rename,

  async createFile(path) {
    return new NodeWritableFile(await open(path, "w"));
  },

  async openFile(path) {
    let file: FileHandle | undefined;
    try {
      file = await open(path, "r");
      return new NodeReadableFile(file, path, (await file.stat()).size);
    } catch (error) {
      await file?.close();
      // ENOENT is passed on unchanged, because only the caller knows whether a merge may have removed the file.
      throw (error as NodeJS.ErrnoException).code === "ENOENT" ? error : readFailure(path, error);
    }
  },

  async freeBytes(path) {
    const { bavail, bsize, ffree = 0, files = 0 } = await fileSystemSpace(path);
    return files > 0 && ffree < FREE_INODES_MIN ? 0 : bavail * bsize;
  },

  syncDirectory,

  list(path) {
    return readdir(path).catch((error: NodeJS.ErrnoException) => {
      throw error.code === "EIO" ? readFailure(path, error) : error;
    });
  },

  async remove(path) {
    await rm(path, { recursive: true, force: true });
  },

  async makeDirectory(path) {
    const topmostCreated = await mkdir(path, { recursive: true });
    if (topmostCreated === undefined) return;
    // Sync the parent of every directory that was created, because the parent holds its directory entry.
    let parent = dirname(path);
    await nodeFileSystem.syncDirectory(parent);
    while (parent !== dirname(topmostCreated)) {
      parent = dirname(parent);
      await nodeFileSystem.syncDirectory(parent);
    }
  },
};

/** Reads a whole file, only to learn whether that works. */
export async function readThrough(path: string): Promise<void> {
  const file = await nodeFileSystem.openFile(path);
  const piece = Buffer.allocUnsafeSlow(2 ** 20);
  try {
    for (let at = 0; at < file.bytes; at += piece.length)
      await file.read(piece.subarray(0, file.bytes - at), at);
  } finally {
    await file.close();
  }
}

/** Whether `damage` is about an unreadable file that can be read again (S23). */
export async function hasPassed(damage: unknown): Promise<boolean> {
  return isUnreadable(damage) && (await readThrough(damage.file).catch(() => false)) !== false;
}

class NodeWritableFile implements WritableFile {
  readonly #file: FileHandle;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  async write(bytes: Buffer): Promise<void> {
    for (let written = 0; written < bytes.length;)
      written += (await this.#file.write(bytes, written, bytes.length - written)).bytesWritten;
  }

  sync(): Promise<void> {
    return this.#file.datasync();
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

class NodeReadableFile implements ReadableFile {
  readonly bytes: number;
  readonly #file: FileHandle;
  readonly #path: string;

  constructor(file: FileHandle, path: string, bytes: number) {
    this.#file = file;
    this.#path = path;
    this.bytes = bytes;
  }

  readSync(target: Buffer, position: number): void {
    try {
      for (let read = 0; read < target.length;)
        read += this.#requireProgress(
          readSync(this.#file.fd, target, read, target.length - read, position + read),
        );
    } catch (error) {
      throw readFailure(this.#path, error);
    }
  }

  async read(target: Buffer, position: number, firstFailure?: StoreCorruptError): Promise<void> {
    try {
      for (let read = 0; read < target.length;) {
        const { bytesRead } = await this.#file.read(target, read, target.length - read, position + read);
        read += this.#requireProgress(bytesRead);
      }
    } catch (error) {
      const failure = firstFailure ?? readFailure(this.#path, error);
      if (failure === firstFailure || !isUnreadable(failure)) throw failure;
      await briefPause(READ_AGAIN_MS);
      await this.read(target, position, failure);
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  #requireProgress(bytes: number): number {
    if (bytes === 0) throw new StoreCorruptError(this.#path, "more bytes", "the end of the file");
    return bytes;
  }
}
