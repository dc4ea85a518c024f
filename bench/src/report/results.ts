import type { ServerUse } from "../meters/server-use.js";
import type { SideName } from "../sides/side.js";

export const RESULTS_FORMAT = 3;

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryBytes: number;
  readonly kernel: string;
  readonly node: string;
  /** Is absent in the results of earlier versions. */
  readonly nodeBuild?: string;
  /** The one-minute load average before the run, which shows whether the machine was busy. */
  readonly loadBefore: number;
}

/** The time, build and machine of a run. */
export interface Origin {
  /** The start of the run, in ISO 8601. */
  readonly at: string;
  readonly commit: string;
  /** A hash of the product's source. Results without it do not get onto the page. */
  readonly source?: string;
  readonly machine: Machine;
}

export interface SideResult {
  readonly name: SideName;
  readonly title: string;
  readonly version: string;
  /** The maximum number of connections of the side's load. */
  readonly connections: number;
}

/** The result of one workload on one side in one round. Latencies are in microseconds. */
export interface Measurement {
  readonly round: number;
  readonly side: SideName;
  readonly workload: string;
  readonly operations: number;
  readonly seconds: number;
  readonly perSecond: number;
  /** Pairs of [percent, microseconds], in ascending order. */
  readonly percentiles: readonly (readonly [number, number])[];
  /** The 99th percentile of an open loop's delay in sending. */
  readonly sendLagMicros: number;
  readonly errors: Readonly<Record<string, number>>;
  /** The operations of the slowest connection divided by those of the fastest, or null if there is no such pair. */
  readonly share: number | null;
  readonly loaderCpuSeconds: number;
  readonly servers: ServerUse;
  /** The result of `isSynced`, or null if the side counts no syncs or the workload is not one of puts. */
  readonly synced: boolean | null;
}

export interface WorkloadResult {
  readonly name: string;
  readonly title: string;
  readonly unit: string;
  readonly clients: number;
  /** The size of the values, or null if the workload is not one of puts. */
  readonly putBytes: number | null;
  readonly countsMemory: boolean;
}

/** The contents of `results.json` and `etcd-api.json`. */
export interface Results extends Origin {
  readonly format: number;
  readonly settings: Readonly<Record<string, number | boolean>>;
  /** The disk's rate of synced 4 KiB writes, measured before each workload. */
  readonly diskSyncsPerSecond: readonly number[];
  readonly sides: readonly SideResult[];
  readonly workloads: readonly WorkloadResult[];
  readonly measurements: readonly Measurement[];
}
