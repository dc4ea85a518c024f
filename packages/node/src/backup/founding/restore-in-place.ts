// The file operations of a restore in place: the store is built in a staging folder, and then moved into place.
import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { installSnapshot, receiveSnapshot } from "@raftkv/store";
import type { Checkpoint, Store } from "@raftkv/store";
import { syncDirectory } from "../../data-dir/records/durable-file.js";
import { createDirectory } from "../../data-dir/identity.js";
import { partOf } from "../../data-dir/move-aside.js";
import type { NodeRecord, RestoredFrom } from "../../data-dir/records/node-record.js";
import { stagedOf } from "../../data-dir/restored.js";
import { FIRST_GROUP } from "../../group/open-group.js";
import { changedHead, replayedDigest, originOf } from "../../group/snapshot/restored-head.js";
import { standbysIn } from "../promise/record.js";

/** While this folder exists, an empty node's store is a part of an unfinished restore (B11). */
const stagingOf = (dataDir: string): string => join(dataDir, "auto-restore");
export const storeOf = (dataDir: string): string => join(partOf(dataDir, "groups"), String(FIRST_GROUP));

/** Marks an automatic restore as unfinished. */
export function beginRestore(dataDir: string): void {
  createDirectory(stagingOf(dataDir));
}

/** Removes what a restore has left behind. The caller must hold the directory's lock. */
export function discardUnfinished(dataDir: string, { clusterId, restored }: NodeRecord): void {
  if (!existsSync(stagingOf(dataDir))) return;
  if (clusterId === null && restored === null && existsSync(storeOf(dataDir))) {
    rmSync(storeOf(dataDir), { recursive: true });
    syncDirectory(join(dataDir, "groups"));
  }
  for (const folder of [stagedOf(dataDir), stagingOf(dataDir)])
    rmSync(folder, { recursive: true, force: true });
  syncDirectory(dataDir);
}

/**
 * Copies a replayed store into the staging folder, as the first store of a cluster that begins at `revision` (B9).
 * @param goOn is called with the size of each chunk, and throws to cancel the copy.
 */
export async function stage(
  dataDir: string,
  store: Store,
  { clusterId, revision }: { readonly clusterId: string; readonly revision: number },
  goOn: (bytes: number) => void,
): Promise<RestoredFrom> {
  const directory = storeOf(stagedOf(dataDir));
  createDirectory(directory);
  const writer = await receiveSnapshot(directory);
  const reader = await store.openSnapshot();
  try {
    for (let number = 0; !writer.complete; number += 1) {
      const chunk = (await reader.chunk(number)) as Buffer;
      await writer.add(chunk);
      reader.release(number + 1);
      goOn(chunk.length);
    }
    // The "head" is the snapshot's checkpoint. The new cluster's has no sessions, and no history below `revision`.
    const head = writer.head as Checkpoint;
    const changed = await changedHead(head, { bumpRevision: revision - head.revision, markCompacted: true });
    await writer.finish(() => changed);
    await installSnapshot(directory);
    const origin = originOf(replayedDigest(clusterId, head), changed, { isHeld: false, jumps: true });
    // Standbys are the permanent learners of the old cluster, not those that were about to get a vote (B15).
    return { ...origin, ...standbysIn(head, clusterId) };
  } catch (error) {
    await writer.abort();
    throw error;
  } finally {
    await reader.close();
  }
}

/** Makes the staged store the node's own. The restore is complete only once node.json records it (B11). */
export function moveIn(dataDir: string): void {
  renameSync(storeOf(stagedOf(dataDir)), storeOf(dataDir));
  for (const directory of [dataDir, stagedOf(dataDir)]) syncDirectory(join(directory, "groups"));
}
