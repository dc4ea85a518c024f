import { WORKLOADS as REAL } from "../../../run/workloads/all.js";
import { reads } from "./reads/reads.js";
import type { Workload } from "./workload.js";

/** The `etcd` workload needs Node's HTTP/2 client, and a heavy workload needs more data than a short run has. */
export const WORKLOADS: readonly Workload[] = [
  ...REAL.filter(({ isHeavy, name }) => name !== "etcd" && isHeavy !== true),
  reads,
];
