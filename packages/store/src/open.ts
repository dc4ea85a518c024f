import {
  CHECKPOINT_FORMAT,
  incomingPath,
  readCheckpoint,
  readCheckpointAt,
  readFormat,
  temporaryPath,
} from "./checkpoint/checkpoint-file.js";
import type { Checkpoint } from "./checkpoint/checkpoint-file.js";
import { databasePath, generationsIn } from "./disk/generations.js";
import { levelFailure } from "./disk/level/level-failure.js";
import type { StoreDisk, StoreOptions } from "./options.js";
import { storeParts } from "./store-parts.js";
import type { StoreParts } from "./store-parts.js";
import { changesAfter } from "./record/record-keys.js";
import { returnToCheckpoint } from "./checkpoint/return-to-checkpoint.js";
import { upgradeFormat } from "./checkpoint/upgrade-format.js";

export interface OpenedStore {
  readonly parts: StoreParts;
  readonly checkpoint: Checkpoint | null;
  readonly generation: number;
  /** The directories of replaced databases, which `OldGenerations` removes. */
  readonly old: readonly string[];
  readonly undoneChanges: number;
}

/**
 * Opens the database that the checkpoint file names, and rolls it back to the checkpoint (S3). Each database has a
 * generation number. Without a checkpoint file, any existing data is discarded and an empty store is created.
 */
export async function openAtCheckpoint(
  directory: string,
  options: StoreOptions,
  disk: StoreDisk,
): Promise<OpenedStore> {
  const { fileSystem } = disk;
  await fileSystem.makeDirectory(directory);
  let checkpoint = await readCheckpoint(fileSystem, directory);
  // If the previous process was killed right after renaming the checkpoint, the rename may not be durable yet. New
  // records will depend on this checkpoint, so a power loss must not bring the previous checkpoint back (W11).
  await fileSystem.syncDirectory(directory);
  if (checkpoint !== null) {
    const format = await readFormat(fileSystem, directory);
    if (format < CHECKPOINT_FORMAT)
      checkpoint = await upgradeFormat({ directory, checkpoint, format, options, disk });
  }
  // Keep the generation of a received snapshot. `settleSnapshot` later decides whether to install it (S10).
  const incoming = await readCheckpointAt(fileSystem, incomingPath(directory));
  const generationsOnDisk = await generationsIn(directory, fileSystem);
  // A new store gets an unused generation number, because a power loss could bring the discarded files back.
  const generation = checkpoint?.generation ?? Math.max(0, ...generationsOnDisk) + 1;
  const old: string[] = [];
  for (const other of generationsOnDisk) {
    if (other === generation || other === incoming?.generation) continue;
    const unusedPath = databasePath(directory, other);
    // Older generations may be large, so they are removed in the background. Newer generations are unfinished copies.
    // They must be removed now, because their numbers may be reused.
    if (checkpoint !== null && other < generation) old.push(unusedPath);
    else await fileSystem.remove(unusedPath);
  }
  await fileSystem.remove(temporaryPath(directory));
  await fileSystem.remove(`${incomingPath(directory)}.tmp`);
  const opened = await openGeneration(databasePath(directory, generation), checkpoint, options, disk);
  return { ...opened, checkpoint, generation, old };
}

/** Opens the database at `location` and rolls it back to `checkpoint`, or creates it if that is null. */
export async function openGeneration(
  location: string,
  checkpoint: Checkpoint | null,
  options: StoreOptions,
  disk: StoreDisk,
): Promise<Pick<OpenedStore, "parts" | "undoneChanges">> {
  const database = await disk.openDatabase(location, {
    ...options,
    create: checkpoint === null,
    liveKeys: checkpoint?.keys ?? 0,
  });
  try {
    // LevelDB renames and creates files when it opens, but does not sync its directory afterwards (S1).
    await disk.fileSystem.syncDirectory(location);
    const parts = storeParts(database, checkpoint, options);
    const undoneChanges =
      checkpoint === null ? 0 : await returnToCheckpoint({ ...options, ...parts, checkpoint });
    if (checkpoint !== null) {
      // Compact away the LevelDB tombstones that the rollback left. The log replay will write the same record keys
      // again, and LevelDB can let an old tombstone hide a newer record if both are in tables of the same level.
      //
      // Do this even if nothing was undone, because an earlier process may have been killed right after its rollback.
      const { gte, lt } = changesAfter(checkpoint.revision);
      await database.mergeChanges(gte, lt);
    }
    return { parts, undoneChanges };
  } catch (error) {
    await database.close();
    throw levelFailure(location, error);
  }
}
