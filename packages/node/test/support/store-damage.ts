// Damages the store of a running simulated member, which does not notice it.
import { DATA_DIR } from "@raftkv/kit/sim";
import type { File, LevelRecords, SimulatedCluster } from "@raftkv/kit/sim";

export function storeOf(cluster: SimulatedCluster, name: string): string {
  return `${DATA_DIR}/groups/1/${cluster.files(name, "groups/1").find((file) => file.startsWith("store-"))}`;
}

function sortedTables(cluster: SimulatedCluster, name: string): File[] {
  const { disk } = cluster.machine(name);
  const paths = disk.paths(storeOf(cluster, name)).filter((path) => path.endsWith(".table"));
  return paths.map((path) => disk.get(path) as File);
}

export function flipInRecord(cluster: SimulatedCluster, name: string): void {
  const { records } = cluster.machine(name).disk.directory(storeOf(cluster, name)).attachment as LevelRecords;
  const value = records.findLast(([, bytes]) => bytes.length > 1_000)?.[1] as Buffer;
  value.writeUInt8(value.readUInt8(500) ^ 1, 500);
}

/** A footer is read only when its table opens, so this harms no read until the member restarts. */
export function flipInFooters(cluster: SimulatedCluster, name: string): void {
  for (const file of sortedTables(cluster, name)) file.flip(file.size - 1, 0);
}

export function truncateTables(cluster: SimulatedCluster, name: string): void {
  for (const file of sortedTables(cluster, name)) file.truncate(10);
}
