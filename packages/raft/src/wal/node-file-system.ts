import {
  close,
  constants,
  fdatasync,
  fstat,
  fsync,
  ftruncate,
  open as openFd,
  read as readFd,
  writev,
} from "node:fs";
import { link, mkdir, readdir, unlink } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { promisify } from "node:util";
import { queueMicrotask } from "@raftkv/base/timers";
import { lockDirectory } from "./directory-lock.js";
import { tryLock } from "./file-lock.js";
import { placeOf, type FilePlace } from "./file-place.js";
import { kernelNamesOf, type KernelNames } from "./kernel-names.js";
import { bytesOf } from "./file-system.js";
import type { Completion, DirectoryLock, FileAccess, FileSystem, LogFile } from "./file-system.js";
import { syncDirectory } from "./sync-directory.js";

const openFile = promisify(openFd);
const closeFile = promisify(close);
const readFile = promisify(readFd);
const syncFile = promisify(fsync);
const truncateFile = promisify(ftruncate);
const statFile = promisify(fstat);

/**
 * On Linux, O_DSYNC writes and syncs a batch in one thread pool round trip instead of two. On macOS, O_DSYNC does not
 * flush the drive's cache, so libuv's `fdatasync` is used there (docs/internals/decisions/0003-log-io.md).
 */
const SYNC_WRITES = process.platform === "linux" ? constants.O_DSYNC : 0;

const FLAGS: Readonly<Record<FileAccess, number>> = {
  read: constants.O_RDONLY,
  write: constants.O_RDWR,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC,
  synced: constants.O_RDWR | SYNC_WRITES,
};

/** The most buffers per write (Linux's IOV_MAX). libuv would split a longer list, and could then hide an error. */
const PIECES_MAX = 1_024;

/** An O_DSYNC write was short. */
class PartlySyncedError extends Error {
  override readonly name = "PartlySyncedError";
  readonly code = "EIO";

  constructor(written: number, bytes: number) {
    super(`EIO: ${written} of ${bytes} bytes were written and synced, write`);
  }
}

class NodeFile implements LogFile {
  readonly #fd: number;
  readonly #syncsWrites: boolean;
  readonly #path: string;
  readonly #place: (FilePlace & KernelNames) | null;

  constructor(fd: number, flags: number, path: string, place: (FilePlace & KernelNames) | null) {
    this.#path = path;
    this.#place = place;
    this.#fd = fd;
    this.#syncsWrites = SYNC_WRITES !== 0 && (flags & SYNC_WRITES) === SYNC_WRITES;
  }

  writev(
    buffers: readonly Buffer[],
    position: number,
    done: (error: Error | null, bytesWritten: number) => void,
  ): void {
    const pieces = buffers.length > PIECES_MAX ? buffers.slice(0, PIECES_MAX) : buffers;
    if (!this.#syncsWrites) {
      writev(this.#fd, pieces, position, done);
      return;
    }
    const bytes = bytesOf(pieces);
    writev(this.#fd, pieces, position, (error, written) => {
      // A short write is treated as a failure. On a preallocated file, Linux writes everything or fails, so a short
      // write means that libuv has hidden an error. That error may be a failed sync, which must not be retried (W1).
      const failure = error ?? (written < bytes ? new PartlySyncedError(written, bytes) : null);
      done(failure, written);
    });
  }

  datasync(onDurable: Completion): void {
    const synced = (failure: Error | null = null): void => {
      if (failure !== null || this.#place === null || this.#place.areUnchanged()) onDurable(failure);
      else this.#place.verify().then(() => onDurable(null), onDurable);
    };
    if (this.#syncsWrites) queueMicrotask(synced);
    else fdatasync(this.#fd, synced);
  }

  async verifyPlace(): Promise<void> {
    await this.#place?.verify();
  }

  sync(): Promise<void> {
    return syncFile(this.#fd);
  }

  async read(target: Buffer, position: number): Promise<number> {
    let filled = 0;
    while (filled < target.length) {
      const { bytesRead } = await readFile(
        this.#fd,
        target,
        filled,
        target.length - filled,
        position + filled,
      ).catch((error: Error) => {
        throw Object.assign(error, { message: `${error.message} '${this.#path}'` });
      });
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return filled;
  }

  truncate(bytes: number): Promise<void> {
    return truncateFile(this.#fd, bytes);
  }

  async size(): Promise<number> {
    return (await statFile(this.#fd)).size;
  }

  async close(): Promise<void> {
    await Promise.all([closeFile(this.#fd), this.#place?.close()]);
  }

  /** Takes a shared lock for a reader, which keeps the writer from recycling this file as a new segment (W13). */
  hold(): void {
    try {
      // The result can be ignored. `tryLock` fails only if the writer is already reusing the file for a new segment.
      // The reader detects that case anyway, because it lists the directory again and finds the old name missing.
      tryLock(this.#fd, { shared: true });
    } catch {
      // The file system has no locks. A writer cannot start without a lock (W6), so no writer can reuse this file.
    }
  }

  /** Whether a reader has called `hold` on this file. */
  isHeld(): boolean {
    return !tryLock(this.#fd);
  }
}

/** The real file system. It must support hard links and syncing directories, as on Linux and macOS. */
export const nodeFileSystem: FileSystem = {
  async open(path: string, access: FileAccess): Promise<LogFile> {
    const flags = FLAGS[access];
    const fd = await openFile(path, flags, 0o640);
    if (access !== "synced") return new NodeFile(fd, flags, path, null);
    const place = await placeOf(fd, path);
    return new NodeFile(fd, flags, path, { ...place, ...(await kernelNamesOf(fd, resolve(path))) });
  },
  link,
  unlink,
  list(dir: string): Promise<string[]> {
    return readdir(dir);
  },
  async makeDirectory(dir: string): Promise<void> {
    const firstCreated = await mkdir(dir, { recursive: true, mode: 0o750 });
    if (firstCreated === undefined) return;
    // A new directory is durable only once its parent has been synced.
    const existingAncestor = dirname(resolve(firstCreated));
    for (let path = dirname(resolve(dir)); ; path = dirname(path)) {
      await syncDirectory(path);
      if (path === existingAncestor) break;
    }
  },
  syncDirectory,
  lock(dir: string): Promise<DirectoryLock> {
    return lockDirectory(dir);
  },
};
