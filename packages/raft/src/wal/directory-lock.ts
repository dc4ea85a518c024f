import { open } from "node:fs/promises";
import { WalLockedError } from "./errors.js";
import { tryLock } from "./file-lock.js";
import type { DirectoryLock } from "./file-system.js";

/**
 * Takes a kernel lock on `<dir>/LOCK` (W6). The kernel releases the lock when the process dies, even by kill -9, but
 * not while the process is paused. The pid in the file is only for the error message, so a stale pid is harmless.
 * @throws {WalLockedError} if the lock is already held, in this process or another.
 */
export async function lockDirectory(dir: string): Promise<DirectoryLock> {
  const file = await open(`${dir}/LOCK`, "a+", 0o640);
  try {
    if (!tryLock(file.fd)) {
      const pid = Number.parseInt(await file.readFile("utf8"), 10);
      throw new WalLockedError(dir, Number.isSafeInteger(pid) ? pid : null);
    }
    await file.truncate(0);
    await file.write(`${process.pid}\n`);
  } catch (error) {
    await file.close();
    throw error;
  }
  return { release: () => file.close() };
}
