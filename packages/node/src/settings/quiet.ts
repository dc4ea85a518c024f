// The longer intervals that an idle node uses, so that it wakes up less often.
import { NUMERIC_SETTINGS } from "./numeric/table.js";
import type { NodeOptions } from "./node-options.js";

/**
 * The heartbeat interval of an idle leader. Two intervals fit well into the default election timeout. An idle follower
 * sleeps for a third of that timeout, which is longer than this, so the heartbeat wakes the follower before its own
 * timer does.
 */
const QUIET_MS = 140;

/**
 * Returns how long an idle leader may pause between heartbeats, as far as this node is concerned. It is 0 if the
 * operator has chosen the pace of heartbeats, or an election timeout that is too short for a slower pace.
 */
export function quietMsOf({ electionTimeoutMs, heartbeatMs, isHeartbeatGiven }: NodeOptions): number {
  const isDefault = isHeartbeatGiven !== true && heartbeatMs === NUMERIC_SETTINGS.heartbeatMs.default;
  return isDefault && electionTimeoutMs >= NUMERIC_SETTINGS.electionTimeoutMs.default ? QUIET_MS : 0;
}

/**
 * Returns how often an idle node checks its free disk space. It uses up none itself, so it checks once a second, along
 * with its pings, unless the operator has changed the interval.
 */
export function idleSpaceCheckMs({ spaceCheckMs }: NodeOptions): number {
  return spaceCheckMs === NUMERIC_SETTINGS.spaceCheckMs.default ? 1_000 : spaceCheckMs;
}
