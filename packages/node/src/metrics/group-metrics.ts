import type { StateMachine } from "@raftkv/fsm";
import type { Registry } from "prom-client";
import type { Group } from "../group/group.js";
import type { LeaderCalendar } from "../group/time/leader-calendar.js";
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

export function registerStreamMetrics(registry: Registry, machine: () => StateMachine | null): void {
  gauge(
    registry,
    "raftkv_streams",
    "Streams, including those being deleted",
    () => machine()?.streams.count ?? 0,
  );
  gauge(
    registry,
    "raftkv_stream_bytes",
    "Bytes of the records of all streams",
    () => machine()?.streams.bytes ?? 0,
  );
  gauge(
    registry,
    "raftkv_stream_chunks_waiting",
    "Chunks that are trimmed and not deleted yet",
    () => machine()?.streams.chunksWaiting ?? 0,
  );
  counter(
    registry,
    "raftkv_stream_records_total",
    "Appended records that this node has applied",
    () => machine()?.streams.appended ?? 0,
  );
  counter(
    registry,
    "raftkv_keys_expired_total",
    "Keys deleted because their TTL expired",
    () => machine()?.expiring.expired ?? 0,
  );
}

export function registerTimeMetrics(registry: Registry, time: () => LeaderCalendar | null): void {
  gauge(registry, "raftkv_clock_alarm", "1 on a leader that finds a member's wall clock wrong", () =>
    (time()?.alarm ?? null) === null ? 0 : 1,
  );
  gauge(registry, "raftkv_expiry_held", "1 while expiry and trimming are suspended after a restore", () =>
    time()?.isHeld === true ? 1 : 0,
  );
}
