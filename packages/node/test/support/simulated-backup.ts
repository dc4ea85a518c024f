// Helpers for simulated clusters whose nodes run with --backup-to.
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { BACKUP, pause } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { SLOWLY } from "./auto-cluster.js";

/** The backup has its default periods. Long ticks make the minutes of these tests cheap. */
export const DEFAULT_PERIODS = { ...BACKUP, tickMs: 250, heartbeatMs: 500, electionTimeoutMs: 2_000 };
/** A member lists the backup every 1.2 s. */
export const SHORT_PERIODS = {
  ...BACKUP,
  tickMs: 100,
  heartbeatMs: 200,
  electionTimeoutMs: 600,
  backupEveryMs: 100,
};
/** Only the backup keeps a member from compacting its log after a few writes. */
export const SHORT_LOG = {
  checkpointEntries: 20,
  logKeepEntries: 0,
  logKeepActiveBytes: 0,
  walSegmentBytes: "16KiB",
};

/** Waits until the cluster's own folder can restore all that the leader has applied so far. */
export async function backedUp(cluster: SimulatedCluster, patience = SLOWLY): Promise<void> {
  const { clusterId, revision } = await cluster.leader();
  const isThere = async (): Promise<boolean> => {
    const own = (await cluster.backup.catalog()).find((backup) => backup.clusterId === clusterId);
    return (own?.periods.at(-1)?.to.revision ?? -1) >= revision;
  };
  await until(`the backup reaches revision ${revision}`, isThere, patience);
}

/** Writes a key at every `everyMs` for `ms`, and returns the last revision. */
export async function writeFor(
  cluster: SimulatedCluster,
  client: Client,
  ms: number,
  everyMs = 500,
): Promise<number> {
  const untilMs = cluster.world.nowMs + ms;
  for (;;) {
    const { revision } = await client.put(`key-${Math.floor(cluster.world.nowMs) % 50}`, "value");
    if (cluster.world.nowMs >= untilMs) return revision;
    await pause(everyMs);
  }
}

/** Returns the key's value at a point of the backup, or null. */
export function restoredValue(
  cluster: SimulatedCluster,
  point: number | Date | null,
  key: string,
): Promise<string | null> {
  return cluster.backup.restore(point, (store) => {
    const found = store.get(Buffer.from(key));
    return found === null ? null : Buffer.from(found.value).toString();
  });
}

export async function expectSound(cluster: SimulatedCluster): Promise<void> {
  expect((await cluster.backup.verify()).problems.map(({ message }) => message)).to.deep.equal([]);
}

/** Waits until the leader reports a failure of the backup with this code, or none. */
export async function leaderReports(cluster: SimulatedCluster, code: string | null): Promise<void> {
  const reports = async (): Promise<boolean> =>
    ((await cluster.leader()).backup?.failure?.code ?? null) === code;
  await until(`the leader reports ${code ?? "no failure"}`, reports, SLOWLY);
}

/** Returns how often a node has logged a line that matches. */
export function linesLike({ world }: SimulatedCluster, pattern: RegExp): number {
  return world.lines.filter(({ text }) => pattern.test(text)).length;
}
