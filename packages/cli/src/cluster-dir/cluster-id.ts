import { readFileSync } from "node:fs";
import { join } from "node:path";
import { nodeDirectory } from "./directory.js";
import type { ClusterState } from "./directory.js";

/** Reads the cluster id from a node's `node.json`. Returns null if the file is unreadable or has no id yet. */
function idOf(dataDir: string): string | null {
  try {
    const record = JSON.parse(readFileSync(join(dataDir, "node.json"), "utf8")) as { clusterId?: unknown };
    return typeof record.clusterId === "string" ? record.clusterId : null;
  } catch {
    return null;
  }
}

/**
 * Returns the cluster id that the nodes have stored. Returns null if no node has an id, or if the ids differ, as after
 * `admin force-new-cluster`.
 */
export function clusterIdIn(directory: string, { nodes }: ClusterState): string | null {
  const ids = new Set(nodes.map(({ name }) => idOf(nodeDirectory(directory, name))));
  ids.delete(null);
  const [id = null] = ids;
  return ids.size === 1 ? id : null;
}
