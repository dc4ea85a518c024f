import type { Backup } from "./backup/ship/backup.js";
import type { DiskSpace } from "./data-dir/disks/disk-space.js";
import type { HungDisks } from "./data-dir/disks/hung-disks.js";
import type { Frontend } from "./frontend.js";
import type { Group } from "./group/group.js";
import type { PreferredLeader } from "./group/leadership/preferred-leader.js";
import { Resignation } from "./resignation.js";
import type { ResignationParts } from "./resignation.js";
import type { SnapshotSpace } from "./group/snapshot/snapshot-space.js";
import type { SpaceRecovery } from "./group/space-recovery.js";
import { Ticker } from "./scheduling/ticker.js";
import type { PeerTransport } from "./peer/transport.js";
import type { ClusterSpace } from "./service/writes/cluster-space.js";

interface Ticked extends ResignationParts {
  readonly backup: Backup | null;
  readonly transport: PeerTransport;
  readonly space: DiskSpace;
  readonly hungDisks: HungDisks;
  readonly clusterSpace: ClusterSpace;
  readonly recovery: SpaceRecovery;
  readonly snapshotSpace: SnapshotSpace;
  readonly preferredLeader: PreferredLeader;
  readonly frontend: Frontend;
}

/** Starts the ticker for all parts of a node. It ticks less often while every part is idle. */
export function startTicks(group: Group, parts: Ticked): Ticker {
  const { backup, clusterSpace, frontend, preferredLeader, recovery, snapshotSpace, space, transport } =
    parts;
  const { fitness, hungDisks } = parts;
  const resignation = new Resignation(group, parts);
  return new Ticker({
    ...group.pace,
    // A peer's message runs the due ticks once this many have passed. An idle leader sleeps for `napTicks`.
    heardTicks: Math.max(1, group.pace.napTicks - 1),
    onTicks: (nowMs, ticks) => {
      group.tick(nowMs, ticks);
      transport.tick(nowMs);
      backup?.tick(nowMs);
      recovery.tick(nowMs, group);
      snapshotSpace.tick(nowMs, group);
      clusterSpace.tick(nowMs, group, recovery.storeBytes);
      hungDisks.tick(ticks, group);
      fitness.tick(nowMs, group);
      resignation.tick(nowMs);
      preferredLeader.tick(nowMs, group);
      frontend.tick(nowMs, space.hasSpare);
      // The result is the number of ticks for which the ticker may sleep.
      return frontend.needsTicks ? 1 : group.idleTicks;
    },
  });
}
