// Lists the clusters in a backup location, and chooses the one to restore.
import { BackupError } from "../errors.js";
import { clustersIn, lackingParts, listStored, visitStored } from "../format/listing.js";
import { followsName } from "../format/names.js";
import type { Mark, Stored } from "../format/names.js";
import { markText, periodsOf } from "../format/periods.js";
import type { Period } from "../format/periods.js";
import { namesIn } from "../location/location.js";
import type { Location } from "../location/location.js";

export interface ClusterBackup {
  readonly clusterId: string;
  readonly snapshots: readonly Stored[];
  readonly logs: readonly Stored[];
  readonly periods: readonly Period[];
  /** The objects that the periods omit, because their sizes are wrong. */
  readonly incomplete: readonly string[];
  /** The times of the first and the last object. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly highestIndex: number;
  /** The clusters that have stored nothing since this one began in the location, or its backup was accepted (B15). */
  readonly follows?: readonly string[];
}

/** The point to restore: a revision, a time, or null for the latest state. */
export type Point = number | Date | null;

/**
 * Returns the clusters that have any object, in the order in which they were last written, but each after those that
 * it follows.
 * @param depth is "recent" to omit the log before the second-newest snapshot, and "sizes" to check all sizes (B13).
 */
export async function catalogOf(
  location: Location,
  depth: "recent" | "names" | "sizes" = "names",
): Promise<ClusterBackup[]> {
  const clusters: ClusterBackup[] = [];
  for (const clusterId of await clustersIn(location)) {
    const place = { location, clusterId };
    const snapshots = await listStored(place, "snapshots");
    const logs = await listStored(place, "log", depth === "recent" ? snapshots.at(-2)?.index : 0);
    const incomplete = new Set(depth === "sizes" ? await lackingParts(place, snapshots) : []);
    const noteIfCut = ({ name }: Stored, isCut: boolean): void => {
      if (isCut) incomplete.add(name);
    };
    if (depth === "sizes") await visitStored(place, "log", { withSizes: true }, noteIfCut);
    const isWhole = ({ name }: Stored): boolean => !incomplete.has(name);
    // Use the times of the lowest and highest index, not the extreme times, which a clock that was once wrong may set.
    const ends = [snapshots[0], logs[0], snapshots.at(-1), logs.at(-1)].filter((end) => end !== undefined);
    ends.sort((a, b) => a.index - b.index);
    const first = ends[0];
    const last = ends.at(-1);
    if (first === undefined || last === undefined) continue;
    const periods = periodsOf(snapshots.filter(isWhole), logs.filter(isWhole));
    const span = { fromMs: first.timeMs, toMs: last.timeMs, highestIndex: last.index };
    clusters.push({ clusterId, snapshots, logs, periods, incomplete: [...incomplete], ...span });
  }
  const ranked = [];
  for (const cluster of clusters) {
    const names = clusters.length > 1 ? await namesIn(location, `${cluster.clusterId}/follows`) : [];
    const followed = clusters.filter(({ clusterId, highestIndex }) =>
      names.some((name) => `follows/${name}` === followsName(clusterId, highestIndex)),
    );
    const lastMs = Math.max(cluster.toMs, ...followed.map(({ toMs }) => toMs));
    ranked.push({ ...cluster, follows: followed.map(({ clusterId }) => clusterId), lastMs });
  }
  return ranked.sort((a, b) => a.lastMs - b.lastMs || a.follows.length - b.follows.length);
}

/** Returns the highest revision in a location (B9). A replay may have `reached` further than the objects' names say. */
export function highestRevision(clusters: readonly ClusterBackup[], reached: number): number {
  return clusters
    .flatMap(({ logs, snapshots }) => [...logs, ...snapshots])
    .reduce((most, { revision }) => Math.max(most, revision), reached);
}

export function periodsText(clusters: readonly ClusterBackup[]): string {
  const periods = clusters.flatMap((cluster) => cluster.periods);
  const texts = periods.map(({ from, to }) => `from ${markText(from)} to ${markText(to)}`);
  return texts.length === 0 ? "it has no complete snapshot yet" : `it can restore ${texts.join(", and ")}`;
}

/**
 * Returns the cluster with this id or id prefix, or else the one that ran at the point.
 * @throws {BackupError} BACKUP_MISSING, BACKUP_GAP, or BACKUP_AMBIGUOUS if several ran side by side.
 */
export function choose(
  url: string,
  clusters: readonly ClusterBackup[],
  { cluster, point }: { readonly cluster: string | null; readonly point: Point },
): ClusterBackup {
  const matchingClusters = clusters.filter(({ clusterId }) => clusterId.startsWith(cluster ?? ""));
  if (matchingClusters.length === 0) {
    const which = clusters.length === 0 ? "" : ` of cluster ${cluster}, only of ${idsOf(clusters)}`;
    throw new BackupError("BACKUP_MISSING", `${url} holds no backup${which}`);
  }
  const startedClusters = matchingClusters.filter(({ snapshots }) =>
    snapshots.some((snapshot) => isUpTo(point, snapshot)),
  );
  // Only a revision can show that a cluster covers the point.
  const coveringClusters =
    typeof point === "number" ? startedClusters.filter((backup) => canRestore(backup, point)) : [];
  const choice = coveringClusters.at(-1) ?? startedClusters.at(-1);
  if (choice === undefined)
    throw new BackupError(
      "BACKUP_GAP",
      `the backup in ${url} does not reach back so far: ${periodsText(matchingClusters)}`,
    );
  // A later cluster may have run at that time, and have pruned it since.
  if (point instanceof Date && point.getTime() > choice.toMs && choice !== matchingClusters.at(-1))
    throw new BackupError(
      "BACKUP_GAP",
      `the backup in ${url} lacks that time: ${periodsText(matchingClusters)}. --cluster ${choice.clusterId} takes the last moment before it`,
    );
  const hasGivenWay = ({ clusterId, follows = [] }: ClusterBackup): boolean =>
    choice.follows?.includes(clusterId) === true && !follows.includes(choice.clusterId);
  // The choice is ambiguous if several clusters cover the revision, or else if another ran at the same time.
  const rivals =
    coveringClusters.length > 0
      ? coveringClusters
      : startedClusters.filter((other) => other.toMs >= choice.fromMs && !hasGivenWay(other));
  if (rivals.every((rival) => rival === choice)) return choice;
  throw new BackupError(
    "BACKUP_AMBIGUOUS",
    `several clusters in ${url} could be meant: ${idsOf(rivals)}. Choose one with --cluster`,
  );
}

export function isUpTo(point: Point, { revision, timeMs }: Mark): boolean {
  if (point === null) return true;
  return typeof point === "number" ? revision <= point : timeMs <= point.getTime();
}

function canRestore({ periods }: ClusterBackup, revision: number): boolean {
  return periods.some(({ from, to }) => from.revision <= revision && revision <= to.revision);
}

function idsOf(clusters: readonly ClusterBackup[]): string {
  return clusters.map(({ clusterId }) => clusterId).join(", ");
}
