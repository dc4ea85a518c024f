import type { StateMachine } from "@raftkv/fsm";
import type { Registry } from "prom-client";
import { counter, gauge } from "./read-metric.js";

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
