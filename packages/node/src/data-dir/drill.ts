// A drill is a recovery that leaves the node's own data in place, and makes its cluster in a data directory inside the
// node's. While that directory exists, the node runs from there, so to its real cluster it is only down (R40).
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import type { NodeOptions } from "../settings/options.js";
import { syncDirectory } from "./durable-file.js";
import { BEFORE_RESTORE } from "./move-aside.js";

/** The drill is in `groups`, because that may be the only disk with room for a store. */
export const drillOf = (dataDir: string): string => join(dataDir, "groups", "drill");
export const hasDrill = (dataDir: string): boolean => existsSync(drillOf(dataDir));

/** Returns the options with which the node runs. A drill gets none that name the real cluster, its backup or its file. */
export function withDrill(options: NodeOptions): NodeOptions {
  if (!hasDrill(options.dataDir)) return options;
  const { backupTo: _location, clusterFile: _file, clusterId: _id, ...rest } = options;
  return { ...rest, dataDir: drillOf(options.dataDir), start: "resume", auto: false };
}

/** Returns where the drill's data went, or null if there was no drill. */
export function endDrill(dataDir: string): string | null {
  if (!hasDrill(dataDir)) return null;
  const name = `${BEFORE_RESTORE}drill-${new Date().toISOString().replaceAll(":", "")}`;
  renameSync(drillOf(dataDir), join(dataDir, "groups", name));
  syncDirectory(join(dataDir, "groups"));
  return join(dataDir, "groups", name);
}
