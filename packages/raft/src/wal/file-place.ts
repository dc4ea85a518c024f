import { fstat } from "node:fs";
import type { BigIntStats } from "node:fs";
import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { setTimeout } from "@raftkv/base/timers";

/** The time for which a path may be missing, as when a directory is renamed and a link is then put in its place. */
const MISSING_MS = 250;
const EXACT = { bigint: true } as const;

/** Returns a file's device and inode, or "missing". Any other error proves nothing, and gives null. */
function identityOf(stats: Promise<BigIntStats>): Promise<string | null> {
  return stats.then(
    ({ dev, ino }) => `${dev}:${ino}`,
    ({ code }: NodeJS.ErrnoException) => (code === "ENOENT" || code === "ENOTDIR" ? "missing" : null),
  );
}

/** Tells whether a path still leads to a file that is open. What is written to any other file is lost (W16). */
export interface FilePlace {
  /** @throws if the file was deleted, moved or replaced. */
  verify(): Promise<void>;
}

/** Records the path and inode of a newly opened file. `verify` ignores either if it is already wrong now. */
export async function placeOf(fd: number, givenPath: string): Promise<FilePlace> {
  const path = resolve(givenPath);
  const ofOpenFile = () => identityOf(promisify(fstat)(fd, EXACT));
  const opened = await ofOpenFile();
  const first = await identityOf(stat(path, EXACT));
  const hasInodes = opened !== null && opened === first;

  async function isAt(candidate: string): Promise<boolean> {
    const found = await identityOf(stat(candidate, EXACT));
    if (found === "missing") return first === "missing";
    // The open file's inode is read again, because some file systems renumber a file while it is open.
    return !hasInodes || found === null || found === opened || found === (await ofOpenFile());
  }
  return {
    async verify() {
      // Both paths are tried: the relative one survives a renamed working directory, and the absolute one a `chdir`.
      if ((await isAt(path)) || (await isAt(givenPath))) return;
      await new Promise<void>((wake) => setTimeout(wake, MISSING_MS));
      if (await isAt(path)) return;
      const advice = "start the node again once its files are in place, and stop it before you move them";
      throw new Error(`${path} was deleted, moved or replaced while it was in use; ${advice}`);
    },
  };
}
