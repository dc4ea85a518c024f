import { DEFAULT_RAFT_LIMITS, serverId } from "raft-ts";
import type { RaftOptions } from "raft-ts";
import type { NodeRecord } from "../data-dir/identity.js";
import type { NodeOptions } from "../settings/options.js";
import { inflightBytesMax } from "./inflight-bytes.js";

/** Derives the Raft core's options from the node's settings. */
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
    // Writes that timed out hold no permit but are still uncommitted, so this exceeds the in-flight limit (C2).
    uncommittedBytesMax: 2 * inflightBytesMax(options),
  };
}

/** A server's Raft timings, rounded to whole ticks. */
export interface Pace {
  readonly heartbeatMs: number;
  /** The lower bound of the randomized election timeout. */
  readonly electionTimeoutMs: number;
}

export function paceOf({ tickMs }: NodeOptions, raft: RaftOptions): Pace {
  return {
    heartbeatMs: raft.heartbeatTicks * tickMs,
    electionTimeoutMs: raft.electionTimeoutTicks * tickMs,
  };
}
