import { KNOBS } from "./knobs/knobs.js";
import type { NodeOptions } from "./options.js";

/**
 * Two such pauses fit the default election timeout with room to spare. One also stays below the third of that timeout
 * for which a follower sleeps, so the heartbeat wakes the follower before its own timer does.
 */
const QUIET_MS = 140;

/**
 * Returns how long an idle leader may pause between heartbeats, as far as this node is concerned. It is 0 if the
 * operator has chosen the pace of heartbeats, or an election timeout that leaves no room.
 */
export function quietMsOf({ electionTimeoutMs, heartbeatMs, isHeartbeatGiven }: NodeOptions): number {
  const isDefault = isHeartbeatGiven !== true && heartbeatMs === KNOBS.heartbeatMs.default;
  return isDefault && electionTimeoutMs >= KNOBS.electionTimeoutMs.default ? QUIET_MS : 0;
}

/** A node that writes nothing cannot run out of space, so it checks with the pings, unless the operator chose a pace. */
export function idleSpaceCheckMs({ spaceCheckMs }: NodeOptions): number {
  return spaceCheckMs === KNOBS.spaceCheckMs.default ? 1_000 : spaceCheckMs;
}
