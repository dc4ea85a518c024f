import { randomBytes } from "node:crypto";
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  rmdirSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { ConfigurationError } from "../../settings/settings.js";

/** The errors that mean "not writable". ENOENT is among them because that is how writing in /proc fails. */
const DENIALS = new Set(["EACCES", "EPERM", "EROFS", "ENOTDIR", "ENOENT", "ELOOP", "ENAMETOOLONG"]);
const READ_AND_WRITE = constants.R_OK | constants.W_OK | constants.X_OK;

/**
 * Checks that a node can store data in `dataDir`. Call this before a recursive mkdir, which loops forever in places
 * such as /proc. The check creates and removes a directory, because permission bits give the wrong answer for the root
 * user and on read-only or pseudo file systems.
 * @returns `dataDir` or its nearest existing ancestor.
 * @throws {ConfigurationError} if this user cannot write there. Errors from a full or failing disk are rethrown.
 */
export function requireWritable(dataDir: string, setting = "--data-dir"): string {
  let nearestDir = dataDir;
  while (!existsSync(nearestDir)) nearestDir = dirname(nearestDir);
  const requireAllowed = (what: string, act: () => void, mayBeMissing: boolean): void => {
    const code = denialOf(act);
    if (code === null || (code === "ENOENT" && mayBeMissing)) return;
    const allowed = `a directory that this user can make and write to: ${what} fails with ${code}`;
    throw new ConfigurationError(setting, dataDir, allowed, { mayPass: code === "EROFS" });
  };
  const making = nearestDir === dataDir ? "making one" : `making one in ${nearestDir}`;
  const probe = join(nearestDir, `.raftkv-check-${randomBytes(6).toString("hex")}`);
  const makeAndRemoveProbe = (): void => {
    mkdirSync(probe);
    rmdirSync(probe);
  };
  requireAllowed(making, makeAndRemoveProbe, false);
  for (const name of ["wal", "groups"])
    requireAllowed(`writing to ${name}`, () => accessSync(join(dataDir, name), READ_AND_WRITE), true);
  // Try to open the files, because a node that was once run as root may have left some that this user cannot read.
  for (const name of ["node.json", ...logFiles(dataDir)])
    requireAllowed(`opening ${name}`, () => closeSync(openSync(join(dataDir, name), "r")), true);
  return nearestDir;
}

function denialOf(act: () => void): string | null {
  try {
    act();
    return null;
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (DENIALS.has(code)) return code;
    throw error;
  }
}

/** Lists only the log's own files, because on a separate disk `wal` also contains a `lost+found` owned by root. */
function logFiles(dataDir: string): readonly string[] {
  const directory = join(dataDir, "wal");
  const names = existsSync(directory) ? readdirSync(directory) : [];
  return names.filter((name) => name === "LOCK" || name.endsWith(".wal")).map((name) => join("wal", name));
}
