import { simulator } from "@raftkv/base";
import { checkpointPath, incomingPath, readCheckpointOrDamage } from "../checkpoint/checkpoint-file.js";
import { StoreCorruptError } from "../bytes/errors.js";
import { databasePath } from "../disk/generations.js";
import { REAL_DISK } from "../options.js";
import type { StoreDisk } from "../options.js";

/** The base of the Raft log, which is the entry just before the log's first entry. */
export interface LogBegin {
  readonly index: number;
  readonly term: number;
}

/**
 * Atomically installs the snapshot left by `SnapshotWriter.finish`, by renaming its checkpoint (S10). The log's base
 * must already be durable at the snapshot's index, and the live store must be closed.
 */
export async function installSnapshot(directory: string, disk: StoreDisk = REAL_DISK): Promise<void> {
  const { fileSystem } = disk;
  await fileSystem.rename(incomingPath(directory), checkpointPath(directory));
  await fileSystem.syncDirectory(directory);
}

/** Removes a snapshot that `SnapshotWriter.finish` completed but that will not be installed. */
export async function discardSnapshot(directory: string, disk: StoreDisk = REAL_DISK): Promise<void> {
  const { fileSystem } = disk;
  const incoming = await readCheckpointOrDamage(fileSystem, incomingPath(directory));
  if (incoming === null) return;
  simulator?.mark("a complete snapshot is discarded");
  await fileSystem.remove(incomingPath(directory));
  // Sync before removing the database. Otherwise a power loss could bring back the checkpoint without its database.
  await fileSystem.syncDirectory(directory);
  // A corrupt checkpoint does not say which database to remove, so that database is left for the next open to remove.
  if (incoming instanceof StoreCorruptError) return;
  await fileSystem.remove(databasePath(directory, incoming.generation));
}

/**
 * Completes or discards a snapshot installation that a crash interrupted. Returns true if it installed a snapshot. Call
 * it before opening the store.
 *
 * The log's base is normally at or before the store's checkpoint (S4). Only the first step of an installation moves it
 * further, to the snapshot's index (S10). A base past the checkpoint therefore means that an installation had begun,
 * and this function completes it. In any other case the received snapshot is discarded.
 * @throws {StoreCorruptError} the checkpoint is corrupt, or is missing although the log has been compacted.
 */
export async function settleSnapshot(
  directory: string,
  base: LogBegin | null,
  disk: StoreDisk = REAL_DISK,
): Promise<boolean> {
  const { fileSystem } = disk;
  const incoming = await readCheckpointOrDamage(fileSystem, incomingPath(directory));
  const checkpoint = await readCheckpointOrDamage(fileSystem, checkpointPath(directory));
  const isDamaged = checkpoint instanceof StoreCorruptError;
  const beyond = base !== null && (isDamaged || base.index > (checkpoint?.index ?? 0));
  if (beyond) {
    if (incoming instanceof StoreCorruptError) throw incoming;
    if (incoming?.index === base.index && incoming.term === base.term) {
      simulator?.mark("a start completes the installation of a snapshot");
      await installSnapshot(directory, disk);
      return true;
    }
  }
  if (isDamaged) throw checkpoint;
  if (beyond && checkpoint === null) {
    const expected = `a checkpoint, since the log begins after index ${base.index}`;
    throw new StoreCorruptError(checkpointPath(directory), expected, "none");
  }
  if (incoming !== null) await discardSnapshot(directory, disk);
  return false;
}
