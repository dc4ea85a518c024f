// Deletes the backup's objects that are older than the retention period needs.
import { simulator } from "@raftkv/base";
import type { Folder } from "../format/folder.js";
import { indexOfPart, parseName, sortable } from "../format/names.js";
import type { Stored } from "../format/names.js";

/**
 * Returns the newest snapshot from before the retention period, which is needed to restore that period's beginning. It
 * is never the newest of all (B7).
 *
 * The snapshots are in log order, and a wrong clock may have misdated some. The search stops at the first one within
 * the period, so that a later one with too early a date cannot cause it to be pruned. A snapshot that is dated more
 * than `keepMs` ahead is passed over, since it would otherwise block the pruning. So is one that is dated before an
 * earlier snapshot, since it may be much younger than it seems.
 */
export function oldestNeeded(snapshots: readonly Stored[], nowMs: number, keepMs: number): Stored | null {
  let found: Stored | null = null;
  for (const snapshot of snapshots.slice(0, -1)) {
    if (found !== null && snapshot.timeMs < found.timeMs) continue;
    if (snapshot.timeMs <= nowMs - keepMs) found = snapshot;
    else if (snapshot.timeMs <= nowMs + keepMs) break;
  }
  return found;
}

/** @throws {BackupError} if the snapshot cannot take the place of those before it. */
async function requireReadable(folder: Folder, snapshot: Stored): Promise<void> {
  const parts = folder.snapshotFile(snapshot);
  // Reading a part verifies it.
  while ((await parts.next()).done !== true);
}

/**
 * Deletes what precedes `kept`, manifests first (B7), and returns the number of those objects. It lists no others (B16).
 * @param release is called before the first deletion, and prevents it by returning false. The result is then null.
 */
export async function prune(
  folder: Folder,
  kept: Stored,
  release: () => Promise<boolean>,
): Promise<number | null> {
  let count = 0;
  for (const kind of ["snapshots", "parts", "log"] as const) {
    const isOurs = (name: string): boolean =>
      (kind === "parts" ? indexOfPart(`parts/${name}`) : parseName(kind, name)) !== null;
    for await (const page of folder.location.pages(`${folder.clusterId}/${kind}`, {
      before: sortable(kept.index),
    })) {
      const names = page.flatMap(({ name }) => (isOurs(name) ? `${kind}/${name}` : []));
      if (count === 0 && names.length > 0) {
        await requireReadable(folder, kept);
        if (!(await release())) return null;
      }
      simulator?.mark(
        "pruning has removed the manifests, and not yet the rest",
        kind === "parts" && count > 0,
      );
      await folder.remove(names);
      count += names.length;
    }
  }
  return count;
}
