import { execFile } from "node:child_process";
import type { StatsFs } from "node:fs";
import { stat, statfs } from "node:fs/promises";
import { promisify } from "node:util";
import { performance } from "../bytes/timers.js";

/** The room of a file system. Unlike in `fs.statfs`, `bsize` is the unit in which the blocks are counted. */
export interface FileSystemSpace {
  readonly bsize: number;
  readonly blocks: number;
  /** Free for whoever is not privileged. */
  readonly bavail: number;
  /** Nobody could tell the unit, and the file system is of a kind where it may be another one. */
  readonly isGuessed?: boolean;
}

const USUAL_BLOCK_BYTES = 4_096;
/** ext2 to ext4, XFS, Btrfs, tmpfs and overlayfs, by their numbers in statfs(2). With blocks of the usual size nobody need be asked. */
const LOCAL_TYPES = new Set([0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630]);
/** FUSE, which virtiofs is too, and what Docker Desktop lays over it: their `f_bsize` is a size for transfers, often 1 MiB. */
const SHARED_TYPES = new Set([0x65735546, 0x6a656a63]);
const ASK_MS = 5_000;
/** `stat` may have failed for a reason that passes, as too many open files. */
const ASK_AGAIN_MS = 60_000;

/** What `stat` has said, by device and `f_bsize`. */
const asked = new Map<string, { readonly unit: Promise<number | null>; readonly atMs: number }>();

/**
 * Linux counts blocks in `f_frsize`. `f_bsize` is mostly the same, and 256 times as much on Docker Desktop's mounts. Where Node.js
 * does not tell `frsize`, as 20 and 22 do not, stat(1) is asked once. macOS and the BSDs count in `f_bsize`.
 */
export async function fileSystemSpace(path: string): Promise<FileSystemSpace> {
  const told: StatsFs & { readonly frsize?: number } = await statfs(path);
  const { bavail, blocks, bsize, frsize = 0, type } = told;
  if (process.platform !== "linux" || (frsize === 0 && bsize === USUAL_BLOCK_BYTES && LOCAL_TYPES.has(type)))
    return { bsize, blocks, bavail };
  const unit = frsize > 0 ? frsize : await unitOf(path, bsize);
  if (unit !== null) return { bsize: unit, blocks, bavail };
  if (!SHARED_TYPES.has(type) || bsize <= USUAL_BLOCK_BYTES) return { bsize, blocks, bavail };
  // Too little refuses writes early; too much ends the node on a full disk (W12).
  return { bsize: USUAL_BLOCK_BYTES, blocks, bavail, isGuessed: true };
}

async function unitOf(path: string, bsize: number): Promise<number | null> {
  const key = `${(await stat(path)).dev}/${bsize}`;
  const known = asked.get(key);
  if (known !== undefined) {
    const unit = await known.unit;
    if (unit !== null || performance.now() - known.atMs < ASK_AGAIN_MS) return unit;
  }
  const unit = askStat(path);
  asked.set(key, { unit, atMs: performance.now() });
  return unit;
}

/** Null when there is no `stat`, or it gives no answer. */
async function askStat(path: string): Promise<number | null> {
  try {
    const { stdout } = await promisify(execFile)("stat", ["-f", "-c", "%S %s", "--", path], {
      timeout: ASK_MS,
    });
    // %S is the unit, but versions of the Rust coreutils have the two the wrong way round. No transfer is smaller than a block.
    const sizes = /^([1-9]\d*) ([1-9]\d*)$/.exec(stdout.trim());
    return sizes === null ? null : Math.min(Number(sizes[1]), Number(sizes[2]));
  } catch {
    return null;
  }
}
