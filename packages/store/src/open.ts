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
import { levelFailure } from "./disk/level-failure.js";
import type { StoreDisk, ResolvedOptions } from "./options.js";
import { storeParts } from "./readable-store.js";
import type { StoreParts } from "./readable-store.js";
import { changesAfter } from "./record/record-keys.js";
import { returnToCheckpoint } from "./checkpoint/return-to-checkpoint.js";
import { upgradeFormat } from "./checkpoint/upgrade-format.js";

export interface OpenedStore {
  readonly parts: StoreParts;
  readonly checkpoint: Checkpoint | null;
  readonly generation: number;
  /** Directories of LevelDBs whose place it has taken: to be removed, see `OldGenerations`. */
  readonly old: readonly string[];
  /** Changes after the checkpoint that were undone. */
  readonly undoneChanges: number;
}

/**
 * Opens the LevelDB that the D file names and returns it to that checkpoint (S3). Without a D file there is no
 * checkpoint that a return could lead to: whatever is there is discarded, and an empty store takes its place.
 */
export async function openAtCheckpoint(
  directory: string,
  options: ResolvedOptions,
  disk: StoreDisk,
): Promise<OpenedStore> {
  const { fileSystem } = disk;
  await fileSystem.makeDirectory(directory);
  let checkpoint = await readCheckpoint(fileSystem, directory);
  // A process that was killed behind the rename left a name that may be in memory only. Records would be written on
  // the strength of it, and a power loss would bring the old checkpoint back under them (W11).
  await fileSystem.syncDirectory(directory);
  if (checkpoint !== null) {
    const format = await readFormat(fileSystem, directory);
    if (format < CHECKPOINT_FORMAT)
      checkpoint = await upgradeFormat({ directory, checkpoint, format, options, disk });
  }
  // The log may ask for this snapshot to be installed; `settleSnapshot` decides that (S10).
  const incoming = await readCheckpointAt(fileSystem, incomingPath(directory));
  const found = await generationsIn(directory, fileSystem);
  // Never the number of one that is discarded: a removal that a power loss takes back must not mix with what is new.
  const generation = checkpoint?.generation ?? Math.max(0, ...found) + 1;
  const old: string[] = [];
  for (const other of found) {
    if (other === generation || other === incoming?.generation) continue;
    const unused = databasePath(directory, other);
    // What was live before may be large, and goes while this one serves: new ones get numbers above the live one's, so none comes upon it.
    // What lies above was never finished, and its number may be given again.
    if (checkpoint !== null && other < generation) old.push(unused);
    else await fileSystem.remove(unused);
  }
  await fileSystem.remove(temporaryPath(directory));
  await fileSystem.remove(`${incomingPath(directory)}.tmp`);
  const location = databasePath(directory, generation);
  const database = await disk.openDatabase(location, { ...options, create: checkpoint === null });
  try {
    // LevelDB renames and creates files as it opens, and syncs no name but those of tables (S1).
    await fileSystem.syncDirectory(location);
    const parts = storeParts(database, checkpoint, options);
    const undoneChanges =
      checkpoint === null ? 0 : await returnToCheckpoint({ ...options, ...parts, checkpoint });
    if (checkpoint !== null) {
      // The log writes the same keys again. Once a removal and a later record of one key are in different tables of a level, LevelDB may look at the removal first: both go before that.
      // Also where nothing was undone now: the process that did so may have been killed before it came to this.
      const { gte, lt } = changesAfter(checkpoint.revision);
      await database.mergeChanges(gte, lt);
    }
    return { parts, checkpoint, generation, old, undoneChanges };
  } catch (error) {
    await database.close();
    throw levelFailure(location, error);
  }
}
