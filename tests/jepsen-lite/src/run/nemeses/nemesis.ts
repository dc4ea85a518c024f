import type * as chaos from "@raftkv/chaos";
import type { Testbed } from "../testbed/testbed.js";

export type Scene = chaos.Scene<Testbed>;
export type Nemesis = chaos.Nemesis<Testbed>;
export type Fault = chaos.Fault;

/** Returns the leader, or a random node if there is none. */
export async function leaderOrAny({ cluster, random }: Scene): Promise<string> {
  // Always draw a node, so that later random choices do not depend on whether there is a leader.
  const any = random.pick(cluster.names);
  return (await cluster.leader()) ?? any;
}

export async function follower(scene: Scene): Promise<string> {
  const order = scene.random.shuffled(scene.cluster.staying);
  const leader = await scene.cluster.leader();
  return order.find((name) => name !== leader) as string;
}

/**
 * Waits for a fault's work to finish, but not beyond the end of the fault period. The fault always counts as effective,
 * because work that never finishes is reported as a finding.
 */
export async function untilOver(done: Promise<void>, { over }: Scene): Promise<true> {
  const waits = new Promise<void>((resolve) => {
    if (over.aborted) resolve();
    over.addEventListener("abort", () => resolve(), { once: true });
  });
  await Promise.race([done, waits]);
  return true;
}

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}
