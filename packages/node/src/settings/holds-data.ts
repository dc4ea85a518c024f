import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** The entries that a node or `raftkv cluster start` creates in its directory. */
const OURS = ["node.json", "groups", "cluster.json"];

/** Checks whether the directory contains a node, a write-ahead log or a local cluster. */
export function holdsData(directory: string): boolean {
  if (OURS.some((name) => existsSync(join(directory, name)))) return true;
  return holdsLog(join(directory, "wal")) || holdsLog(directory);
}

function holdsLog(directory: string): boolean {
  try {
    return readdirSync(directory).some((name) => name.endsWith(".wal"));
  } catch {
    return false;
  }
}
