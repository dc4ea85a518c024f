import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** The files that a node or `raftkv cluster start` creates in its directory. */
const OURS = ["node.json", "cluster.json"];

/** Checks whether the directory contains a node, a write-ahead log or a local cluster. */
export function holdsData(directory: string): boolean {
  if (OURS.some((name) => existsSync(join(directory, name))) || holdsStore(directory)) return true;
  return holdsLog(join(directory, "wal")) || holdsLog(directory);
}

/** The folder `groups` alone proves nothing, because it may be the mount point of an empty disk. */
export function holdsStore(dataDir: string): boolean {
  return namesIn(join(dataDir, "groups")).some((name) => /^\d+$/.test(name));
}

function holdsLog(directory: string): boolean {
  return namesIn(directory).some((name) => name.endsWith(".wal"));
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
