import type { MetricsSource } from "../../dist/metrics/metrics.js";
import { ClientTraffic } from "../../dist/metrics/client-traffic.js";
import { Timings } from "../../dist/base/timings.js";

/** Returns the metrics source of a node that has not started serving. */
export function idleSource(): MetricsSource {
  const idle: Partial<MetricsSource> = {
    node: "n1",
    fsmSyncMode: "nosync",
    tickMs: 10,
    backup: { member: null, promise: null },
    serving: () => null,
    traffic: new ClientTraffic(),
    timings: new Timings(),
    clients: () =>
      ({
        connections: 0,
        guests: { size: 0 },
        kept: { bytes: 0 },
        gate: { waiting: 0 },
        handler: { callCounts: () => [] },
        cutCount: 0,
        refused: 0,
        certificateExpiresAtMs: null,
      }) as never,
    peers: () => ({ waiting: 0, cutCount: 0, refused: 0, certificateExpiresAtMs: null }),
    holders: { limits: () => [], largest: () => [], fullest: () => [] },
    proposed: () => 0,
    rangesWaiting: () => 0,
    failure: () => null,
    nameOf: (serverId) => serverId,
    budget: () => ({ inflightBytes: 0, limitBytes: 0, waiting: 0 }),
    space: () => ({ disks: [{ folder: "", freeBytes: 0 }], admits: true }),
    watches: () => ({ size: 0, behind: 0, eventsSent: 0 }),
  };
  return idle as MetricsSource;
}
