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
import { link, mkdir, open, readdir, unlink } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { promisify } from "node:util";
import { tryLock } from "fs-native-extensions";
import { lockDirectory } from "./directory-lock.js";
import { bytesOf } from "./file-system.js";
import type { Completion, DirectoryLock, FileAccess, FileSystem, LogFile } from "./file-system.js";
import { queueMicrotask } from "../timers.js";

const openFile = promisify(openFd);
const closeFile = promisify(close);
const readFile = promisify(readFd);
const syncFile = promisify(fsync);
const truncateFile = promisify(ftruncate);
const statFile = promisify(fstat);

/**
 * Linux syncs each write to a file that is opened so: a batch takes one way to libuv's threads and back, not two. Elsewhere it is not relied on: on macOS
 * it leaves the drive's own cache out, which libuv's `fdatasync` does not (docs/internals/decisions/0003-log-io.md).
 */
const SYNC_WRITES = process.platform === "linux" ? constants.O_DSYNC : 0;

const FLAGS: Readonly<Record<FileAccess, number>> = {
  read: constants.O_RDONLY,
  write: constants.O_RDWR,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC,
  synced: constants.O_RDWR | SYNC_WRITES,
};

/** Linux takes no more buffers in one call. libuv would make several of more, and tells of no error behind the first one. */
const PIECES_MAX = 1_024;

/** A write that is to be synced in one piece came to an end before all was written. */
class PartlySyncedError extends Error {
  override readonly name = "PartlySyncedError";
  readonly code = "EIO";

  constructor(written: number, bytes: number) {
    super(`EIO: ${written} of ${bytes} bytes were written and synced, write`);
  }
}

/** A file descriptor of the operating system. */
class NodeFile implements LogFile {
  readonly #fd: number;
  readonly #syncsWrites: boolean;

  constructor(fd: number, flags: number) {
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
      // Of a file with all its blocks Linux writes all or fails. libuv goes on behind a part, and keeps to itself how that ends: perhaps
      // a sync failed, and to write the rest again would be to try it again (W1).
      const failed = error ?? (written < bytes ? new PartlySyncedError(written, bytes) : null);
      done(failed, written);
    });
  }

  datasync(done: Completion): void {
    if (this.#syncsWrites) queueMicrotask(() => done(null));
    else fdatasync(this.#fd, done);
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
      );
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

  close(): Promise<void> {
    return closeFile(this.#fd);
  }

  hold(): void {
    try {
      // It is refused only while the writer recycles the file, whose name is gone by then.
      tryLock(this.#fd, { shared: true });
    } catch {
      // A file system without locks has no writer (W6).
    }
  }

  isHeld(): boolean {
    return !tryLock(this.#fd);
  }
}

/** The real file system, over node:fs. Needs hard links and directories that can be synced (Linux, macOS). */
export const nodeFileSystem: FileSystem = {
  async open(path: string, access: FileAccess): Promise<LogFile> {
    const flags = FLAGS[access];
    return new NodeFile(await openFile(path, flags, 0o640), flags);
  },
  link,
  unlink,
  list(dir: string): Promise<string[]> {
    return readdir(dir);
  },
  async makeDirectory(dir: string): Promise<void> {
    const first = await mkdir(dir, { recursive: true, mode: 0o750 });
    if (first === undefined) return;
    // Each new name stands in the directory above it, and is durable only once that one is synced.
    const top = dirname(resolve(first));
    for (let path = dirname(resolve(dir)); ; path = dirname(path)) {
      await syncDirectory(path);
      if (path === top) break;
    }
  },
  syncDirectory,
  lock(dir: string): Promise<DirectoryLock> {
    return lockDirectory(dir);
  },
};

async function syncDirectory(dir: string): Promise<void> {
  const handle = await open(dir, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
