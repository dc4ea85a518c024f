import { execFile } from "node:child_process";
import type { StatsFs } from "node:fs";
import { stat, statfs } from "node:fs/promises";
import { promisify } from "node:util";
import { performance } from "@raftkv/base/timers";

/** The size and free space of a file system. `bsize` is always the unit of the block counts. */
export interface FileSystemSpace {
  readonly bsize: number;
  readonly blocks: number;
  /** The number of blocks available to unprivileged users. */
  readonly bavail: number;
  /** The numbers of all inodes and of the free ones. Both are absent or 0 if the file system has no known limit. */
  readonly files?: number;
  readonly ffree?: number;
  /** True if the block size could not be determined and `bsize` is an assumption. */
  readonly isGuessed?: boolean;
}

const USUAL_BLOCK_BYTES = 4_096;
/** The statfs(2) types of ext2/3/4, XFS, Btrfs, tmpfs and overlayfs, where a 4 KiB `f_bsize` can be trusted. */
const LOCAL_TYPES = new Set([0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630]);
/** FUSE (including virtiofs) and Docker Desktop's overlay set `f_bsize` to their transfer size, often 1 MiB. */
const SHARED_TYPES = new Set([0x65735546, 0x6a656a63]);
const STAT_TIMEOUT_MS = 5_000;
/** A failed `stat` is retried after this long, since the cause may be temporary (too many open files). */
const STAT_RETRY_MS = 60_000;

const unitsByDevice = new Map<string, { readonly unit: Promise<number | null>; readonly atMs: number }>();

/**
 * Returns the space of the file system at `path`. macOS and the BSDs count blocks in units of `f_bsize`, but Linux uses
 * `f_frsize`. The two can differ: on Docker Desktop's mounts, `f_bsize` is 256 times as large. Node.js 20 and 22 do not
 * expose `frsize`, so this function may have to run stat(1) to get it.
 */
export async function fileSystemSpace(path: string): Promise<FileSystemSpace> {
  const stats: StatsFs & { readonly frsize?: number } = await statfs(path);
  const { bavail, blocks, bsize, ffree, files, frsize = 0, type } = stats;
  if (process.platform !== "linux") return { bsize, blocks, bavail };
  // Shared file systems may invent their numbers of inodes, which must not stop a node with free space.
  const counts = LOCAL_TYPES.has(type) ? { blocks, bavail, files, ffree } : { blocks, bavail };
  if (frsize === 0 && bsize === USUAL_BLOCK_BYTES && LOCAL_TYPES.has(type)) return { bsize, ...counts };
  const unit = frsize > 0 ? frsize : await unitOf(path, bsize);
  if (unit !== null) return { bsize: unit, ...counts };
  if (!SHARED_TYPES.has(type) || bsize <= USUAL_BLOCK_BYTES) return { bsize, ...counts };
  // Assume small blocks. A low estimate only rejects writes early, but a high one lets the disk fill up (W12).
  return { bsize: USUAL_BLOCK_BYTES, blocks, bavail, isGuessed: true };
}

async function unitOf(path: string, bsize: number): Promise<number | null> {
  const key = `${(await stat(path)).dev}/${bsize}`;
  const lastLookup = unitsByDevice.get(key);
  if (lastLookup !== undefined) {
    const unit = await lastLookup.unit;
    if (unit !== null || performance.now() - lastLookup.atMs < STAT_RETRY_MS) return unit;
  }
  const unit = askStat(path);
  unitsByDevice.set(key, { unit, atMs: performance.now() });
  return unit;
}

async function askStat(path: string): Promise<number | null> {
  try {
    const { stdout } = await promisify(execFile)("stat", ["-f", "-c", "%S %s", "--", path], {
      timeout: STAT_TIMEOUT_MS,
    });
    // Some versions of the Rust coreutils swap %S (block size) and %s (transfer size), so take the smaller number.
    const sizes = /^([1-9]\d*) ([1-9]\d*)$/.exec(stdout.trim());
    return sizes === null ? null : Math.min(Number(sizes[1]), Number(sizes[2]));
  } catch {
    return null;
  }
}
