// The steps by which a restore or a recovery gives a stopped node other data: it builds the new store beside the old
// one, sets the old data aside, and writes node.json last.
import { existsSync, lchownSync, readdirSync, renameSync, rmSync, rmdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { nodeFileSystem } from "raft-ts";
import { DataDirectoryError } from "../base/errors.js";
import { drillOf, endDrill, hasDrill } from "../data-dir/drill.js";
import { syncDirectory } from "../data-dir/records/durable-file.js";
import { createDirectory, openRecordOf, recordPath } from "../data-dir/identity.js";
import { demandMounted } from "../data-dir/disks/mount-marker.js";
import { BEFORE_RESTORE, moveContents } from "../data-dir/move-aside.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import { CLONE_FILE } from "../data-dir/records/clone-file.js";
import { RECOVERED_FILE } from "../data-dir/records/recovered-file.js";
import { hasOrigin, restoringOf, stagedOf } from "../data-dir/restored.js";
import { requireWritable } from "../data-dir/disks/writable-directory.js";
import type { NodeOptions } from "../settings/node-options.js";
import { ConfigurationError } from "../settings/settings.js";

/**
 * The files that a restore moves aside, in order. The identity (node.json) comes first, because the old server must
 * never start with a part of its log (R25).
 */
export const NODE_FILES = [
  "node.json",
  "node.json.damaged",
  "floors.json",
  "addresses.json",
  "quarantine.json",
  "root-reset.json",
  RECOVERED_FILE,
  CLONE_FILE,
];

/**
 * Runs `work` while no node can start in the directory.
 * @throws {WalLockedError} if the node is running.
 */
export async function replacingData<T>({ dataDir, name }: NodeOptions, work: () => Promise<T>): Promise<T> {
  demandMounted(dataDir);
  const nearestExistingDir = requireWritable(dataDir);
  requireNamed({ dataDir, name }, recordIn(dataDir));
  const outermostCreated = createDirectory(join(dataDir, "wal"));
  const locked = async (directory: string, inner: () => Promise<T>): Promise<T> => {
    createDirectory(join(directory, "wal"));
    const lock = await nodeFileSystem.lock(join(directory, "wal"));
    try {
      return await inner();
    } finally {
      await lock.release();
    }
  };
  try {
    return await locked(dataDir, async () => (hasDrill(dataDir) ? locked(drillOf(dataDir), work) : work()));
  } finally {
    chownToServiceUser(nearestExistingDir, dataDir, outermostCreated);
  }
}

export function requireNamed(
  { dataDir, name }: Pick<NodeOptions, "dataDir" | "name">,
  record: NodeRecord | null,
): void {
  if (record !== null && record.name !== name)
    throw new ConfigurationError("--name", name, `"${record.name}", whose data ${dataDir} holds`);
}

/** `putBack` notes the name of its folder here, before it moves anything out of that. */
export const marksOf = (dataDir: string): string => join(restoringOf(dataDir), "putting-back");

export function markedFolders(dataDir: string): string[] {
  return existsSync(marksOf(dataDir)) ? readdirSync(marksOf(dataDir)).map((name) => join(dataDir, name)) : [];
}

/** While a marked folder still has its node.json, that server's data is in two places, and must not be moved. */
export function requireNonePutBack(dataDir: string): void {
  for (const record of markedFolders(dataDir).flatMap((folder) => recordIn(folder) ?? []))
    throw new DataDirectoryError(
      "UNFINISHED",
      `\`raftkv recover --rejoin ${record.clusterId}\` has not finished in ${dataDir}: run it again first`,
    );
}

export function beginStaging(dataDir: string): void {
  requireNonePutBack(dataDir);
  endStaging(dataDir);
  createDirectory(restoringOf(dataDir));
}

export function endStaging(dataDir: string): void {
  for (const folder of [restoringOf(dataDir), stagedOf(dataDir)])
    rmSync(folder, { recursive: true, force: true });
  // If the work has failed, the empty folder keeps the next start from founding an empty cluster.
  if (!hasOrigin(recordIn(dataDir))) createDirectory(restoringOf(dataDir));
}

/** Reads node.json. Returns null if it is missing or damaged, since damage is a reason to restore. */
export function recordIn(dataDir: string): NodeRecord | null {
  try {
    return openRecordOf(dataDir);
  } catch {
    return null;
  }
}

/** Lists the log segments and store folders. Both are checked, because a witness has only a log. */
function namesOfData(dataDir: string): string[] {
  const parts = ["wal", "groups"].map((part) => join(dataDir, part)).filter((path) => existsSync(path));
  return parts.flatMap((path) => readdirSync(path)).filter((name) => /^\d+$|\.wal$/.test(name));
}

/** Empties the data directory. Returns where its data went, or null if it held none of a cluster. */
export function setAside(dataDir: string): string | null {
  requireNonePutBack(dataDir);
  endDrill(dataDir);
  // The name is noted in `restoring`, so that an interrupted call is continued, and the data ends up in one place.
  createDirectory(restoringOf(dataDir));
  const noted = readdirSync(restoringOf(dataDir)).find((one) => one.startsWith(BEFORE_RESTORE));
  // node.json is moved first, so a name that is noted beside one is left over from earlier data.
  const begun = existsSync(recordPath(dataDir)) ? undefined : noted;
  if (noted !== undefined && begun === undefined) rmdirSync(join(restoringOf(dataDir), noted));
  const name = begun ?? `${BEFORE_RESTORE}${new Date().toISOString().replaceAll(":", "")}`;
  createDirectory(join(restoringOf(dataDir), name));
  const aside = join(dataDir, name);
  const oldRecord = recordIn(dataDir);
  const hasData = oldRecord === null ? namesOfData(dataDir).length > 0 : oldRecord.clusterId !== null;
  createDirectory(aside);
  for (const file of NODE_FILES)
    if (existsSync(join(dataDir, file))) renameSync(join(dataDir, file), join(aside, file));
  syncDirectory(aside);
  syncDirectory(dataDir);
  for (const part of ["wal", "groups"]) moveContents(join(dataDir, part), join(aside, part), name);
  if (hasData || begun !== undefined) return aside;
  rmSync(aside, { recursive: true });
  return null;
}

/**
 * If run as root, changes the owner of the restored files. Root usually restores for a service that runs as the owner
 * of the data directory, or of the directory above it.
 */
function chownToServiceUser(
  nearestExistingDir: string,
  dataDir: string,
  outermostCreated: string | null,
): void {
  if (process.getuid?.() !== 0) return;
  const ownerCandidates = nearestExistingDir === dataDir ? [dataDir, dirname(dataDir)] : [nearestExistingDir];
  const owner = ownerCandidates.map((path) => statSync(path)).find(({ uid }) => uid !== 0);
  if (owner === undefined) return;
  const chownTree = (path: string): void => {
    lchownSync(path, owner.uid, owner.gid);
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (entry.isDirectory()) chownTree(join(path, entry.name));
      else lchownSync(join(path, entry.name), owner.uid, owner.gid);
    }
  };
  // If the restore created the data directory, everything that it created changes owner. Otherwise only the directory
  // itself and the node's own files do.
  if (outermostCreated !== null && nearestExistingDir !== dataDir) return chownTree(outermostCreated);
  lchownSync(dataDir, owner.uid, owner.gid);
  if (existsSync(recordPath(dataDir))) lchownSync(recordPath(dataDir), owner.uid, owner.gid);
  for (const part of ["wal", "groups", "restoring"])
    if (existsSync(join(dataDir, part))) chownTree(join(dataDir, part));
}
