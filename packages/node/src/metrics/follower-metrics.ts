import { Gauge } from "prom-client";
import type { Registry } from "prom-client";
import type { ProgressStatus, RaftStatus } from "raft-ts";

export interface FollowersSource {
  readonly tickMs: number;
  readonly raft: () => RaftStatus | null;
  readonly nameOf: (serverId: string) => string;
}

/** Only the leader reports these metrics, so that a sum over all nodes is correct. */
export function registerFollowerMetrics(registry: Registry, source: FollowersSource): void {
  const perFollower = (
    name: string,
    help: string,
    read: (progress: ProgressStatus, raft: RaftStatus) => number,
  ): void => {
    registry.registerMetric(
      new Gauge({
        name,
        help,
        labelNames: ["follower"],
        registers: [],
        collect() {
          this.reset();
          const raft = source.raft();
          if (raft === null) return;
          for (const progress of raft.progress) {
            if (progress.id !== raft.id) {
              this.set({ follower: source.nameOf(progress.id) }, read(progress, raft));
            }
          }
        },
      }),
    );
  };
  perFollower(
    "raftkv_follower_lag_entries",
    "Log entries that a follower has not acknowledged",
    ({ matchIndex }, { lastIndex }) => lastIndex - matchIndex,
  );
  perFollower(
    "raftkv_follower_inflight_bytes",
    "Bytes sent to a follower and not confirmed",
    ({ inflightBytes }) => inflightBytes,
  );
  perFollower(
    "raftkv_follower_heard_seconds",
    "Time since a follower's last response",
    ({ heardTicksAgo }) => (heardTicksAgo * source.tickMs) / 1000,
  );
}
