import type { Random } from "@raftkv/kit";
import type { Testbed } from "../testbed/testbed.js";

/** The context of one fault, with its own random number generator. */
export interface Scene {
  readonly cluster: Testbed;
  readonly random: Random;
  /** Aborted when this fault's time is up. */
  readonly signal: AbortSignal;
  /** Aborted when the run's whole fault period is over. */
  readonly over: AbortSignal;
}

/** A fault in progress. */
export interface Fault {
  /** The label says in plain words what was done. A chart shows the part before the first comma. */
  readonly label: string;
  /** Undoes the fault, and returns whether it had any effect. */
  end(): Promise<boolean> | boolean;
}

export type Group = "processes" | "links" | "disk" | "commands" | "members" | "leases" | "clocks";

export interface Nemesis {
  readonly name: string;
  /** Faults that share a group never overlap, because undoing one would also undo the other. */
  readonly groups: readonly Group[];
  /** A short description for `--help`. */
  readonly about: string;
  /** The range from which the fault's duration is drawn. */
  readonly lastsMs: readonly [from: number, to: number];
  /** A required fault waits for a healthy cluster, strikes alone, and is never skipped for lack of time. */
  readonly isRequired?: true;
  /** A gradual fault goes on acting after `strike`, so its cost is known only at its end. */
  readonly isGradual?: true;
  strike(scene: Scene): Promise<Fault>;
}

/** Returns the leader, or a random node if there is none. */
export async function leaderOrAny({ cluster, random }: Scene): Promise<string> {
  // Always draw a node, so that later random choices do not depend on whether there is a leader.
  const any = random.pick(cluster.names);
  return (await cluster.leader()) ?? any;
}

export async function follower(scene: Scene): Promise<string> {
  const order = shuffled(scene.cluster.staying, scene.random);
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

export function listed(names: readonly string[]): string {
  return names.join(" and ");
}

export function sharesGroup(one: Nemesis, other: Nemesis): boolean {
  return one.groups.some((group) => other.groups.includes(group));
}

export function shuffled<T>(items: readonly T[], random: Random): T[] {
  const left = [...items];
  const order: T[] = [];
  while (left.length > 0) order.push(...left.splice(random.below(left.length), 1));
  return order;
}

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}
