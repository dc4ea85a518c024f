/** A callback that is called exactly once, and never synchronously. */
export type Completion = (error: Error | null) => void;

/**
 * `create` creates or truncates the file. With `synced`, `writev` also syncs on platforms that support this, and
 * `datasync` then does nothing. Other platforms need `datasync`, so the caller must always call it.
 */
export type FileAccess = "read" | "write" | "create" | "synced";

/**
 * An open file. The hot-path methods, `writev` and `datasync`, take callbacks because those are cheaper than promises.
 * System errors are passed on with their `code`.
 */
export interface LogFile {
  /** Writes the buffers consecutively at `position`. The write may be short (W9). */
  writev(
    buffers: readonly Buffer[],
    position: number,
    done: (error: Error | null, bytesWritten: number) => void,
  ): void;
  /** Flushes the data and the file size to disk, like fdatasync. */
  datasync(done: Completion): void;
  /** Flushes the data and all metadata to disk, like fsync. */
  sync(): Promise<void>;
  /** Fills `target` from `position` and returns the bytes read. A short read means the end of the file. */
  read(target: Buffer, position: number): Promise<number>;
  truncate(bytes: number): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
  /** Called by readers of a live log. Until this file is closed, the writer will not reuse it (W13). */
  hold?(): void;
  /** Whether a reader has called `hold`. This file must be open for writing. */
  isHeld?(): boolean;
  /** @internal Rejects if the path of a `synced` file no longer leads to it. Its `datasync` then fails too (W16). */
  verifyPlace?(): Promise<void>;
}

/** A lock that is held until it is released or the process dies (W6). */
export interface DirectoryLock {
  release(): Promise<void>;
}

/** The log's interface to the operating system. Tests substitute a disk that loses unsynced data. */
export interface FileSystem {
  open(path: string, access: FileAccess): Promise<LogFile>;
  /** Creates a hard link. Fails with EEXIST if `newPath` exists (W4). */
  link(path: string, newPath: string): Promise<void>;
  unlink(path: string): Promise<void>;
  /** Returns the names in `dir`, in any order. */
  list(dir: string): Promise<string[]>;
  /** Durably creates `dir` and any missing parents. */
  makeDirectory(dir: string): Promise<void>;
  /** Makes all earlier links, renames and unlinks in `dir` durable. */
  syncDirectory(dir: string): Promise<void>;
  /** @throws {WalLockedError} if another writer holds the lock. */
  lock(dir: string): Promise<DirectoryLock>;
}

/** Writes all of `buffers`, continuing after short writes (W9). */
export function writeFully(
  file: LogFile,
  buffers: readonly Buffer[],
  position: number,
  done: Completion,
): void {
  writeRest(file, buffers, bytesOf(buffers), position, done);
}

function writeRest(
  file: LogFile,
  buffers: readonly Buffer[],
  bytes: number,
  position: number,
  done: Completion,
): void {
  file.writev(buffers, position, (error, written) => {
    if (error !== null) done(error);
    else if (written >= bytes) done(null);
    else if (written === 0) done(new Error(`a write of ${bytes} bytes wrote nothing`));
    else writeRest(file, dropFront(buffers, written), bytes - written, position + written, done);
  });
}

export function bytesOf(buffers: readonly Buffer[]): number {
  let bytes = 0;
  for (const buffer of buffers) bytes += buffer.length;
  return bytes;
}

function dropFront(buffers: readonly Buffer[], bytes: number): Buffer[] {
  const rest: Buffer[] = [];
  let left = bytes;
  for (const buffer of buffers) {
    if (left < buffer.length) rest.push(left === 0 ? buffer : buffer.subarray(left));
    left = Math.max(0, left - buffer.length);
  }
  return rest;
}

export function writeAll(file: LogFile, buffers: readonly Buffer[], position: number): Promise<void> {
  return new Promise((resolve, reject) => {
    writeFully(file, buffers, position, (error) => (error === null ? resolve() : reject(error)));
  });
}
