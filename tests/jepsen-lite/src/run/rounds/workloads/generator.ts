import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import type { Wire } from "./wire.js";

/** Whether a check covers the recent writes plus a sample of older ones, or all writes. */
export type Depth = "recent" | "all";

/** The ways in which a generator can reach the cluster. */
export interface Reach {
  readonly client: Client;
  readonly endpoints: readonly string[];
  /** `performance.now()` before the first and the last attempt to start the nodes after this round's cut. */
  readonly startedMs: { readonly first: number; readonly last: number };
  /** Returns a raw connection that leaves retries to the caller. It is closed when the load or the check ends. */
  wire(): Wire;
}

/** One workload. It tracks its acknowledged and its uncertain writes across rounds, and uses only its own keys. */
export interface Generator {
  readonly name: string;
  /** The number of operations acknowledged so far. */
  readonly acknowledged: number;
  /** Runs operations until `load.stopped`. Failed operations are recorded rather than thrown. */
  run(load: Load): Promise<void>;
  /** Compares the cluster with the acknowledged writes, resolves uncertain writes, and returns the problems. */
  check(reach: Reach, random: Random, depth: Depth): Promise<string[]>;
}

/** One period of load between two cuts. */
export interface Load extends Reach {
  readonly random: Random;
  readonly stopped: boolean;
  /** Waits while the load is paused, and resolves with false once it has stopped. */
  goesOn(): Promise<boolean>;
  /** Reports a violation that was observed while the cluster was running. */
  found(what: string): void;
}

export type Outcome<T> =
  | { readonly kind: "done"; readonly result: T }
  | { readonly kind: "unknown" | "refused"; readonly error: RaftKvError };

/** Classifies an operation's outcome. "refused" means that it certainly had no effect (C1). */
export async function outcomeOf<T>(operation: Promise<T>): Promise<Outcome<T>> {
  try {
    return { kind: "done", result: await operation };
  } catch (error) {
    if (!(error instanceof RaftKvError)) throw error;
    return { kind: error.outcomeKnown ? "refused" : "unknown", error };
  }
}
