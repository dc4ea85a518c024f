// A restore into a node's own data directory, which leaves the node ready to start with its usual settings.
import { existsSync, lchownSync, readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { peekCheckpoint } from "@raftkv/store";
import { nodeFileSystem } from "raft-ts";
import { lineageIn } from "../backup/promise/record.js";
import { entryOf, readClusterFile } from "../data-dir/cluster-file.js";
import { syncDirectory } from "../data-dir/durable-file.js";
import { createDirectory, openRecordOf, recordPath, standbysOf } from "../data-dir/identity.js";
import type { NodeRecord } from "../data-dir/identity.js";
import { demandMounted } from "../data-dir/mount-marker.js";
import { BEFORE_RESTORE, moveContents } from "../data-dir/move-aside.js";
import { hasOrigin, restoringOf } from "../data-dir/restored.js";
import { requireWritable } from "../data-dir/writable-directory.js";
import { FIRST_GROUP } from "../group/open-group.js";
import { formatHostPort } from "../settings/host-port.js";
import { MEMBERS_ALLOWED, parseMembers } from "../settings/options.js";
import type { InitialMember, NodeOptions } from "../settings/options.js";
import { ConfigurationError } from "../settings/settings.js";
import { clusterOfFile, restoreSnapshot } from "./restore.js";
import type { RestoreOptions, Restored } from "./restore.js";

const GROUP = String(FIRST_GROUP);
/**
 * The files that a restore moves aside, in order. The identity (node.json) comes first, because the old server must
 * never start with a part of its log (R25).
 */
const OWN_FILES = ["node.json", "node.json.damaged", "floors.json", "quarantine.json", "root-reset.json"];

export interface RestoredNode extends Restored {
  /** The directory that holds the node's earlier data, or null if it had none. */
  readonly aside: string | null;
  /** The id of the cluster to which the node last belonged, or null if that is unknown. */
  readonly formerCluster: string | null;
  /** The highest revision that this node is known to have reached before, or 0. */
  readonly formerRevision: number;
  /** The members that begin without a vote. */
  readonly standbys: readonly string[];
}

export function formerClusterOf(options: NodeOptions): string | null {
  return recordIn(options.dataDir)?.clusterId ?? readClusterFile(options)?.clusterId ?? null;
}

/**
 * Checks early that the directory can be restored into, so that a long replay of a backup is not wasted.
 * @throws {WalLockedError} if the node is running.
 */
export async function requireStopped({ dataDir }: Pick<NodeOptions, "dataDir">): Promise<void> {
  demandMounted(dataDir);
  requireWritable(dataDir);
  const log = join(dataDir, "wal");
  // Root must not create a lock file that the node's user cannot open.
  if (existsSync(join(log, "LOCK"))) await (await nodeFileSystem.lock(log)).release();
}

/**
 * Returns the members that the node last knew, and otherwise those of its settings, which may date from the founding.
 * @throws {ConfigurationError} if neither names any, or if they differ in an address.
 */
export function membersToRestore(options: NodeOptions): readonly InitialMember[] {
  const { advertisePeer, dataDir, initialCluster, name } = options;
  const record = recordIn(dataDir);
  // An empty node's record only repeats its settings.
  const isEmpty = record === null || (record.clusterId === null && record.restored === null);
  const known =
    (isEmpty ? null : parseMembers(record.members.map(entryOf).join())) ??
    readClusterFile(options)?.members ??
    [];
  // A node that has been given another address is being restored elsewhere, so its old member list does not apply.
  const isItself = (member: InitialMember): boolean =>
    member.name === name && formatHostPort(member) === formatHostPort(advertisePeer);
  if (known.some(isItself)) {
    // Either the member has moved since the settings were written, or the operator has just corrected them.
    const isElsewhere = (listed: InitialMember): boolean =>
      known.some(
        (member) => member.name === listed.name && formatHostPort(member) !== formatHostPort(listed),
      );
    if (!initialCluster.some(isElsewhere)) return known;
    const listOf = (list: readonly InitialMember[]): string =>
      list.map((member) => entryOf({ ...member, peer: formatHostPort(member) })).join();
    const choice = `the members with their addresses, because the settings have ${listOf(initialCluster)}, but ${name} last knew ${listOf(known)}`;
    throw new ConfigurationError("--initial-cluster", null, choice);
  }
  if (initialCluster.length > 0) return initialCluster;
  throw new ConfigurationError("--initial-cluster", null, MEMBERS_ALLOWED);
}

/**
 * Restores a stopped node in place. Its earlier data is set aside, and only after the snapshot has proved sound.
 * @param approve throws to cancel. It gets the snapshot's cluster id, and the ids of the node's own cluster and of
 * those from which that one was restored (B15).
 * @throws {WalLockedError} if the node is running, and the errors of `restoreSnapshot`.
 */
export async function restoreNode(
  options: NodeOptions,
  restore: Omit<RestoreOptions, "targets">,
  approve?: (source: string, lineage: readonly string[]) => void,
): Promise<RestoredNode> {
  const { dataDir, name } = options;
  demandMounted(dataDir);
  const existing = requireWritable(dataDir);
  const old = recordIn(dataDir);
  if (old !== null && old.name !== name)
    throw new ConfigurationError("--name", name, `"${old.name}", whose data ${dataDir} holds`);
  const groups = join(dataDir, "groups");
  if (existsSync(groups) && statSync(groups).dev !== statSync(dataDir).dev)
    throw new ConfigurationError(
      "--data-dir",
      dataDir,
      "a directory whose groups/ is on the same file system: move that away first",
    );
  const made = createDirectory(join(dataDir, "wal"));
  const staging = restoringOf(dataDir);
  try {
    const lock = await nodeFileSystem.lock(join(dataDir, "wal"));
    try {
      rmSync(staging, { recursive: true, force: true });
      const known = readClusterFile(options);
      const hasServed = (old?.clusterId ?? null) !== null;
      const checkpoint = hasServed ? await peekCheckpoint(join(groups, GROUP)).catch(() => null) : null;
      const formerCluster = old?.clusterId ?? known?.clusterId ?? null;
      const source = await clusterOfFile(restore.file);
      const ancestors = checkpoint ? lineageIn(checkpoint) : [];
      if (source !== null) approve?.(source, formerCluster === null ? [] : [formerCluster, ...ancestors]);
      const restored = await restoreSnapshot({ ...restore, targets: [{ name, dataDir: staging }] });
      const formerRevision = Math.max(known?.revision ?? 0, checkpoint?.revision ?? 0);
      const aside = setAside(dataDir, old);
      // A witness has no store.
      if (existsSync(join(staging, "groups"))) {
        createDirectory(groups);
        renameSync(join(staging, "groups", GROUP), join(groups, GROUP));
        syncDirectory(groups);
      }
      renameSync(recordPath(staging), recordPath(dataDir));
      syncDirectory(dataDir);
      return {
        ...restored,
        aside,
        formerCluster,
        formerRevision,
        standbys: standbysOf(openRecordOf(dataDir)).map((member) => member.name),
      };
    } finally {
      rmSync(staging, { recursive: true, force: true });
      // If the restore failed, an empty staging folder keeps the next start from founding an empty cluster.
      if (!hasOrigin(recordIn(dataDir))) createDirectory(staging);
      await lock.release();
    }
  } finally {
    giveToOwner(existing, dataDir, made);
  }
}

/** Reads node.json. Returns null if it is missing or damaged, since damage is a reason to restore. */
function recordIn(dataDir: string): NodeRecord | null {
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
function setAside(dataDir: string, old: NodeRecord | null): string | null {
  const name = `${BEFORE_RESTORE}${new Date().toISOString().replaceAll(":", "")}`;
  const aside = join(dataDir, name);
  const hasData = old === null ? namesOfData(dataDir).length > 0 : old.clusterId !== null;
  createDirectory(aside);
  for (const file of OWN_FILES)
    if (existsSync(join(dataDir, file))) renameSync(join(dataDir, file), join(aside, file));
  syncDirectory(aside);
  syncDirectory(dataDir);
  for (const part of ["wal", "groups"]) moveContents(join(dataDir, part), join(aside, part), name);
  if (hasData) return aside;
  rmSync(aside, { recursive: true });
  return null;
}

/**
 * If run as root, changes the owner of the restored files. Root usually restores for a service that runs as the owner
 * of the data directory, or of the directory above it.
 */
function giveToOwner(existing: string, dataDir: string, made: string | null): void {
  if (process.getuid?.() !== 0) return;
  const places = existing === dataDir ? [dataDir, dirname(dataDir)] : [existing];
  const owner = places.map((path) => statSync(path)).find(({ uid }) => uid !== 0);
  if (owner === undefined) return;
  const give = (path: string): void => {
    lchownSync(path, owner.uid, owner.gid);
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (entry.isDirectory()) give(join(path, entry.name));
      else lchownSync(join(path, entry.name), owner.uid, owner.gid);
    }
  };
  if (made !== null && existing !== dataDir) return give(made);
  lchownSync(dataDir, owner.uid, owner.gid);
  if (existsSync(recordPath(dataDir))) lchownSync(recordPath(dataDir), owner.uid, owner.gid);
  for (const part of ["wal", "groups", "restoring"])
    if (existsSync(join(dataDir, part))) give(join(dataDir, part));
}
