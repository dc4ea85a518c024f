import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** What a node makes in its directory, and `raftkv cluster start` in that of a cluster. */
const OURS = ["node.json", "groups", "cluster.json"];

/** Whether raftkv keeps something there: a node, a node's log, or a cluster on one machine. */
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
