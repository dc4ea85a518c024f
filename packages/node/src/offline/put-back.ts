// Undoes `setAside`. The server has not run since, so to its cluster it has only been down (R25).
import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { syncDirectory } from "../data-dir/durable-file.js";
import { createDirectory, recordPath } from "../data-dir/identity.js";
import type { NodeRecord } from "../data-dir/identity.js";
import { BEFORE_RESTORE, moveContents, partOf } from "../data-dir/move-aside.js";
import { RECOVERED_FILE } from "../data-dir/recovered-file.js";
import { restoringOf } from "../data-dir/restored.js";
import { NODE_FILES, endStaging, recordIn, setAside } from "./replace-data.js";

const markOf = (dataDir: string): string => join(restoringOf(dataDir), "putting-back");

/** Whether `putBack` was interrupted, so that the files in the data directory are a part of the earlier server's. */
export const isPuttingBack = (dataDir: string): boolean =>
  existsSync(markOf(dataDir)) && !existsSync(recordPath(dataDir));

/** Returns the last server of this cluster whose data was set aside here, or null. */
export function earlierServerOf(
  dataDir: string,
  clusterId: string,
): { readonly folder: string; readonly record: NodeRecord } | null {
  const names = existsSync(dataDir) ? readdirSync(dataDir) : [];
  for (const name of names
    .filter((one) => one.startsWith(BEFORE_RESTORE))
    .sort()
    .reverse()) {
    const record = recordIn(join(dataDir, name));
    if (record?.clusterId === clusterId) return { folder: join(dataDir, name), record };
  }
  return null;
}

/** Exchanges the node's data for that in `folder`, and returns where the former went. */
export function putBack(dataDir: string, folder: string): string | null {
  const aside = isPuttingBack(dataDir) ? null : setAside(dataDir);
  createDirectory(markOf(dataDir));
  for (const part of ["wal", "groups"] as const)
    moveContents(partOf(folder, part), join(dataDir, part), basename(folder));
  // node.json comes last, because the server must never start with a part of its log.
  for (const file of NODE_FILES.toReversed()) {
    if (file === RECOVERED_FILE || !existsSync(join(folder, file))) continue;
    renameSync(join(folder, file), join(dataDir, file));
    syncDirectory(dataDir);
  }
  for (const emptied of [partOf(folder, "wal"), partOf(folder, "groups"), folder])
    rmSync(emptied, { recursive: true, force: true });
  endStaging(dataDir);
  return aside;
}
