import { access } from "node:fs/promises";
import { join } from "node:path";
import { Level } from "level";
import { StoreCorruptError, StoreOpenError, isError, messageOf } from "../bytes/errors.js";
import { SortedTables } from "../tables/sorted-tables.js";
import type { DatabaseOptions, LevelDatabase, OpenDatabase } from "./database.js";
import { nodeFileSystem, readThrough } from "./file-system.js";
import { GatedLevel } from "./level/gated-level.js";
import { isUnreadable, levelFailure, readFailure } from "./level/level-failure.js";
import { ReusedBatches, isReusable } from "./level/reused-batches.js";
import type { NativeBatch } from "./level/reused-batches.js";
import { MAPPED_TABLES_MAX } from "./level/unmapped-reads.js";
import { SplitDatabase } from "./split-database.js";

/** LevelDB counts this many of its open files for other things than tables. */
const OTHER_FILES = 10;

/**
 * Opens LevelDB, which recovers its logs, and the sorted tables inside its directory.
 * @throws {StoreCorruptError} the database is missing or corrupt.
 * @throws {StoreOpenError} any other failure, such as a lock held by another process.
 */
export const openDatabase: OpenDatabase = async (location, options) => {
  const changes = new GatedLevel(await openLevel(location, options));
  try {
    await changes.holdManifest();
    const latest = await SortedTables.open(latestPath(location), options, nodeFileSystem);
    return new SplitDatabase(changes, latest, options);
  } catch (error) {
    await changes.close();
    throw levelFailure(location, error);
  }
};

/** Returns the directory of the sorted tables, which hold the latest versions. */
export function latestPath(location: string): string {
  return join(location, "tables");
}

/** Returns the directory of the second LevelDB in which format 2 kept the latest versions. */
export function levelOfLatestPath(location: string): string {
  return join(location, "latest");
}

/** Opens only LevelDB, without record checksums. It throws the same errors as `openDatabase`. */
export async function openLevel(
  location: string,
  options: DatabaseOptions & { readonly create: boolean },
): Promise<LevelDatabase> {
  if (!options.create) await expectDatabase(location);
  const level = new Level<Buffer, Buffer>(location, {
    keyEncoding: "buffer",
    valueEncoding: "buffer",
    createIfMissing: options.create,
    errorIfExists: options.create,
    compression: options.compression,
    writeBufferSize: options.writeBufferBytes,
    cacheSize: options.blockCacheBytes,
    blockSize: options.blockBytes,
    maxFileSize: options.tableBytes,
    maxOpenFiles: MAPPED_TABLES_MAX + OTHER_FILES,
  });
  try {
    await level.open();
  } catch (error) {
    const cause = isError(error) && error.cause !== undefined ? error.cause : error;
    // The named file is read again, because LevelDB's error does not tell a failed read from a failed write (S23).
    const name = /\/(CURRENT|MANIFEST-\d+|\d+\.ldb): /.exec(messageOf(cause))?.[1];
    const reread = name && (await readThrough(join(location, name)).catch((found: unknown) => found));
    const failure = isUnreadable(reread) ? reread : levelFailure(location, cause);
    throw failure instanceof StoreCorruptError ? failure : new StoreOpenError(location, cause);
  }
  // The types of `level` omit the methods that browsers lack. On Node.js, those methods exist.
  const database = level as unknown as LevelDatabase;
  const newNativeBatch = database.batch.bind(database);
  const sampleBatch = newNativeBatch();
  await sampleBatch.close();
  if (!isReusable(sampleBatch)) return database;
  const batches = new ReusedBatches({
    isOpen: () => level.status === "open",
    batch: newNativeBatch as unknown as () => NativeBatch,
  });
  return Object.assign(database, { batch: () => batches.take() });
}

/** Reports a missing directory clearly. LevelDB would only say "invalid argument". */
async function expectDatabase(location: string): Promise<void> {
  try {
    await access(join(location, "CURRENT"));
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "ENOTDIR") throw readFailure(location, cause);
    throw new StoreCorruptError(location, "the LevelDB that the checkpoint names", "none", { cause });
  }
}
