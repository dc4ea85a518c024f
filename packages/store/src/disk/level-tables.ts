// Learns from LevelDB's manifest which tables it has. LevelDB's own list is made in one turn, which long keys stretch to seconds.
import { join } from "node:path";
import { manifestName } from "../check/level-manifest.js";
import type { LevelManifest, LevelTable } from "../check/level-manifest.js";
import { nodeFileSystem } from "./file-system.js";

/** Parsing this much of the manifest takes a few milliseconds (C5). */
const STEP_BYTES = 256 * 1024;

/** Returns the path of the manifest, which stays the same while LevelDB is open. */
export async function manifestPath(location: string): Promise<string> {
  const current = await nodeFileSystem.readFile(join(location, "CURRENT"));
  return join(location, manifestName(current ?? Buffer.alloc(0)) ?? "");
}

/** Reads on in the manifest, up to `bytesMax` or its end. @throws if that is not the end of a sound record. */
export async function readManifest(
  manifest: LevelManifest,
  path: string,
  bytesMax = Infinity,
): Promise<void> {
  const file = await nodeFileSystem.openFile(path);
  const bytes = Math.min(file.bytes, bytesMax);
  try {
    // The end moves on even if a record is longer than a step.
    for (let end = manifest.readBytes; end < bytes;) {
      end = Math.min(bytes, end + STEP_BYTES);
      const log = Buffer.allocUnsafeSlow(Math.max(0, end - manifest.readBytes));
      await file.read(log, manifest.readBytes);
      manifest.add(log);
    }
    if (manifest.readBytes < bytes) throw new Error("the manifest ends in the middle of a record");
  } finally {
    await file.close();
  }
}

/** Groups the tables into runs that do not overlap, each in key order. The newest run comes first. */
export function runsOf(manifest: LevelManifest): LevelTable[][] {
  const tables = [...manifest.tables.values()];
  // The tables of level 0 may overlap, and a higher number is newer. Each other level is one run.
  const newest = tables.filter(({ level }) => level === 0).sort((one, other) => other.number - one.number);
  const levels: LevelTable[][] = [];
  for (const table of tables) if (table.level > 0) (levels[table.level] ??= []).push(table);
  // A key's entries may span tables. The newer entries are in the earlier table.
  const order = (one: LevelTable, other: LevelTable): number =>
    one.smallest.compare(other.smallest) || other.firstSequence - one.firstSequence;
  return [...newest.map((table) => [table]), ...Object.values(levels).map((run) => run.sort(order))];
}
