import type { Random } from "@raftkv/node/internal/random";
import type { Network } from "../cluster/network.js";

/** The faults act on a cluster of processes through this interface. */
export interface Target {
  readonly names: readonly string[];
  readonly network: Network;
  /** Waits for a leader, and returns its name. */
  awaitLeader(): Promise<string>;
  /** Kills the nodes simultaneously, and returns the names of those that were running. */
  kill(names: readonly string[]): Promise<readonly string[]>;
  start(name: string): void;
  /** Returns false if the node was not running. */
  pause(name: string): boolean;
  resume(name: string): void;
}

/** The context of one fault, with its own random number generator. */
export interface Scene<Cluster = Target> {
  readonly cluster: Cluster;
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

type Group = "processes" | "links" | "disk" | "commands" | "members" | "leases" | "clocks";

export interface Nemesis<Cluster = Target> {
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
  readonly strike: (scene: Scene<Cluster>) => Promise<Fault>;
}

/** A fault that has struck. */
export interface StruckFault {
  /** The name of its nemesis. */
  readonly kind: string;
  readonly label: string;
  readonly start: number;
  /** Null until the fault has been undone. */
  readonly end: number | null;
  /** Whether the fault hit anything, such as a running process or a message in transit. */
  readonly hadEffect: boolean;
}

export function sharesGroup(one: Nemesis<never>, other: Nemesis<never>): boolean {
  return one.groups.some((group) => other.groups.includes(group));
}
