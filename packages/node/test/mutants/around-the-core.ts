import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const diskSpace = mutantsIn("data-dir/disks/disk-space.ts", "data-dir/disks/disk-space");
const readPath = mutantsIn("service/reads/read-path.ts", "native/lease-ended-reads");
const group = mutantsIn("group/group.ts", "group/group");

/** Mutants of the rules that the node upholds for the core and the log: leases and disk space. */
export const AROUND_THE_CORE: readonly Mutant[] = [
  diskSpace("W12", "writes are taken until the disk is full", [
    "availableBytes >= withHysteresis(bytes, wasAllowed)",
    "availableBytes >= 0",
  ]),
  diskSpace("W12", "a follower takes entries until there is no room for a segment", [
    "upkeep: reserve * (3 / 8) + segmentBytes,",
    "upkeep: 0 * segmentBytes,",
  ]),
  diskSpace("W12", "inodes are not counted", ["files === 0 || ffree", "files >= 0 || ffree"]),
  mutantsIn("group/replica/log-compaction.ts", "group/replica/log-cut")(
    "W15",
    "a full disk keeps the log's tail",
    ["if (hasSpare()) return policy", "if (hasSpare() || isFull()) return policy"],
  ),
  readPath("R19", "a process that stood still between the reading and the answer answers what is old", [
    "    if (attempt.permit.isValid()) return true;",
    "    if (attempt.permit.isValid() || attempt.expiresAtMs >= 0) return true;",
  ]),
  group(
    "R19",
    "a node counts no time, so it promises nothing, and never waits for what it promised before a restart",
    ["raft.step(event, monotonicMicros())", "raft.step(event)"],
  ),
];
