// Derives the Raft core's options and timings from the node's settings, and decides how long an idle server may sleep.
import { DEFAULT_RAFT_LIMITS, serverId } from "raft-ts";
import type { Configuration, RaftOptions, RaftStatus, ServerId } from "raft-ts";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import { NUMERIC_SETTINGS } from "../settings/numeric/table.js";
import type { NodeOptions } from "../settings/node-options.js";
import { inflightBytesMax } from "./inflight-bytes.js";

/** A leader ticks at least this often while something is about to expire, so leases and keys expire at most this late. */
const NAP_MS_MAX = 50;

export function raftOptions(options: NodeOptions, record: NodeRecord, bootEpoch: number): RaftOptions {
  const heartbeatTicks = Math.max(1, Math.round(options.heartbeatMs / options.tickMs));
  return {
    ...DEFAULT_RAFT_LIMITS,
    id: serverId(record.serverId),
    seed: Number.parseInt(record.serverId.slice(0, 8), 16) + bootEpoch,
    bootEpoch,
    heartbeatTicks,
    // The election timeout must still be at least three heartbeats after both are rounded to ticks.
    electionTimeoutTicks: Math.max(
      3 * heartbeatTicks,
      Math.round(options.electionTimeoutMs / options.tickMs),
    ),
    // The core allows twice as many uncommitted bytes as may be in flight. It needs the headroom because a write that
    // has timed out stops counting as in flight, but stays uncommitted in the log (C2).
    uncommittedBytesMax: 2 * inflightBytesMax(options),
  };
}

/**
 * Returns how many ticks of its first election timeout a server skips, so that a cluster that starts elects quickly.
 *
 * A server that starts knows of no leader, so it skips the fixed part of the timeout and waits only for the random
 * part. If a leader does exist, the early pre-vote fails harmlessly (R4). The skip is capped at the default timeout, so
 * that a server configured with a longer timeout still campaigns later than the others.
 */
export function skippedTicks({ tickMs }: NodeOptions, raft: RaftOptions, { lease }: Configuration): number {
  // With leader leases, a restarted server may still owe its leader a whole timeout (R19).
  if (lease) return 0;
  return Math.min(
    raft.electionTimeoutTicks - 1,
    Math.floor(NUMERIC_SETTINGS.electionTimeoutMs.default / tickMs),
  );
}

/** A server's Raft timings, rounded to whole ticks. */
export interface Pace {
  readonly tickMs: number;
  /** An idle leader sleeps for this many ticks, and then runs them all at once. */
  readonly napTicks: number;
  readonly heartbeatMs: number;
  /** The lower bound of the randomized election timeout. */
  readonly electionTimeoutMs: number;
}

export function paceOf({ tickMs }: NodeOptions, raft: RaftOptions): Pace {
  return {
    tickMs,
    heartbeatMs: raft.heartbeatTicks * tickMs,
    electionTimeoutMs: raft.electionTimeoutTicks * tickMs,
    napTicks: Math.max(1, Math.min(raft.heartbeatTicks, Math.floor(NAP_MS_MAX / tickMs))),
  };
}

/** What decides whether an idle leader may pause for longer than a heartbeat interval. */
export interface Quiet {
  /** Returns the longest pause between heartbeats that a member accepts, or 0 if it needs the usual interval. */
  readonly msOf: (member: ServerId) => number;
  /** Returns whether clients are active, or something expires within this time. */
  readonly hasWorkWithin: (ms: number) => boolean;
}

/**
 * Returns how many ticks an idle leader may sleep, or 0 if only the usual `napTicks` apply (R34). The heartbeats of
 * those ticks are sent in one frame, so the followers wake less often too. The result is 0 if a member lags or is
 * silent, and with leader leases, which need the usual heartbeats to be renewed in time.
 */
function quietTicksOf(
  { configuration, id, lastIndex, progress }: RaftStatus,
  pace: Pace,
  quiet: Quiet,
): number {
  // `ms` ends up as the longest pause that every member accepts.
  let ms = (configuration.lease ?? null) === null ? quiet.msOf(id) : 0;
  for (const member of progress) {
    const isSilent = member.heardTicksAgo * pace.tickMs > ms + pace.heartbeatMs;
    if (member.matchIndex < lastIndex || (isSilent && member.id !== id)) return 0;
    ms = Math.min(ms, quiet.msOf(member.id));
  }
  return ms === 0 || quiet.hasWorkWithin(ms) ? 0 : Math.floor(ms / pace.tickMs);
}

/** Returns how many ticks may pass before the core has anything to do, unless an event arrives. */
export function idleTicksOf(status: RaftStatus, pace: Pace, quiet: Quiet): number {
  const { electionElapsedTicks, electionTimeoutTicks, id, leader, role, transfer } = status;
  const { heartbeatMs, napTicks, tickMs } = pace;
  if (role === "leader") return transfer === null ? Math.max(napTicks, quietTicksOf(status, pace, quiet)) : 1;
  const pauseMs = Math.max(heartbeatMs, quiet.msOf(id));
  // When heartbeats are overdue, wake for every tick. Longer sleeps could make followers time out together.
  if (leader === null || electionElapsedTicks * tickMs > pauseMs + heartbeatMs) return 1;
  // Each heartbeat wakes a follower anyway, so its own timer is set beyond the leader's sleep: to three naps, or to two
  // ticks after the longest quiet pause. It never sleeps past its election timeout.
  return Math.min(
    Math.max(3 * napTicks, Math.floor(quiet.msOf(id) / tickMs) + 2),
    electionTimeoutTicks - electionElapsedTicks,
  );
}
