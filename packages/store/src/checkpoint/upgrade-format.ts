import { writeCheckpoint } from "./checkpoint-file.js";
import type { Checkpoint } from "./checkpoint-file.js";
import { latestPath, levelOfLatestPath, openLevel } from "../disk/database.js";
import type { FileSystem } from "../disk/file-system.js";
import { databasePath } from "../disk/generations.js";
import { eachLatest } from "../disk/latest-records.js";
import type { ResolvedOptions } from "../options.js";
import { SortedTables } from "../tables/sorted-tables.js";

/** From here on latest versions lie in tables. */
const FORMAT_OF_TABLES = 3;

/**
 * Gives the latest versions their tables. In format 1 they lay among all other records, in format 2 in a LevelDB of their own. The D file is
 * then written anew, which makes it the format of today, and is the step that counts: until then an earlier version may come back, and what was begun is thrown away.
 * Where they were they are removed as the store is opened, see `openDatabase` and `openAtCheckpoint`.
 */
export async function upgradeFormat(
  directory: string,
  { checkpoint, format }: { readonly checkpoint: Checkpoint; readonly format: number },
  options: ResolvedOptions,
  fileSystem: FileSystem,
): Promise<void> {
  if (format >= FORMAT_OF_TABLES) {
    await writeCheckpoint(fileSystem, directory, checkpoint);
    return;
  }
  const location = databasePath(directory, checkpoint.generation);
  await fileSystem.remove(latestPath(location));
  const level = format === 1 ? location : levelOfLatestPath(location);
  const old = await openLevel(level, { ...options, create: false });
  try {
    const latest = await SortedTables.open(latestPath(location), { ...options, create: true }, fileSystem);
    try {
      await eachLatest(old, async (records) => {
        const batch = latest.batch();
        for (const [key, record] of records) batch.put(key, record);
        await batch.write({ sync: false });
        options.onOpening(records.length);
      });
      await latest.flush();
    } finally {
      await latest.close();
    }
    await fileSystem.syncDirectory(location);
    await writeCheckpoint(fileSystem, directory, checkpoint);
  } finally {
    await old.close();
  }
}
