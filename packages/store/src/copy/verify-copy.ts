import { join } from "node:path";
import { nextTurn } from "@raftkv/base/timers";
import { StoreCorruptError } from "../bytes/errors.js";
import { readCheckpoint } from "../checkpoint/checkpoint-file.js";
import type { Checkpoint } from "../checkpoint/checkpoint-file.js";
import { databasePath } from "../disk/generations.js";
import { levelFailure, readFailure } from "../disk/level/level-failure.js";
import { verifyLevelFiles } from "../leveldb/level-files.js";
import { openGeneration } from "../open.js";
import { REAL_DISK, storeOptions } from "../options.js";
import type { StoreOptions } from "../options.js";
import { SnapshotRecords } from "../snapshot/snapshot-records.js";

const { fileSystem } = REAL_DISK;

/**
 * Opens a closed database at `checkpoint`, reads every record as a snapshot would, and closes it again (S22). LevelDB's
 * blocks must have been verified, because some damage makes it abort the process. That check is not enough, since a
 * compaction gives damaged bytes new checksums. `onOpening` reports each step, and may throw to cancel.
 * @throws {StoreCorruptError} a file or a record is damaged or missing.
 */
export async function verifyRecords(
  location: string,
  checkpoint: Checkpoint,
  given: Partial<StoreOptions>,
): Promise<void> {
  const options = storeOptions(given);
  const { parts } = await openGeneration(location, checkpoint, options, REAL_DISK);
  const records = new SnapshotRecords({ ...options, ...parts, fileSystem, isStamped: true });
  try {
    for (let count = await records.skip(); count !== null; count = await records.skip()) {
      options.onOpening(count);
      await nextTurn();
    }
  } catch (error) {
    throw levelFailure(location, error);
  } finally {
    await records.close().catch(() => undefined);
    await parts.database.close();
  }
}

/**
 * Verifies the closed store in `directory` if it has the marker of 0.9.0, which installed copies before verifying them.
 * @throws {StoreCorruptError} it is damaged. Without `mayHeal` the marker is removed even so, because the next start
 * must serve what is intact (S12).
 */
export async function verifyIfMarked(
  directory: string,
  options: Partial<StoreOptions>,
  { mayHeal }: { readonly mayHeal: boolean },
): Promise<void> {
  const checkpoint = await readCheckpoint(fileSystem, directory);
  if (checkpoint === null) return;
  const location = databasePath(directory, checkpoint.generation);
  const marker = join(location, "unverified");
  if ((await fileSystem.readFile(marker)) === null) return;
  // The directory is synced, because the rollback needs this checkpoint, whose rename may not be durable yet (W11).
  await fileSystem.syncDirectory(directory);
  try {
    await verifyLevelFiles(location, (blocks) => options.onOpening?.(blocks));
    await verifyRecords(location, checkpoint, options);
  } catch (error) {
    const failure = readFailure(location, error);
    if (failure instanceof StoreCorruptError && !mayHeal) await fileSystem.remove(marker);
    throw failure;
  }
  await fileSystem.remove(marker);
}
