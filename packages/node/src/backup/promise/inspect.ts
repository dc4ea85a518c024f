// Three checks of a backup against the cluster's record of it (record.ts). `audit` checks names and sizes, `readBack`
// downloads and decrypts objects, and `findRivals` looks for other clusters that write to the same location. The
// *promised period* is the span that the record says can be restored. It starts at the snapshot `fromIndex`.
//
// A backup consists of log objects and snapshots. A snapshot is a small manifest plus its *parts*, which hold the data.
// The name of a log object or a manifest includes its last log index, by which names sort, and its size. An object is
// *cut* if its real size is wrong. The record names only a few unreadable objects, and `unnamedIndex` is the highest
// index of the others.
import { BackupError, isDamage } from "../errors.js";
import type { Folder } from "../format/folder.js";
import { clustersIn, lackingParts, listStored, visitStored } from "../format/listing.js";
import { followsName, indexOf, parseName, sortable } from "../format/names.js";
import type { Stored } from "../format/names.js";
import { Coverage } from "./coverage.js";
import type { BackupRecord } from "./record.js";

/**
 * The record names only this many damaged objects of each kind. The newest decide where the restorable period begins.
 */
const DAMAGED_MAX = 32;
/** A directory is read whole for any listing, so an inactive cluster is listed once in this many checks for rivals. */
const QUIET_TURNS = 60;

/** Returns the `DAMAGED_MAX` names with the highest indexes, in ascending order and without duplicates. */
const newest = (names: readonly string[]): string[] =>
  [...new Set(names)].sort((a, b) => indexOf(a) - indexOf(b) || (a < b ? -1 : 1)).slice(-DAMAGED_MAX);

export interface Audit {
  /** The oldest snapshot from which every later moment can be restored, or null. */
  readonly from: Stored | null;
  readonly incomplete: readonly string[];
  readonly objects: number;
  readonly keys: BackupRecord["keys"];
}

/**
 * Finds out which key encrypted each snapshot, for snapshots that may predate the record (B12). `lockedIndex` is the
 * index of the last snapshot that none of this member's keys decrypts, or 0.
 */
async function keysOfSnapshots(
  folder: Folder,
  snapshots: readonly Stored[],
  endIndex: number,
): Promise<Pick<Audit, "keys"> & { readonly lockedIndex: number }> {
  const lastIndexByKey = new Map<string, number>();
  let lockedIndex = 0;
  for (const [at, { index, name }] of snapshots.entries()) {
    const id = await folder.keyOf(name);
    if (id === null) lockedIndex = index;
    // A snapshot's key counts as used until the next snapshot.
    else lastIndexByKey.set(id, (snapshots[at + 1]?.index ?? endIndex + 1) - 1);
  }
  return {
    keys: [...lastIndexByKey].map(([id, untilIndex]) => ({ id, untilIndex, isKept: true })),
    lockedIndex,
  };
}

/** Lists the whole promised period with its sizes (B13). The backup must have reached `reachedIndex` before the call. */
export async function audit(folder: Folder, record: BackupRecord, reachedIndex: number): Promise<Audit> {
  const snapshots = await folder.list("snapshots", record.fromIndex);
  const incompleteSnapshots = await lackingParts(folder, snapshots);
  const unreadable = new Set(record.unreadable);
  const coverage = new Coverage();
  let truncatedLogs: string[] = [];
  let objects = 0;
  await visitStored(folder, "log", { after: sortable(record.fromIndex), withSizes: true }, (log, isCut) => {
    objects += 1;
    if (isCut) truncatedLogs.push(log.name);
    else if (!unreadable.has(log.name)) coverage.add(log.first, log.index);
    // Shortening the list now and then bounds its memory.
    if (truncatedLogs.length > 8 * DAMAGED_MAX) truncatedLogs = newest(truncatedLogs);
  });
  const endIndex = Math.max(record.index, reachedIndex, snapshots.at(-1)?.index ?? 0);
  // `fromMs` is 0 while the promised period has no start yet, so the snapshots may be older than the record.
  const { keys, lockedIndex } = await keysOfSnapshots(folder, record.fromMs === 0 ? snapshots : [], endIndex);
  // A usable snapshot has an unbroken log up to the end, and comes after every missing key and all unnamed damage.
  const start = Math.max(coverage.startFor(endIndex), lockedIndex + 1, record.unnamedIndex + 1);
  const from = snapshots.find(
    ({ index, name }) => index >= start && !incompleteSnapshots.includes(name) && !unreadable.has(name),
  );
  return {
    from: from ?? null,
    incomplete: newest([...incompleteSnapshots, ...truncatedLogs]),
    objects,
    keys,
  };
}

/**
 * Reads the newest snapshot and the log after it, every object that no verification has read yet, every manifest, and
 * the objects that were unreadable before (B13).
 * @param pace is awaited after each object, and may throw to end the work.
 */
