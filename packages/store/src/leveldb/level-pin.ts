import { stat } from "node:fs/promises";
import { basename, join } from "node:path";
import type { DatabaseIterator, LevelDatabase } from "../disk/database.js";
import { nodeFileSystem } from "../disk/file-system.js";
import type { PinnedFile, PinnedFiles } from "../disk/pinned-files.js";
import { EMPTY_RANGE } from "../record/record-keys.js";
import { LevelManifest, levelTableName } from "./level-manifest.js";
import { manifestPath, readManifest } from "./level-tables.js";

/**
 * Pins LevelDB's manifest and the tables that it names (S22). The logs are left out, since a power loss may take them
 * too (S1).
 *
 * LevelDB deletes no table that it had when an open iterator was made, and an iterator also prevents the reopening
 * that would replace the manifest (S20). Iterators are therefore made before and after the manifest is measured. That
 * can miss the last tables, which LevelDB lists a sync before it has them. If it merges those before they are read, the
 * read fails, so the newest tables come first.
 * @throws if the manifest is damaged, or was measured in the middle of a record.
 */
export async function pinLevelFiles(level: LevelDatabase): Promise<PinnedFiles> {
  const iterators: DatabaseIterator[] = [];
  const pin = async (): Promise<void> => {
    const range = { gte: EMPTY_RANGE.start, lt: EMPTY_RANGE.end, reverse: false, highWaterMarkBytes: 1 };
    const iterator = level.iterator(range);
    iterators.push(iterator);
    await iterator.nextv(1);
  };
  const release = async (): Promise<void> => {
    for (const iterator of iterators) await iterator.close();
  };
  try {
    await pin();
    const path = await manifestPath(level.location);
    const { size } = await stat(path);
    await pin();
    const manifest = new LevelManifest();
    await readManifest(manifest, path, size);
    await pin();
    const tables = [...manifest.tables.values()].sort((a, b) => b.number - a.number);
    const files = tables.map(({ bytes, number }) =>
      fileOnDisk(level.location, levelTableName(number), bytes),
    );
    return { files: [...files, fileOnDisk(level.location, basename(path), size)], release };
  } catch (error) {
    await release();
    throw error;
  }
}

function fileOnDisk(location: string, name: string, bytes: number): PinnedFile {
  return { name, bytes, open: () => nodeFileSystem.openFile(join(location, name)) };
}
