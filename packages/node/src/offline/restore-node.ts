// A restore into a node's own data directory, which leaves the node ready to start with its usual settings.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { peekCheckpoint } from "@raftkv/store";
import { nodeFileSystem } from "raft-ts";
import { moveIn, storeOf } from "../backup/founding/restore-in-place.js";
import { lineageIn } from "../backup/promise/record.js";
import { entryOf, readClusterFile } from "../data-dir/records/cluster-file.js";
import { isWitness, openRecordOf, saveRecord, standbysOf } from "../data-dir/identity.js";
import { demandMounted } from "../data-dir/disks/mount-marker.js";
import { stagedOf } from "../data-dir/restored.js";
import { requireWritable } from "../data-dir/disks/writable-directory.js";
import { formatHostPort } from "../settings/host-port.js";
import type { InitialMember, NodeOptions } from "../settings/node-options.js";
import { MEMBERS_ALLOWED, parseMembers } from "../settings/options.js";
import { ConfigurationError } from "../settings/settings.js";
import { beginStaging, endStaging, recordIn, replacingData, setAside } from "./replace-data.js";
import { clusterOfFile, restoreSnapshot } from "./restore.js";
import type { RestoreOptions, Restored } from "./restore.js";

export interface RestoredNode extends Restored {
  /** The directory that holds the node's earlier data, or null if it had none. */
  readonly aside: string | null;
  /** The id of the cluster to which the node last belonged, or null if that is unknown. */
  readonly formerCluster: string | null;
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
  const walDir = join(dataDir, "wal");
  // Root must not create a lock file that the node's user cannot open.
  if (existsSync(join(walDir, "LOCK"))) await (await nodeFileSystem.lock(walDir)).release();
}

/**
 * Returns the members that the node last knew, and otherwise those of its settings, which may date from the founding.
 * @throws {ConfigurationError} if neither names any, or if they differ in an address.
 */
export function membersToRestore(options: NodeOptions): readonly InitialMember[] {
  const { advertisePeer, initialCluster, name } = options;
  const lastKnown = lastKnownMembers(options);
  // A node that has been given another address is being restored elsewhere, so its old member list does not apply.
  const isAtOldAddress = lastKnown.some(
    (member) => member.name === name && formatHostPort(member) === formatHostPort(advertisePeer),
  );
  if (!isAtOldAddress) {
    if (initialCluster.length > 0) return initialCluster;
    throw new ConfigurationError("--initial-cluster", null, MEMBERS_ALLOWED);
  }
  if (!initialCluster.some((member) => hasOtherAddressIn(lastKnown, member))) return lastKnown;
  // Either a member has moved since the settings were written, or the operator has just corrected them.
  const choice = `the members with their addresses, because the settings have ${listOf(initialCluster)}, but ${name} last knew ${listOf(lastKnown)}`;
  throw new ConfigurationError("--initial-cluster", null, choice);
}

function lastKnownMembers(options: NodeOptions): readonly InitialMember[] {
  const record = recordIn(options.dataDir);
  // An empty node's record only repeats its settings.
  const isEmpty = record === null || (record.clusterId === null && record.restored === null);
  const recorded = isEmpty ? null : parseMembers(record.members.map(entryOf).join());
  return recorded ?? readClusterFile(options)?.members ?? [];
}

function hasOtherAddressIn(list: readonly InitialMember[], member: InitialMember): boolean {
  return list.some((other) => other.name === member.name && formatHostPort(other) !== formatHostPort(member));
}

function listOf(members: readonly InitialMember[]): string {
  return members.map((member) => entryOf({ ...member, peer: formatHostPort(member) })).join();
}

/**
 * Restores a stopped node in place, in three steps: it restores the snapshot into a staging directory, sets the node's
 * earlier data aside, and moves the staged files in, node.json last. A bad snapshot thus fails before any data is
 * moved.
 * @param approve throws to cancel. It gets the snapshot's cluster id, and the ids of the node's own cluster and of
 * those from which that one was restored (B15).
 * @throws {WalLockedError} if the node is running, and the errors of `restoreSnapshot`.
 */
export function restoreNode(
  options: NodeOptions,
  restore: Omit<RestoreOptions, "targets">,
  approve?: (source: string, lineage: readonly string[]) => void,
): Promise<RestoredNode> {
  const { dataDir, name } = options;
  return replacingData(options, async () => {
    const oldRecord = recordIn(dataDir);
    beginStaging(dataDir);
    try {
      const clusterFile = readClusterFile(options);
      const hasServed = (oldRecord?.clusterId ?? null) !== null;
      const checkpoint = hasServed ? await peekCheckpoint(storeOf(dataDir)).catch(() => null) : null;
      const formerCluster = oldRecord?.clusterId ?? clusterFile?.clusterId ?? null;
      const snapshotCluster = await clusterOfFile(restore.file);
      const ancestors = checkpoint ? lineageIn(checkpoint) : [];
      if (snapshotCluster !== null)
        approve?.(snapshotCluster, formerCluster === null ? [] : [formerCluster, ...ancestors]);
      const restored = await restoreSnapshot({ ...restore, targets: [{ name, dataDir: stagedOf(dataDir) }] });
      const record = openRecordOf(stagedOf(dataDir));
      const aside = setAside(dataDir);
      // A witness has no store.
      if (!isWitness(record)) moveIn(dataDir);
      saveRecord(dataDir, record);
      const standbys = standbysOf(record).map((member) => member.name);
      return { ...restored, aside, formerCluster, standbys };
    } finally {
      endStaging(dataDir);
    }
  });
}
