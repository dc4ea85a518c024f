import { statSync } from "node:fs";
import type { Stats } from "node:fs";
import { join } from "node:path";
import { DataDirectoryError } from "../base/errors.js";

/** Checks that the current user owns the log. The node could not read a log segment created by another user. */
export function requireOwner(dataDir: string): void {
  // Check the owner of `wal`, because the data directory itself may be a volume owned by another user.
  const walStats = statOf(join(dataDir, "wal"));
  if (walStats === null) {
    const hint = statOf(join(dataDir, "data", "wal")) === null ? "" : `; ${join(dataDir, "data")} does`;
    throw new DataDirectoryError(
      "NO_DATA",
      `${dataDir} holds no node that has taken part in a cluster${hint}`,
    );
  }
  const { uid } = walStats;
  const currentUid = process.getuid?.() ?? uid;
  if (currentUid === uid) return;
  throw new DataDirectoryError(
    "FOREIGN_DATA",
    `${dataDir} belongs to the user with the id ${uid}, who runs the node: do this as that user, not as ${currentUid}`,
  );
}

/** Returns null if the path does not exist. Lack of permission throws, so that it is not mistaken for missing data. */
function statOf(path: string): Stats | null {
  try {
    return statSync(path, { throwIfNoEntry: false }) ?? null;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "EACCES") throw error;
    throw new DataDirectoryError("FOREIGN_DATA", `${message}: do this as the user that the node runs as`);
  }
}
