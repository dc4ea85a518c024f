import type { Registry } from "prom-client";
import type { Group } from "../group/group.js";
import { counter, gauge } from "./read-metric.js";

export function registerLeaseMetrics(
  registry: Registry,
  group: () => Pick<Group, "leaderLeases" | "leaseReads"> | null,
): void {
  gauge(
    registry,
    "raftkv_leader_lease_seconds",
    "Time left on the leader lease, or 0 if this node holds none",
    () => (group()?.leaderLeases.remainingMs ?? 0) / 1000,
  );
  counter(
    registry,
    "raftkv_lease_reads_total",
    "Linearizable reads served under the leader lease",
    () => group()?.leaseReads.granted ?? 0,
  );
  counter(
    registry,
    "raftkv_lease_reads_ended_total",
    "Lease reads that were retried with a majority because the lease expired",
    () => group()?.leaseReads.ended ?? 0,
  );
}
