// Start-up checks for a data directory that was restored from a snapshot and whose new cluster has not formed yet.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { DataDirectoryError } from "../base/errors.js";
import type { NodeOptions } from "../settings/node-options.js";
import { ConfigurationError } from "../settings/settings.js";
import { clusterIdOf, readRecord, recordPath } from "./identity.js";
import type { NodeRecord } from "./records/node-record.js";

/** This folder exists while a restore or a recovery is under way. If it remains, that did not finish. */
export const restoringOf = (dataDir: string): string => join(dataDir, "restoring");
/** Every restore builds the new store in this data directory, because `groups` may be a disk of its own. */
export const stagedOf = (dataDir: string): string => join(dataDir, "groups", "restoring");

/** @throws {DataDirectoryError} UNFINISHED if the node would start empty although a restore was meant to fill it. */
export function requireNoUnfinishedRestore(dataDir: string): void {
  if (!existsSync(restoringOf(dataDir))) return;
  if (hasOrigin(existsSync(recordPath(dataDir)) ? readRecord(dataDir) : null)) return;
  throw new DataDirectoryError(
    "UNFINISHED",
    `\`raftkv recover\` or \`raftkv snapshot restore\` has not finished in ${dataDir}: run it again, or remove ${restoringOf(dataDir)} to start without data`,
  );
}

/** Whether the node has a cluster, restored data or a cluster to rejoin, and so will not found an empty cluster. */
export function hasOrigin(record: NodeRecord | null): boolean {
  return (
    record !== null && (record.clusterId !== null || record.restored !== null || record.rejoins !== undefined)
  );
}

function justRestored(dataDir: string): NodeRecord | null {
  const record = existsSync(recordPath(dataDir)) ? readRecord(dataDir) : null;
  return record !== null && record.restored !== null && record.clusterId === null ? record : null;
}

/** @throws {ConfigurationError} if `--cluster-id` would make the restored node wait for ever. */
export function requireRestorable({ clusterId, dataDir }: NodeOptions): void {
  const record = justRestored(dataDir);
  if (record === null || clusterId === undefined || clusterId === clusterIdOf(record)) return;
  throw new ConfigurationError(
    "--cluster-id",
    clusterId,
    `left out: ${dataDir} was restored from a backup, and begins a cluster with a new id. --join protects as well, and needs no id`,
  );
}

/** Returns a warning if the restore was told of other members than the settings list. */
export function warningsAboutRestored({ dataDir, initialCluster }: NodeOptions): string[] {
  const members = justRestored(dataDir)?.members.map(({ name }) => name) ?? null;
  const omitted = initialCluster.map(({ name }) => name).filter((name) => members?.includes(name) === false);
  if (members === null || omitted.length === 0) return [];
  return [
    `${dataDir} was restored for a cluster of ${members.join(", ")}, without ${omitted.join(", ")} of --initial-cluster. ` +
      "If those are members too, restore all nodes with the whole list",
  ];
}
