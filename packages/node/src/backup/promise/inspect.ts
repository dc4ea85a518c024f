// Compares the location with the cluster's record.
import { isDamage } from "../errors.js";
import type { Folder } from "../format/folder.js";
import { clustersIn, lackingParts, listStored, visitStored } from "../format/listing.js";
import { indexOf, sortable } from "../format/names.js";
import type { Stored } from "../format/names.js";
import { Coverage } from "./coverage.js";
import type { BackupRecord } from "./record.js";

/** The record names only this many damaged objects of each kind. The newest decide where the sound period begins. */
const DAMAGED_MAX = 32;

const newest = (names: readonly string[]): string[] =>
  [...new Set(names)].sort((a, b) => indexOf(a) - indexOf(b) || (a < b ? -1 : 1)).slice(-DAMAGED_MAX);

export interface Audit {
  /** The oldest snapshot from which every later moment can be restored, or null. */
  readonly from: Stored | null;
  readonly incomplete: readonly string[];
  readonly objects: number;
}

/** Lists the whole promised period with its sizes (B13). The backup must have reached `reachedIndex` before the call. */
export async function audit(folder: Folder, record: BackupRecord, reachedIndex: number): Promise<Audit> {
  const snapshots = await folder.list("snapshots", record.fromIndex);
  const lacking = await lackingParts(folder, snapshots);
  const unreadable = new Set(record.unreadable);
  const coverage = new Coverage();
  let [cut, objects] = [[] as string[], 0];
  await visitStored(folder, "log", { after: sortable(record.fromIndex), withSizes: true }, (log, isCut) => {
    objects += 1;
    if (isCut) cut.push(log.name);
    else if (!unreadable.has(log.name)) coverage.add(log.first, log.index);
    if (cut.length > 8 * DAMAGED_MAX) cut = newest(cut);
  });
  const start = coverage.startFor(Math.max(record.index, reachedIndex, snapshots.at(-1)?.index ?? 0));
  const from = snapshots.find(
    ({ index, name }) => index >= start && !lacking.includes(name) && !unreadable.has(name),
  );
  return { from: from ?? null, incomplete: newest([...lacking, ...cut]), objects };
}

/**
 * Reads all that the last moment needs, every manifest, and what was unreadable before (B13).
 * @param pace is awaited after each object, and may throw to end the work.
 */
export async function readBack(
  folder: Folder,
  record: BackupRecord,
  pace: (bytes: number) => Promise<void>,
): Promise<{ readonly unreadable: string[]; readonly isSound: boolean }> {
  const snapshots = await folder.list("snapshots", record.fromIndex);
  const last = snapshots.at(-1);
  if (last === undefined) return { unreadable: [], isSound: false };
  const objects = [...snapshots, ...(await folder.list("log", last.index))];
  const suspects = [last.name, ...record.unreadable];
  const unreadable: string[] = [];
  for (const name of new Set([...objects.map((object) => object.name), ...suspects])) {
    const snapshot = suspects.includes(name) ? snapshots.find((one) => one.name === name) : undefined;
    try {
      for await (const { length } of snapshot ? folder.snapshotFile(snapshot) : [await folder.read(name)])
        await pace(length);
    } catch (error) {
      if (!isDamage(error)) throw error;
      unreadable.push(name);
    }
  }
  return { unreadable: newest(unreadable), isSound: unreadable.every((name) => indexOf(name) < last.index) };
}

/**
 * Finds the clusters that have written to the location since it was first listed (B15). It compares no clocks.
 * @param turn chooses one of the earlier clusters, so that their number does not raise the cost.
 */
export async function findRivals(
  { clusterId: ownId, location }: Folder,
  record: BackupRecord,
  turn: number,
): Promise<Pick<BackupRecord, "neighbours" | "rivals">> {
  const others = (await clustersIn(location)).filter((id) => id !== ownId);
  const neighbours: Record<string, number> = {};
  const rivals = others.filter((id) => record.rivals.includes(id));
  for (const [at, clusterId] of others.entries()) {
    const known = (neighbours[clusterId] = record.neighbours?.[clusterId] ?? 0);
    if (rivals.includes(clusterId) || (known > 0 && at !== turn % others.length)) continue;
    const place = { location, clusterId };
    let last = known || ((await listStored(place, "snapshots")).at(-1)?.index ?? 0);
    await visitStored(
      place,
      "log",
      { after: sortable(last + 1) },
      ({ index }) => (last = Math.max(last, index)),
    );
    if (record.neighbours === null) neighbours[clusterId] = last;
    else if (last > known) rivals.push(clusterId);
  }
  return { neighbours, rivals: rivals.sort() };
}
