import type { ServerUse } from "../meters/server-use.js";
import type { SideName } from "../sides/side.js";

export const RESULTS_FORMAT = 3;

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryBytes: number;
  readonly kernel: string;
  readonly node: string;
  /** Load of the last minute before the run: what else went on. */
  readonly loadBefore: number;
}

/** The time, build and machine of a run. */
export interface Origin {
  /** The start of the run, in ISO 8601. */
  readonly at: string;
  readonly commit: string;
  readonly machine: Machine;
}

export interface SideResult {
  readonly name: SideName;
  readonly title: string;
  readonly version: string;
  /** Why its writes are not synced; null when they are. */
  readonly unsynced: string | null;
  /** Over how many its load went at most. */
  readonly connections: number;
}

/** What one workload found on one side in one round. Latencies in microseconds. */
export interface Measurement {
  readonly round: number;
  readonly side: SideName;
  readonly workload: string;
  readonly operations: number;
  readonly seconds: number;
  readonly perSecond: number;
  /** Percent and microseconds, rising. */
  readonly percentiles: readonly (readonly [number, number])[];
  /** The 99th percentile of how late an open loop sent. */
  readonly sendLagMicros: number;
  readonly errors: Readonly<Record<string, number>>;
  readonly loaderCpuSeconds: number;
  readonly servers: ServerUse;
  /** Whether the counters show that a majority synced all that was acknowledged; null where nothing counts or nothing is written. */
  readonly synced: boolean | null;
}

export interface WorkloadResult {
  readonly name: string;
  readonly title: string;
  readonly unit: string;
  readonly clients: number;
  readonly curve: { readonly name: string; readonly clients: number } | null;
  readonly countsMemory: boolean;
}

/** `results.json`. */
export interface Results extends Origin {
  readonly format: number;
  readonly settings: Readonly<Record<string, number | boolean>>;
  /** Writes of 4 KiB and fdatasync, one after the other, in a second before each workload. */
  readonly diskSyncsPerSecond: readonly number[];
  readonly sides: readonly SideResult[];
  readonly workloads: readonly WorkloadResult[];
  readonly measurements: readonly Measurement[];
}
