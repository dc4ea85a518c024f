import type { Backup } from "./backup/ship/backup.js";
import type { DiskSpace } from "./data-dir/disk-space.js";
import type { Frontend } from "./frontend.js";
import type { Group } from "./group/group.js";
import { HandOver } from "./group/hand-over.js";
import type { SpaceRecovery } from "./group/space-recovery.js";
import { Ticker } from "./pace/ticker.js";
import type { PeerTransport } from "./peer/transport.js";
import type { ClusterSpace } from "./service/writes/cluster-space.js";

interface Ticked {
  readonly backup: Backup | null;
  readonly transport: PeerTransport;
  readonly space: DiskSpace;
  readonly clusterSpace: ClusterSpace;
  readonly recovery: SpaceRecovery;
  readonly frontend: Frontend;
}

/** Starts the ticker for all parts of a node. It ticks less often while every part is idle. */
export function startTicks(group: Group, parts: Ticked): Ticker {
  const { backup, clusterSpace, frontend, recovery, space, transport } = parts;
  const handOver = new HandOver(group);
  return new Ticker({
    ...group.pace,
    heardTicks: Math.max(1, group.pace.napTicks - 1),
    onTicks: (nowMs, ticks) => {
      group.tick(nowMs, ticks);
      transport.tick(nowMs);
      backup?.tick(nowMs);
      recovery.tick(nowMs, group);
      clusterSpace.tick(nowMs, group, recovery.storeBytes);
      const roomier = clusterSpace.betterLeader(group);
      // A leader hands over if another member has more disk space for writes, or if its own disk is stalled. A node
      // that has space and no reason to hand over resets the backoff between transfers.
      if (roomier !== null || space.admits || group.isStalled)
        handOver.tick(nowMs, roomier === null && !group.isStalled, roomier);
      frontend.tick(nowMs, space.hasSpare);
      return frontend.needsTicks ? 1 : group.idleTicks;
    },
  });
}
