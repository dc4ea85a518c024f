import { checkpointPath, incomingPath, readCheckpointOrDamage } from "../checkpoint/checkpoint-file.js";
import { StoreCorruptError } from "../bytes/errors.js";
import { databasePath } from "../disk/generations.js";
import { REAL_DISK } from "../options.js";
import type { StoreDisk } from "../options.js";

/** The durable base of the group's log, which is the entry just before its first one. */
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
  await fileSystem.remove(incomingPath(directory));
  // Sync before removing the data, or a power loss could restore a checkpoint whose database is gone.
  await fileSystem.syncDirectory(directory);
  // The generation is unknown here. The next open removes it, because no checkpoint refers to it.
  if (incoming instanceof StoreCorruptError) return;
  await fileSystem.remove(databasePath(directory, incoming.generation));
}

/**
 * Completes or discards a snapshot installation that a crash interrupted, and returns true if it installed one. Call it
 * before opening the store.
 *
 * The log records the intent to install (S10). Log compaction never moves the log's base past the checkpoint (S4), so a
 * base beyond the checkpoint means that an installation had begun. Otherwise the snapshot is discarded.
 * @throws {StoreCorruptError} the checkpoint that the log needs is corrupt or missing. Opening a store without a
 * checkpoint would discard its data.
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
