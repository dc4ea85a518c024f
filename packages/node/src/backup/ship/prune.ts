import type { Folder } from "../format/folder.js";
import { indexOfPart } from "../format/names.js";
import type { Stored } from "../format/names.js";

/**
 * Returns the newest snapshot from before the retention period, which is needed to restore that period's beginning. It
 * is never the newest of all (B7). A snapshot that a wrong clock has dated too early does not make its elders old.
 */
function oldestNeeded(snapshots: readonly Stored[], nowMs: number, keepMs: number): Stored | null {
  let found: Stored | null = null;
  for (const snapshot of snapshots.slice(0, -1)) {
    if (snapshot.timeMs <= nowMs - keepMs) found = snapshot;
    else if (snapshot.timeMs <= nowMs + keepMs) break;
  }
  return found;
}

/** Deletes what the retention period does not need, and returns the number of those objects (B7). */
export async function prune(folder: Folder, nowMs: number, keepMs: number): Promise<number> {
  const snapshots = await folder.list("snapshots");
  const kept = oldestNeeded(snapshots, nowMs, keepMs);
  if (kept === null) return 0;
  const before = (objects: readonly Stored[]): string[] =>
    objects.filter(({ index }) => index < kept.index).map(({ name }) => name);
  const manifests = before(snapshots);
  const parts = (await folder.parts()).filter((name) => (indexOfPart(name) ?? Infinity) < kept.index);
  const others = [...parts, ...before(await folder.list("log"))];
  if (manifests.length + others.length === 0) return 0;
  for await (const part of folder.snapshotFile(kept)) void part;
  await folder.remove(manifests);
  await folder.remove(others);
  return manifests.length + others.length;
}
