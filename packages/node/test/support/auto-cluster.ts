// Helpers for simulated clusters whose nodes run with --auto.
import type { MemberInfo } from "@raftkv/client";
import { until } from "@raftkv/kit";
import type { SimulatedCluster } from "@raftkv/kit/sim";

export const REPLACE_AFTER_MS = 2_000;
/** Long ticks make the idle seconds of these tests cheap. */
export const AUTO = {
  auto: true,
  replaceAfterMs: REPLACE_AFTER_MS,
  tickMs: 100,
  heartbeatMs: 200,
  electionTimeoutMs: 600,
};
/** A replacement that is going to happen has begun by then, and a node that is refused has noticed. */
export const AMPLE_MS = 8_000;
export const SLOWLY = { limitMs: 60_000, everyMs: 200 };

/** Empties the members' disks, and starts their nodes with unchanged settings. */
export function restartEmpty(cluster: SimulatedCluster, ...names: string[]): void {
  for (const name of names) cluster.wipe(name);
  for (const name of names) cluster.launch(name);
}

/** Waits until every node runs, serves and votes. */
export async function allVote(cluster: SimulatedCluster): Promise<void> {
  const votes = async (name: string): Promise<boolean> =>
    (await cluster.page(name, "/voting")).status === 200;
  await until(
    "every member votes",
    async () => !(await Promise.all(cluster.names.map(votes))).includes(false),
    SLOWLY,
  );
}

/** Returns a member as the leader lists it, including uncommitted changes. */
export async function memberOf(cluster: SimulatedCluster, name: string): Promise<MemberInfo | undefined> {
  const leader = await cluster.leader();
  return cluster.inNode(leader.name, (_node, service) =>
    service.members().find((member) => member.name === name),
  );
}

/** Returns a probe's HTTP status, followed by its body. */
export async function probe(cluster: SimulatedCluster, name: string, path: string): Promise<string> {
  const { status, text } = await cluster.page(name, path);
  return `${status} ${text}`;
}
