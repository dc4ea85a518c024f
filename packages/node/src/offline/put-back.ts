// Undoes `setAside`. The server has not run since, so to its cluster it has only been down (R25).
import { existsSync, readdirSync, renameSync, rmSync, rmdirSync } from "node:fs";
import { basename, join } from "node:path";
import { DataDirectoryError } from "../base/errors.js";
import { syncDirectory } from "../data-dir/records/durable-file.js";
import { createDirectory } from "../data-dir/identity.js";
import { BEFORE_RESTORE, moveContents, partOf } from "../data-dir/move-aside.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import { RECOVERED_FILE } from "../data-dir/records/recovered-file.js";
import { restoringOf } from "../data-dir/restored.js";
import { NODE_FILES, endStaging, marksOf, recordIn, setAside } from "./replace-data.js";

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

/** Exchanges the node's data for that in `folder`, or finishes doing so. Returns where the former went, or null. */
export function putBack(dataDir: string, folder: string): string | null {
  const name = basename(folder);
  const log = partOf(folder, "wal");
  const isBegun = existsSync(join(marksOf(dataDir), name));
  // An interrupted `setAside` has yet to move the log into its folder.
  const isFilling = existsSync(join(restoringOf(dataDir), name));
  if (!isBegun && !isFilling && !(existsSync(log) && readdirSync(log).some((file) => file.endsWith(".wal"))))
    throw new DataDirectoryError(
      "NO_DATA",
      `${folder} has no log: bring its log back, or run \`raftkv member replace\`, and then this command again`,
    );
  const aside = isBegun ? null : setAside(dataDir);
  createDirectory(join(marksOf(dataDir), name));
  for (const part of ["wal", "groups"] as const)
    moveContents(partOf(folder, part), join(dataDir, part), null);
  // node.json comes last, because the server must never start with a part of its log.
  for (const file of NODE_FILES.toReversed()) {
    if (file === RECOVERED_FILE || !existsSync(join(folder, file))) continue;
    renameSync(join(folder, file), join(dataDir, file));
    syncDirectory(dataDir);
  }
  rmSync(join(folder, RECOVERED_FILE), { force: true });
  for (const emptied of [log, partOf(folder, "groups"), join(folder, "wal"), join(folder, "groups"), folder])
    if (existsSync(emptied) && readdirSync(emptied).length === 0) rmdirSync(emptied);
  endStaging(dataDir);
  return aside === folder ? null : aside;
}
