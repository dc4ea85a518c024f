import { join } from "node:path";
import { nextTurn } from "@raftkv/base/timers";
import { StoreCorruptError } from "../bytes/errors.js";
import { checkpointPath, incomingPath, readCheckpointOrDamage } from "../checkpoint/checkpoint-file.js";
import type { Database, DatabaseOptions } from "./database.js";
import type { FileSystem } from "./file-system.js";
import type { StoreDisk } from "../options.js";

const GENERATION_NAME = /^store-(\d+)$/;

export function databasePath(directory: string, generation: number): string {
  return join(directory, `store-${generation}`);
}

/** Lists the numbers of the `store-<generation>` directories. Each holds one generation of the database. */
export async function generationsIn(directory: string, fileSystem: FileSystem): Promise<number[]> {
  const generations: number[] = [];
  for (const name of await fileSystem.list(directory)) {
    const match = GENERATION_NAME.exec(name);
    if (match !== null) generations.push(Number(match[1]));
  }
  return generations;
}

/**
 * Returns the number for a database next to the live one, and removes the leftovers of earlier attempts. A power loss
 * can bring removed files back, so the number of a directory that was just removed is never reused.
 */
export async function nextGeneration(directory: string, fileSystem: FileSystem): Promise<number> {
  await fileSystem.makeDirectory(directory);
  const found = await generationsIn(directory, fileSystem);
  const namedBy = async (path: string): Promise<number> => {
    const checkpoint = await readCheckpointOrDamage(fileSystem, path);
    // A corrupt checkpoint could refer to any generation, so every generation is kept.
    return checkpoint instanceof StoreCorruptError ? Math.max(0, ...found) : (checkpoint?.generation ?? 0);
  };
  const live = await namedBy(checkpointPath(directory));
  const incoming = await namedBy(incomingPath(directory));
  for (const other of found) {
    if (other > live && other !== incoming) await fileSystem.remove(databasePath(directory, other));
  }
  return Math.max(live, incoming, ...found) + 1;
}

/** Creates an empty database next to the live one. */
export async function createNextGeneration(
  directory: string,
  options: DatabaseOptions,
  disk: StoreDisk,
): Promise<{ readonly database: Database; readonly generation: number }> {
  const generation = await nextGeneration(directory, disk.fileSystem);
  const database = await disk.openDatabase(databasePath(directory, generation), {
    // A copy serves no requests while it is being filled, so it need not pause unless its caller wants that.
    betweenTurns: nextTurn,
    ...options,
    create: true,
  });
  return { database, generation };
}
