import type { Operation } from "@raftkv/checker";
import type { Client } from "@raftkv/client";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { Judgement } from "@raftkv/jepsen-lite/check/judge";
import type { Stage as RealStage } from "@raftkv/jepsen-lite/run/workloads/workload";
import type { Ledger } from "../ledger/ledger.js";

export interface Stage extends RealStage {
  readonly cluster: SimulatedCluster;
  /** Whether the run has only this workload. */
  readonly isAlone: boolean;
  /** Whether the run has the fault that fills disks. */
  readonly fillsDisks: boolean;
  readonly ledger: Ledger;
  /** Whether a fault has damaged this member's store. */
  readonly isDamaged: (name: string) => boolean;
}

/** A workload of jepsen-lite, or one that needs the simulated cluster. */
export interface Workload {
  readonly name: string;
  /**
   * The faults that most runs with this workload have, because they lead to the branches that it tests. A fault that is
   * named twice strikes twice as often.
   */
  readonly faults?: readonly string[];
  /** The share of all runs that have only this workload, besides the runs that draw it like any other. */
  readonly ownShare?: number;
  /** A workload that needs the faults to last this long is slow, and runs only if it is asked for by name. */
  readonly faultsMs?: number;
  /** A workload that turns authentication on names the login that all other clients of the run then use. */
  readonly login?: SimulatedCluster["login"];
  start(stage: Stage): Promise<void>;
  finish?(stage: Stage, client: Client): Promise<void>;
  judge(history: readonly Operation[]): Judgement;
}
