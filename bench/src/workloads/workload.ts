import type { Job } from "../loader/protocol.js";

/** The settings of a run that a workload's job may depend on. */
export interface WorkloadContext {
  readonly quick: boolean;
  readonly seconds: number;
  readonly warmupSeconds: number;
  readonly keys: number;
  readonly connectionsMax: number;
  /** The open loop's puts per second. The default is half of the best put rate of etcd, or of raftkv without etcd. */
  readonly openRate: number;
}

/** One row of the results. A new workload gets a file in this folder and an entry in index.ts. */
export interface Workload {
  /** The name that --workloads accepts. */
  readonly name: string;
  readonly title: string;
  /** The plural noun for the counted operations, such as `puts` or `events`. */
  readonly unit: string;
  /** Whether all keys must be put before the workload runs. */
  readonly needsKeys: boolean;
  /** Whether the workload counts towards the figure for the largest node. */
  readonly countsMemory: boolean;
  /** Whether the workload is one of a series that differs only in the number of clients. */
  readonly isByClients?: boolean;
  job(context: WorkloadContext): Job;
}
