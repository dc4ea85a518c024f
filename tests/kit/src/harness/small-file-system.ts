import { spawnSync } from "node:child_process";
import { closeSync, ftruncateSync, mkdirSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { statfs, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { atExit } from "../at-exit.js";

const BALLAST = "ballast";

/** A real file system of a few MiB, mounted for a test. */
export interface SmallFileSystem {
  readonly kind: "ext4" | "tmpfs";
  readonly path: string;
  /** Fills the file system until only `leftBytes` are free. */
  fill(leftBytes: number): Promise<void>;
  /** Frees the space that `fill` took. */
  empty(): void;
  /** Unmounts the file system and deletes its contents. */
  remove(): void;
}

/** Mounts an ext4 image, or a tmpfs as a fallback. This needs root. On failure, returns the reason as a string. */
export function mountSmallFileSystem(mib: number): SmallFileSystem | string {
  if (process.platform !== "linux")
    return `mounting a small file system is for Linux, this is ${process.platform}`;
  const dir = mkdtempSync(join(tmpdir(), "raftkv-small-"));
  const path = join(dir, "mounted");
  mkdirSync(path);
  const image = join(dir, "image");
  const file = openSync(image, "w");
  ftruncateSync(file, mib * 1024 * 1024);
  closeSync(file);
  const remove = (): void => {
    // A node that has just been killed may still have files open. BusyBox knows only the short form of `--lazy`.
    run("umount", "-l", path);
    rmSync(dir, { recursive: true, force: true });
    leaveAtExit();
  };
  const leaveAtExit = atExit(remove);
  const mounted = (kind: SmallFileSystem["kind"]): SmallFileSystem => ({
    kind,
    path,
    fill: async (leftBytes) => {
      const { bavail, bsize } = await statfs(path);
      const taken = bavail * bsize - leftBytes;
      const ballast = join(path, BALLAST);
      // fallocate is preferred, because writing a GiB would take longer than the fault lasts.
      if (taken > 0 && !run("fallocate", "--length", String(taken), ballast))
        await writeFile(ballast, Buffer.alloc(taken, "x"));
    },
    empty: () => rmSync(join(path, BALLAST), { force: true }),
    remove,
  });
  // No blocks are reserved for root, so a test run as root hits the same limit as an unprivileged node.
  if (run("mkfs.ext4", "-q", "-F", "-m", "0", image) && run("mount", "-o", "loop", image, path))
    return mounted("ext4");
  if (run("mount", "-t", "tmpfs", "-o", `size=${mib}m`, "tmpfs", path)) return mounted("tmpfs");
  remove();
  return "a small file system cannot be mounted here: that takes root and the right to mount";
}

function run(command: string, ...args: readonly string[]): boolean {
  return spawnSync(command, args, { stdio: "ignore" }).status === 0;
}
