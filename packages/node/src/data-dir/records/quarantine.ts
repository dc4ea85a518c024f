import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { replaceFileDurably, syncDirectory } from "./durable-file.js";
import { ReplicaDiffersError } from "../../base/errors.js";

function pathIn(dataDir: string): string {
  return join(dataDir, "quarantine.json");
}

/** Durably marks the replica as diverged, so that it never serves or votes again, even after a restart. */
export function saveQuarantine(dataDir: string, error: ReplicaDiffersError): void {
  const { agreed, expected, found, index, where } = error;
  replaceFileDurably(
    pathIn(dataDir),
    `${JSON.stringify({ format: 1, index, expected, found, agreed, where }, null, 2)}\n`,
  );
}

/** Returns the recorded divergence, or null if there is none. An unreadable file still counts as a quarantine. */
export function readQuarantine(dataDir: string): ReplicaDiffersError | null {
  if (!existsSync(pathIn(dataDir))) return null;
  // The process that wrote the file may have been killed before it synced the directory (W11).
  syncDirectory(dataDir);
  let facts: Partial<ReplicaDiffersError> = {};
  try {
    facts = JSON.parse(readFileSync(pathIn(dataDir), "utf8")) as Partial<ReplicaDiffersError>;
  } catch {
    // The file's existence is enough.
  }
  const { agreed = [], expected = "unknown", found = "unknown", index = 0, where = "" } = facts;
  return new ReplicaDiffersError({ index, expected, found, agreed, where });
}
