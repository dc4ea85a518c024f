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
import { ConfigurationError } from "../settings/settings.js";

/** What the next start would meet again, but for EROFS: a disk is read-only while it is checked. In /proc it is ENOENT. */
const DENIALS = new Set(["EACCES", "EPERM", "EROFS", "ENOTDIR", "ENOENT", "ELOOP", "ENAMETOOLONG"]);
const READ_AND_WRITE = constants.R_OK | constants.W_OK | constants.X_OK;

/**
 * Whether a node can keep its data there, before anything is made: where no directory can be, as in /proc, Node.js never ends trying.
 * Permissions alone do not tell (root, read-only and pseudo file systems): so something is made there, and removed.
 * @returns the nearest directory that is there.
 * @throws {ConfigurationError} this user cannot. @throws what a disk says that is full or fails, as it is: that may pass.
 */
export function demandWritable(dataDir: string, setting = "--data-dir"): string {
  let at = dataDir;
  while (!existsSync(at)) at = dirname(at);
  const demand = (what: string, act: () => void, mayBeMissing: boolean): void => {
    const code = denialOf(act);
    if (code === null || (code === "ENOENT" && mayBeMissing)) return;
    const allowed = `a directory that this user can make and write to: ${what} fails with ${code}`;
    throw new ConfigurationError(setting, dataDir, allowed, { mayPass: code === "EROFS" });
  };
  const making = at === dataDir ? "making one" : `making one in ${at}`;
  const probe = join(at, `.raftkv-check-${randomBytes(6).toString("hex")}`);
  const makeOne = (): void => {
    mkdirSync(probe);
    rmdirSync(probe);
  };
  demand(making, makeOne, false);
  for (const name of ["wal", "groups"])
    demand(`writing to ${name}`, () => accessSync(join(dataDir, name), READ_AND_WRITE), true);
  // A node that ran as root for once has left a segment that it cannot read as itself.
  for (const name of ["node.json", ...logFiles(dataDir)])
    demand(`opening ${name}`, () => closeSync(openSync(join(dataDir, name), "r")), true);
  return at;
}

/** Null: it was done. */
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

/** What else is there is not the node's: on a disk of its own the log has a `lost+found` beside it, which is root's. */
function logFiles(dataDir: string): readonly string[] {
  const directory = join(dataDir, "wal");
  const names = existsSync(directory) ? readdirSync(directory) : [];
  return names.filter((name) => name === "LOCK" || name.endsWith(".wal")).map((name) => join("wal", name));
}
