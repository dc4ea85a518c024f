import { JOB_DEFAULTS } from "../loader/protocol.js";
import type { Job } from "../loader/protocol.js";
import type { Workload, WorkloadContext } from "./workload.js";

/** Returns a closed-loop job with the run's settings. `shape` overrides any of its fields. */
export function closedJob(context: WorkloadContext, clients: number, shape: Partial<Job>): Job {
  const { seconds, warmupSeconds, keys, connectionsMax } = context;
  const connections = Math.min(clients, connectionsMax);
  return { ...JOB_DEFAULTS, clients, connections, seconds, warmupSeconds, keys, ...shape };
}

/** Returns one workload for each number of clients. */
export function overClients(
  counts: readonly number[],
  kind: Pick<Workload, "name" | "title" | "unit" | "needsKeys" | "countsMemory">,
  shape: Partial<Job>,
): Workload[] {
  return counts.map((clients) => ({
    ...kind,
    name: `${kind.name}-${clients}`,
    title: `${kind.title}, ${clients.toLocaleString("en-US")} client${clients === 1 ? "" : "s"}`,
    isByClients: true,
    job: (context) => closedJob(context, clients, shape),
  }));
}

/** Returns a copy of the workload for each number of connections. Without numbers, it returns the workload itself. */
export function overConnections(workload: Workload, counts: readonly number[]): Workload[] {
  if (counts.length === 0) return [workload];
  return counts.map((connectionsMax) => ({
    ...workload,
    name: `${workload.name}@${connectionsMax}`,
    title: `${workload.title}, ${connectionsMax} connection${connectionsMax === 1 ? "" : "s"}`,
    isByClients: false,
    job: (context) => workload.job({ ...context, connectionsMax }),
  }));
}
