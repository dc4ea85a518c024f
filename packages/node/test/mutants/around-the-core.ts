import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const diskSpace = mutantsIn("data-dir/disk-space.ts", "data-dir/disk-space");
const readPath = mutantsIn("service/reads/read-path.ts", "native/lease-ended-reads");
const group = mutantsIn("group/group.ts", "group/core-clock");

/** Mutants of the rules that the node upholds for the core and the log: leases and disk space. */
export const AROUND_THE_CORE: readonly Mutant[] = [
  diskSpace("W12", "writes are taken until the disk is full", [
    "  return left >= (before ? threshold : threshold * (1 + HYSTERESIS));",
    "  return left >= 0 * (before ? threshold : threshold * (1 + HYSTERESIS));",
  ]),
  diskSpace("W12", "a follower takes entries until there is no room for a segment", [
    "append: reserve * 0.75 + segmentBytes,",
    "append: 0 * segmentBytes,",
  ]),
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
