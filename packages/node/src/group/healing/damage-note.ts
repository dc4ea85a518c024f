import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { StoreCorruptError } from "@raftkv/store";
import { isDiskFull, replaceFileDurably } from "../../data-dir/records/durable-file.js";

function pathIn(directory: string): string {
  return join(directory, "damaged.json");
}

/**
 * Records the damage, so that the store does not serve after a restart (S12). Returns false if the disk is full.
 * @param generation identifies the damaged store (0 if unknown), so that the note does not apply to its replacement.
 */
export function saveDamageNote(directory: string, generation: number, damage: StoreCorruptError): boolean {
  const { expected, file, found } = damage;
  const text = `${JSON.stringify({ generation, file, expected, found }, null, 2)}\n`;
  try {
    replaceFileDurably(pathIn(directory), text);
    return true;
  } catch (error) {
    if (isDiskFull(error)) return false;
    throw error;
  }
}

/**
 * Returns the damage recorded for this store, or null. An unreadable note applies to every generation.
 * @param generation the generation in the store's checkpoint, or null if there is no readable checkpoint.
 */
export function readDamageNote(directory: string, generation: number | null): StoreCorruptError | null {
  const path = pathIn(directory);
  if (!existsSync(path)) return null;
  const note = parsed(path);
  if (typeof note["generation"] !== "number")
    return new StoreCorruptError(path, "a record of the store's damage", "an unreadable file");
  if (generation !== null && note["generation"] !== generation) return null;
  return new StoreCorruptError(String(note["file"]), String(note["expected"]), String(note["found"]));
}

export function removeDamageNote(directory: string): void {
  rmSync(pathIn(directory), { force: true });
}

function parsed(path: string): Readonly<Record<string, unknown>> {
  try {
    return (JSON.parse(readFileSync(path, "utf8")) ?? {}) as Record<string, unknown>;
  } catch (error) {
    if (!(error instanceof SyntaxError) && (error as NodeJS.ErrnoException).code !== "EIO") throw error;
    return {};
  }
}
