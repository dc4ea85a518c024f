import {
  closeSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { usageError } from "@raftkv/base/command";
import { waitUntil } from "./wait.js";

const LOCK_FILE = "cluster.lock";
const LOCK_WAIT_MS = 10_000;

function isStillThere(path: string, fd: number): boolean {
  try {
    return statSync(path).ino === fstatSync(fd).ino;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}

/** Returns the locked file, or null if another process holds it. The kernel releases the locks of dead processes. */
export function tryOpenLocked(path: string, tryLock: (fd: number) => boolean): number | null {
  const fd = openSync(path, "a+");
  try {
    // A holder deletes the file before unlocking it. If we opened the file just before that, we have locked a deleted
    // file, which excludes nobody. `isStillThere` detects that case.
    if (tryLock(fd) && isStillThere(path, fd)) {
      ftruncateSync(fd, 0);
      writeSync(fd, String(process.pid));
      return fd;
    }
  } catch (error) {
    closeSync(fd);
    throw error;
  }
  closeSync(fd);
  return null;
}

/** Formats the holder's pid for an error message, or returns "" if the lock file has been deleted meanwhile. */
function holderOf(path: string): string {
  try {
    return ` (pid ${readFileSync(path, "utf8").trim()})`;
  } catch {
    return "";
  }
}

/** Runs `body` while no other command can change the cluster. The directory must exist. May throw CLUSTER_BUSY. */
export async function withClusterLock<T>(directory: string, body: () => Promise<T> | T): Promise<T> {
  const path = join(directory, LOCK_FILE);
  // This is a native module, so only commands that change a cluster load it.
  const { tryLock } = await import("@raftkv/node/internal/platform");
  let fd: number | null = null;
  const locked = await waitUntil(
    () => {
      fd = tryOpenLocked(path, tryLock);
      return fd !== null;
    },
    { limitMs: LOCK_WAIT_MS, everyMs: 20 },
  );
  if (!locked || fd === null) {
    throw usageError(`another raftkv command${holderOf(path)} is changing ${directory}`, "CLUSTER_BUSY");
  }
  try {
    return await body();
  } finally {
    rmSync(path, { force: true });
    closeSync(fd);
  }
}
