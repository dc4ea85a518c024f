import { broadcastHeartbeats, sendHeartbeats } from "./heartbeat.js";
import { quorumReached } from "./quorum.js";
import type { RaftState } from "./state.js";
import type { ServerId } from "./types.js";

/** A round that is unconfirmed after this many ticks is sent to all members, in case a fast one has failed. */
const PATIENCE_TICKS = 2;

/**
 * Sends a read confirmation round to as few members as possible. Only a majority must answer (R18). With three members
 * that halves the cost of a round, which dominates the cost of reads under light load.
 *
 * The round goes to the members that confirmed the last broadcast round. A round is broadcast if it is pending at a
 * regular heartbeat, if the chosen members are slow to answer, or if one of them disconnects. The responses then show
 * which members are fastest now.
 */
export function askForRound(state: RaftState): void {
  const { quick } = state.leaderReads;
  if (quick !== null && isQuorum(state, quick)) sendHeartbeats(state, quick);
  else broadcastHeartbeats(state);
}

/** Remembers the members that confirmed a broadcast round first. */
export function noteQuick(state: RaftState, round: number): void {
  const quick: ServerId[] = [];
  for (const [peer, { readRoundAcked }] of state.progress) {
    if (peer !== state.options.id && readRoundAcked >= round) quick.push(peer);
  }
  state.leaderReads.quick = quick;
}

export function tickRound(state: RaftState): void {
  const { round } = state.leaderReads;
  if (round === null || round.askedAll) return;
  round.ticks += 1;
  if (round.ticks >= PATIENCE_TICKS) broadcastHeartbeats(state);
}

/** Called when a member disconnects. If it was one of the fast members, falls back to broadcasting. */
export function notQuick(state: RaftState, peer: ServerId): void {
  const { leaderReads } = state;
  if (leaderReads.quick?.includes(peer) !== true) return;
  leaderReads.quick = null;
  if (leaderReads.round?.askedAll === false) broadcastHeartbeats(state);
}

function isQuorum({ log, options }: RaftState, quick: readonly ServerId[]): boolean {
  return (
    quorumReached(log.configuration, (voter) => (voter === options.id || quick.includes(voter) ? 1 : 0)) > 0
  );
}
