import type { Client } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { Operator } from "../operator.js";
import type { Plan } from "../plan.js";

export interface Scene {
  readonly cluster: SimulatedCluster;
  readonly operator: Operator;
  readonly plan: Plan;
  readonly random: Random;
  /** The operator's client. */
  readonly client: Client;
  /** Aborted when the faults are to stop. */
  readonly over: AbortSignal;
  /** The member that the fault is to strike, if it is part of a larger fault. */
  readonly focus?: string | null;
}

export interface Fault {
  readonly name: string;
  /** Whether the fault strikes once, beside the others, and lasts until the faults are to stop. */
  readonly isStanding?: boolean;
  /** Causes the fault, and resolves once it is over. */
  strike(scene: Scene): Promise<void>;
}

export function tell({ cluster }: Scene, text: string): void {
  cluster.world.tell("fault", text);
}

/** Draws the length of a fault. Half of the faults are long enough for an election. */
export function drawMs({ plan, random }: Scene): number {
  const { electionTimeoutMs } = plan;
  return random.chance(0.5)
    ? random.magnitude(2, electionTimeoutMs)
    : electionTimeoutMs * random.magnitude(1, 8);
}

/** Waits for `ms`, or until the faults are to stop. */
export async function last(scene: Scene, ms = drawMs(scene)): Promise<void> {
  await pause(ms, { signal: scene.over }).catch(() => undefined);
}

/** Picks a member, and in half of the cases the one that was last elected. */
export function victim({ cluster, focus = null, operator, random }: Scene): string {
  if (focus !== null && cluster.machines.has(focus)) return focus;
  const { leader } = operator;
  return leader !== null && cluster.machines.has(leader) && random.chance(0.5)
    ? leader
    : random.pick(cluster.names);
}

/** Picks usually one member, and sometimes several or all. */
export function victims(scene: Scene): string[] {
  const { cluster, random } = scene;
  return random.chance(0.7) ? [victim(scene)] : random.shuffled(cluster.names).slice(0, random.between(2, 5));
}
