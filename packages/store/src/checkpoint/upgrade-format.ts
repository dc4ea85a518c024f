import { StoreOpenError } from "../bytes/errors.js";
import { CopiedChanges } from "../check/copied-changes.js";
import { verifyLevelFiles } from "../leveldb/level-files.js";
import { eachChange, isPack } from "../disk/packs/change-packs.js";
import type { Database, DatabaseBatch, Records } from "../disk/database.js";
import { createNextGeneration, databasePath } from "../disk/generations.js";
import { levelFailure } from "../disk/level/level-failure.js";
import { makeAllDurable } from "../disk/make-durable.js";
import { latestPath, levelOfLatestPath, openLevel } from "../disk/open-database.js";
import { isNote } from "../disk/packs/pack-notes.js";
import type { StoreOptions, StoreDisk } from "../options.js";
import {
  ALL_ATTACHED,
  ALL_CHANGES,
  ALL_LATEST,
  MARK,
  isMark,
  revisionOfChange,
} from "../record/record-keys.js";
import type { RecordRange } from "../record/record-keys.js";
import { SortedTables } from "../tables/sorted-tables.js";
import { writeCheckpoint } from "./checkpoint-file.js";
import type { Checkpoint } from "./checkpoint-file.js";

const RECORDS_PER_BATCH = 1_000;
const READ_AHEAD_BYTES = 512 * 1024;

interface Upgrade {
  readonly directory: string;
  readonly checkpoint: Checkpoint;
  readonly format: number;
  readonly options: StoreOptions;
  readonly disk: StoreDisk;
}

interface OldRecords {
  readonly changes: Records;
  readonly latest: Records;
}

/**
 * Copies a store of an older format into a new directory, adding record checksums (S11). Returns the new checkpoint.
 * The upgrade commits when that checkpoint is renamed into place. Until then the old directory is unchanged, so the
 * previous release can still open it and an interrupted upgrade can start again.
 * @throws {StoreCorruptError} the old store is corrupt.
 * @throws {StoreOpenError} the disk has too little free space for the copy.
 */
export async function upgradeFormat(upgrade: Upgrade): Promise<Checkpoint> {
  const { directory, checkpoint, format, options, disk } = upgrade;
  const location = databasePath(directory, checkpoint.generation);
  const openOptions = { ...options, create: false };
  // Verify first, or corrupt data would be copied with valid new checksums.
  await verifyLevelFiles(location, options.onOpening);
  const changes = await openLevel(location, openOptions);
  let latest: Records = changes;
  let newCheckpoint: Checkpoint;
  try {
    // Format 1 kept the latest versions in the same LevelDB as the changes. Format 2 kept them in a second LevelDB.
    if (format === 2) latest = await openLevel(levelOfLatestPath(location), openOptions);
    if (format > 2) latest = await SortedTables.open(latestPath(location), openOptions, disk.fileSystem);
    newCheckpoint = await copyToNextGeneration(upgrade, { changes, latest });
  } catch (error) {
    throw levelFailure(location, error);
  } finally {
    if (latest !== changes) await latest.close();
    await changes.close();
  }
  await writeCheckpoint(disk.fileSystem, directory, newCheckpoint);
  return newCheckpoint;
}

async function copyToNextGeneration(upgrade: Upgrade, oldStore: OldRecords): Promise<Checkpoint> {
  const { directory, checkpoint, options, disk } = upgrade;
  const { database, generation } = await createNextGeneration(directory, options, disk);
  const changeCopier = new CopiedChanges(checkpoint);
  try {
    await requireFreeSpace(upgrade, oldStore);
    await copyRecords(oldStore, database, changeCopier, options.onOpening);
    await makeAllDurable(database, disk.fileSystem);
  } catch (error) {
    await database.close();
    await disk.fileSystem.remove(database.location);
    throw error;
  }
  await database.close();
  await disk.fileSystem.syncDirectory(directory);
  return {
    ...checkpoint,
    generation,
    // This sets `emptyRevisions` to the revisions for which the copy met no change, if there are any (S13).
    ...changeCopier.emptyUpTo(checkpoint.revision).ofCheckpoint(checkpoint.floor),
  };
}

async function requireFreeSpace(
  { directory, format, disk }: Upgrade,
  { changes, latest }: OldRecords,
): Promise<void> {
  const neededBytes =
    (await changes.approximateSize(ALL_ATTACHED.gte, ALL_CHANGES.lt)) +
    (await latest.approximateSize(ALL_LATEST.gte, ALL_LATEST.lt));
  const freeBytes = await disk.fileSystem.freeBytes(directory);
  if (neededBytes <= freeBytes) return;
  throw new StoreOpenError(
    directory,
    `converting it from format ${format} takes ${neededBytes} bytes for a copy, and ${freeBytes} are free; ` +
      "make room, or start the earlier version, which can still open it",
  );
}

/** Copies all records, including the changes after the checkpoint, which the rollback needs to restore keys (S3). */
async function copyRecords(
  oldStore: OldRecords,
  database: Database,
  changeCopier: CopiedChanges,
  onOpening: (records: number) => void,
): Promise<void> {
  const copy = async (
    source: Records,
    range: RecordRange,
    put: (batch: DatabaseBatch, key: Buffer, record: Buffer) => unknown,
  ): Promise<void> => {
    const iterator = source.iterator({ ...range, reverse: false, highWaterMarkBytes: READ_AHEAD_BYTES });
    try {
      for (let hasMore = true; hasMore;) {
        const records = await iterator.nextv(RECORDS_PER_BATCH);
        hasMore = records.length > 0;
        const batch = database.batch();
        for (const [key, record] of records) put(batch, key, record);
        if (!hasMore) changeCopier.end(batch);
        await batch.write({ sync: false });
        onOpening(records.length);
      }
    } finally {
      await iterator.close();
    }
  };
  // The lease index comes first, then the history, then the latest versions. In the history, placeholders (marks),
  // records of several changes (packs) and their summaries (notes) are copied directly. Single changes go through
  // `changeCopier`, which adds a flag that the old formats lack.
  await copy(oldStore.changes, ALL_ATTACHED, (batch, key) => batch.put(key, MARK));
  await copy(oldStore.changes, ALL_CHANGES, (batch, key, record) => {
    if (isMark(record)) batch.put(key, MARK);
    else if (isNote(key, record)) batch.put(key, record);
    else if (isPack(key, record)) {
      eachChange(key, record, oldStore.changes.location, (packed) =>
        changeCopier.passed(revisionOfChange(packed)),
      );
      batch.put(key, record);
    } else changeCopier.add(batch, key, record);
  });
  await copy(oldStore.latest, ALL_LATEST, (batch, key, record) => batch.put(key, record));
}
