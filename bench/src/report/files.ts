import { existsSync, readFileSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { UsageError } from "@raftkv/kit";

/** Writes `NAME.json` and returns its path. */
export async function saveResults(directory: string, name: string, results: object): Promise<string> {
  const path = join(directory, `${name}.json`);
  await mkdir(directory, { recursive: true });
  await writeFile(path, `${JSON.stringify(results, null, 1)}\n`);
  return path;
}

/** Reads `NAME.json`, or returns null if there is no such file. @throws {UsageError} the file is not JSON. */
export function loadResults(directory: string, name: string): unknown {
  const path = join(directory, `${name}.json`);
  if (!existsSync(path)) return null;
  try {
    return JSON.parse(readFileSync(path, "utf8")) as unknown;
  } catch (error) {
    throw new UsageError(`${path} cannot be read: ${(error as Error).message}`);
  }
}
