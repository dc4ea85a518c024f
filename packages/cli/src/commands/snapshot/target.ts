import { randomBytes } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { open, rename } from "node:fs/promises";
import type { FileHandle } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Context } from "@raftkv/base/command";
import { removingAfterwards } from "@raftkv/launcher";
import { usageError } from "@raftkv/base/command";
import { linkTarget } from "../../base/link-target.js";
import { fileArgument } from "../../input/directory-argument.js";
import { requireReader } from "../../output/reader-gone.js";

/** Where `snapshot save` writes. */
export interface SnapshotTarget {
  /** The file's absolute path, or `-` for standard output. */
  readonly path: string;
  /** Runs `body`, and completes the output if `body` succeeds. */
  fill<T>(body: (write: (piece: Buffer) => Promise<void>) => Promise<T>): Promise<T>;
}

const SYNC_BYTES = 16 * 1024 * 1024;
const STANDARD_OUTPUT = ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];
/** A descriptor that the shell has opened. It cannot be replaced by a rename, even if it leads to a regular file. */
const DESCRIPTOR = /^\/(?:dev|proc\/self)\/fd\/\d+$/;

/** @throws {CliError} BAD_OUTPUT or FILE_EXISTS. */
export function snapshotTarget(context: Context, file: string, force: boolean): SnapshotTarget {
  if (STANDARD_OUTPUT.includes(file)) return standardOutput(context);
  const path = fileArgument(context, "FILE", file);
  const stats = existsSync(path) ? statSync(path) : null;
  if (stats !== null && (stats.isFIFO() || (stats.isFile() && DESCRIPTOR.test(path))))
    return directTarget(path);
  const requireWritable = (): void => {
    if (!existsSync(path)) return;
    const currentStats = statSync(path);
    // Only a regular file may be replaced, because the final rename would also replace a device such as `/dev/null`.
    if (!currentStats.isFile())
      throw usageError(
        `${file} is ${currentStats.isDirectory() ? "a directory" : "not a regular file"}: give a file name`,
        "BAD_OUTPUT",
      );
    if (!force)
      throw usageError(`${file} exists: choose another file, or use --force to replace it`, "FILE_EXISTS");
  };
  requireWritable();
  return { path, fill: async (body) => atomicFile(await linkTarget(path), requireWritable).fill(body) };
}

function standardOutput(context: Context): SnapshotTarget {
  const { out } = context;
  if (out.isTTY === true)
    throw usageError(
      "a snapshot is binary, and standard output is a terminal: pipe it, or name a file",
      "BAD_OUTPUT",
    );
  requireReader(context);
  const write = (piece: Buffer): Promise<void> =>
    new Promise((resolve, reject) => out.write(piece, (error) => (error ? reject(error) : resolve())));
  return { path: "-", fill: (body) => body(write) };
}

/** Writes straight to a named pipe or a descriptor, without a temporary file. */
function directTarget(path: string): SnapshotTarget {
  return {
    path,
    fill: (body) =>
      withOpen(path, "w", async (file) => {
        const result = await body((piece) => file.writeFile(piece));
        if ((await file.stat()).isFile()) await file.sync();
        return result;
      }),
  };
}

/** The file appears only once it is complete and synced. */
function atomicFile(path: string, requireWritable: () => void): SnapshotTarget {
  // The name is random rather than based on the pid, because pids repeat across containers.
  const temporary = join(dirname(path), `.${basename(path)}.${randomBytes(6).toString("hex")}.tmp`);
  return {
    path,
    fill: (body) =>
      removingAfterwards(temporary, async () => {
        const result = await withOpen(temporary, "wx", (file) => fillSynced(file, body));
        // A file of that name may have appeared during the download.
        requireWritable();
        await rename(temporary, path);
        // Windows cannot sync a directory.
        if (process.platform !== "win32") await withOpen(dirname(path), "r", (directory) => directory.sync());
        return result;
      }),
  };
}

/** Syncs run beside the download, so that the last one has little left to do. */
async function fillSynced<T>(
  file: FileHandle,
  body: (write: (piece: Buffer) => Promise<void>) => Promise<T>,
): Promise<T> {
  let syncs = Promise.resolve();
  let unsyncedBytes = 0;
  const result = await body(async (piece) => {
    await file.writeFile(piece);
    if ((unsyncedBytes += piece.length) < SYNC_BYTES) return;
    unsyncedBytes = 0;
    syncs = syncs.then(() => file.datasync());
    // The error is thrown at the end, because the kernel reports it to only one sync.
    syncs.catch(() => undefined);
  });
  await syncs;
  await file.sync();
  return result;
}

async function withOpen<T>(path: string, flags: string, body: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await open(path, flags, 0o600).catch((error: unknown) => {
    throw usageError(`cannot create a file there: ${(error as Error).message}`, "BAD_OUTPUT");
  });
  try {
    return await body(file);
  } finally {
    await file.close();
  }
}
