import { existsSync, statSync } from "node:fs";
import { join } from "node:path";

const LOG_FOLDER = "wal";

export interface FileSystems {
  /** One folder for each file system that the node writes to, relative to the data directory, which is "". */
  readonly folders: readonly string[];
  /** The one among `folders` whose file system holds the store. */
  readonly ofStore: string;
  readonly ofLog: string;
}

export function fileSystemsOf(dataDir: string, group: number): FileSystems {
  const byDevice = new Map<number | undefined, string>([[deviceOf(dataDir), ""]]);
  let ofStore = "";
  for (const folder of ["groups", join("groups", String(group)), LOG_FOLDER]) {
    const device = deviceOf(join(dataDir, folder));
    // A folder that does not exist yet will be made on the file system of its parent.
    if (device === undefined) continue;
    if (!byDevice.has(device)) byDevice.set(device, folder);
    if (folder !== LOG_FOLDER) ofStore = byDevice.get(device) ?? "";
  }
  return {
    folders: [...byDevice.values()],
    ofStore,
    ofLog: byDevice.get(deviceOf(join(dataDir, LOG_FOLDER))) ?? "",
  };
}

function deviceOf(path: string): number | undefined {
  return existsSync(path) ? statSync(path).dev : undefined;
}
