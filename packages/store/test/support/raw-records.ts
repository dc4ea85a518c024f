import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { DatabaseBatch, Records } from "../../dist/disk/database.js";
import { openLevel } from "../../dist/disk/open-database.js";
import { storeOptions } from "../../dist/options.js";

/** The options for opening a LevelDB that already exists. */
export const EXISTING = { ...storeOptions({}), create: false };

/** The directory of the only generation of a store. */
export async function locationOf(directory: string): Promise<string> {
  const names = (await readdir(directory)).filter((name) => name.startsWith("store-"));
  if (names.length !== 1) throw new Error(`expected one generation, found ${names.join(", ")}`);
  return join(directory, names[0] ?? "");
}

export async function recordsOf(database: Records): Promise<[Buffer, Buffer][]> {
  const range = { gte: Buffer.from("A"), lt: Buffer.from("M"), reverse: false, highWaterMarkBytes: 1 << 20 };
  const iterator = database.iterator(range);
  const records: [Buffer, Buffer][] = [];
  for (let some = await iterator.nextv(1_000); some.length > 0; some = await iterator.nextv(1_000))
    records.push(...some);
  await iterator.close();
  return records;
}

/** Changes the records of a closed store as LevelDB has them, each with its checksum at its end. */
export async function editRecords(
  directory: string,
  edit: (records: [Buffer, Buffer][], batch: DatabaseBatch) => void,
): Promise<void> {
  const level = await openLevel(await locationOf(directory), EXISTING);
  try {
    const batch = level.batch();
    edit(await recordsOf(level), batch);
    await batch.write({ sync: false });
    await level.compactRange(Buffer.from("A"), Buffer.from("M"));
  } finally {
    await level.close();
  }
}
