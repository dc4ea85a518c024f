import { existsSync, readdirSync, renameSync, rmdirSync } from "node:fs";
import { basename, join } from "node:path";
import { DataDirectoryError } from "../base/errors.js";
import type { NodeOptions } from "../settings/node-options.js";
import { syncDirectory } from "./records/durable-file.js";
import {
  createDirectory,
  membersAtStart,
  newRecord,
  readRecord,
  recordPath,
  saveRecord,
} from "./identity.js";

// Moves the files of a node with a damaged log aside, so that the node can rejoin its cluster as a new, empty server.
// The data directory is often a mount point, and may hold certificates, so the node's files are moved one by one into a
// subdirectory. The caller must hold the directory lock.

const PREFIX = "damaged-";
/** A restore sets a node's data aside in a directory whose name begins like this. */
export const BEFORE_RESTORE = "before-restore-";
const STAYS = new Set(["LOCK", "lost+found", "restoring"]);

function retiredPath(dataDir: string): string {
  return join(dataDir, "node.json.damaged");
}

/** Gives up the server's identity. This comes first, because the server must never start with a part of its log (R25). */
export function beginMoveAside(dataDir: string): void {
  renameSync(recordPath(dataDir), retiredPath(dataDir));
  syncDirectory(dataDir);
}

export function isMovingAside(dataDir: string): boolean {
  return existsSync(retiredPath(dataDir));
}

/**
 * Moves the old server's files away, and creates a new server that may join only the same cluster. After a crash, the
 * next start calls this function again.
 * @returns the directory that holds the old files.
 */
export function finishMoveAside(options: NodeOptions): string {
  const { dataDir, name } = options;
  const { clusterId, serverId } = readRecord(dataDir, retiredPath(dataDir));
  const aside = join(dataDir, `${PREFIX}${serverId}`);
  createDirectory(aside);
  if (!existsSync(recordPath(dataDir))) {
    for (const part of ["wal", "groups"])
      moveContents(join(dataDir, part), join(aside, part), `${PREFIX}${serverId}`);
    const record = newRecord(name, membersAtStart(options), { start: "join" });
    saveRecord(dataDir, clusterId === null ? record : { ...record, rejoins: clusterId });
  }
  renameSync(retiredPath(dataDir), join(aside, "node.json"));
  syncDirectory(aside);
  syncDirectory(dataDir);
  return aside;
}

/** Lists the folders of data that was set aside, relative to the data directory. A running node reads none of them. */
export function setAsideFolders(dataDir: string): string[] {
  return ["", "wal", "groups"].flatMap((part) => {
    try {
      return readdirSync(join(dataDir, part))
        .filter(isSetAside)
        .map((name) => join(part, name));
    } catch {
      // The status must answer even if the disk does not.
      return [];
    }
  });
}

function isSetAside(name: string): boolean {
  return name.startsWith(PREFIX) || name.startsWith(BEFORE_RESTORE);
}

/** Returns where a node's folder is. If the node was set aside, one on a disk of its own has stayed on that disk. */
export function partOf(dataDir: string, part: "wal" | "groups"): string {
  const stayed = join(dataDir, "..", part, basename(dataDir));
  return isSetAside(basename(dataDir)) && existsSync(stayed) ? stayed : join(dataDir, part);
}

/** Moves the entries of `from` to `to`. If `from` is on a disk of its own, they go to its subdirectory `fallback`, if any. */
export function moveContents(from: string, to: string, fallback: string | null): void {
  if (!existsSync(from)) return;
  const moveTo = (target: string, move: (from: string, to: string) => void = renameSync): void => {
    createDirectory(target);
    for (const name of readdirSync(from).filter((one) => !STAYS.has(one) && !isSetAside(one)))
      move(join(from, name), join(target, name));
    syncDirectory(target);
  };
  try {
    moveTo(to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
    if (fallback === null)
      throw new DataDirectoryError(
        "UNFINISHED",
        `${from} is on another disk than ${to}: move its contents there, and run the command again`,
      );
    moveTo(join(from, fallback), moveOnOneDisk);
  }
  syncDirectory(from);
}

/** Renames a file or a directory. overlayfs cannot rename a directory of an image's layer, so that goes file by file. */
function moveOnOneDisk(from: string, to: string): void {
  try {
    renameSync(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EXDEV") throw error;
    const names = readdirSync(from);
    createDirectory(to);
    for (const name of names) moveOnOneDisk(join(from, name), join(to, name));
    syncDirectory(to);
    rmdirSync(from);
  }
}