export async function readBack(
  folder: Folder,
  record: BackupRecord,
  pace: (bytes: number) => Promise<void>,
): Promise<Pick<BackupRecord, "unreadable" | "unnamedIndex" | "verifiedIndex">> {
  const { clusterId, location } = folder;
  const snapshots = await folder.list("snapshots", record.fromIndex);
  const newestSnapshot = snapshots.at(-1);
  // The cause may be a missing mount on this member alone, so fail instead of overwriting other members' results.
  if (newestSnapshot === undefined)
    throw new BackupError("BACKUP_MISSING", `${location.url} shows no snapshot of this cluster`);
  // Objects up to `doneIndex` have been read before. If some damage in the period is unnamed, all are read again.
  const doneIndex = record.unnamedIndex >= record.fromIndex ? 0 : record.verifiedIndex;
  const suspects = [newestSnapshot.name, ...record.unreadable];
  let damage: Damage = { unreadable: [], unnamedIndex: 0 };
  /** Reads a log object or a manifest. A snapshot that is suspect or new is read with all its parts. */
  const read = async (name: string): Promise<void> => {
    const readsAllParts = suspects.includes(name) || indexOf(name) > doneIndex;
    const snapshot = readsAllParts ? snapshots.find((stored) => stored.name === name) : undefined;
    try {
      const parts = snapshot === undefined ? [await folder.read(name)] : folder.snapshotFile(snapshot);
      for await (const { length } of parts) await pace(length);
    } catch (error) {
      if (!isDamage(error)) throw error;
      damage = withUnreadable(damage, name);
    }
  };

  const snapshotNames = snapshots.map(({ name }) => name);
  for (const name of new Set([...snapshotNames, ...suspects])) await read(name);
  // The log is read from the newest snapshot on, or from where it is unread if that is earlier.
  const after = sortable(Math.max(record.fromIndex, Math.min(doneIndex, newestSnapshot.index)));
  for await (const page of location.pages(`${clusterId}/log`, { after }))
    for (const { name } of page) if (parseName("log", name) !== null) await read(`log/${name}`);
  return { ...damage, verifiedIndex: newestSnapshot.index };
}

type Damage = Pick<BackupRecord, "unreadable" | "unnamedIndex">;

/** Adds an unreadable object. Of the names for which the list has no space, only the highest index is kept. */
function withUnreadable({ unreadable, unnamedIndex }: Damage, name: string): Damage {
  const all = [...unreadable, name];
  const named = newest(all);
  const unnamed = all.filter((other) => !named.includes(other));
  return { unreadable: named, unnamedIndex: Math.max(unnamedIndex, ...unnamed.map(indexOf)) };
}

/**
 * Finds the clusters that have written to the location since it was first listed (B15). It compares no clocks.
 * The first search, at which `record.neighbours` is null, notes the highest index of every other cluster there. A
 * cluster that is later found beyond its noted index, which is 0 for a newcomer, is a rival.
 * @param turn counts the calls. Turn 0 rechecks every known cluster, and stores the noted indexes in the location, so
 * that a restore sees no rival where the status shows none. Other turns recheck at most one, which bounds their cost.
 */
export async function findRivals(
  folder: Folder,
  record: BackupRecord,
  turn: number,
): Promise<Pick<BackupRecord, "neighbours" | "rivals">> {
  const { clusterId: ownId, location } = folder;
  const otherClusters = (await clustersIn(location)).filter((id) => id !== ownId);
  const neighbours: Record<string, number> = {};
  const rivals = otherClusters.filter((id) => record.rivals.includes(id));
  // Each known cluster has one turn per round. After the first `QUIET_TURNS` calls, rounds are at least that long.
  const turnsPerRound = Math.max(otherClusters.length, turn < QUIET_TURNS ? 0 : QUIET_TURNS);
  for (const [at, clusterId] of otherClusters.entries()) {
    const recordedIndex = record.neighbours?.[clusterId] ?? 0;
    neighbours[clusterId] = recordedIndex;
    const waitsForItsTurn = turn > 0 && recordedIndex > 0 && at !== turn % turnsPerRound;
    if (rivals.includes(clusterId) || waitsForItsTurn) continue;
    const place = { location, clusterId };
    let highestIndex = recordedIndex || ((await listStored(place, "snapshots")).at(-1)?.index ?? 0);
    const after = sortable(highestIndex + 1);
    await visitStored(place, "log", { after }, ({ index }) => (highestIndex = Math.max(highestIndex, index)));
    if (record.neighbours === null) neighbours[clusterId] = highestIndex;
    else if (highestIndex > recordedIndex) rivals.push(clusterId);
    if (turn === 0 && !rivals.includes(clusterId))
      await folder.write(followsName(clusterId, highestIndex), []);
  }
  return { neighbours, rivals: rivals.sort() };
}
