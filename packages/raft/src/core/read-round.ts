import { broadcastHeartbeats, sendHeartbeats } from "./heartbeat.js";
import { quorumReached } from "./quorum.js";
import type { RaftState } from "./state.js";
import type { ServerId } from "./types.js";

/** If a round sent to only some members is still unconfirmed after this many ticks, it is sent to all members. */
const BROADCAST_AFTER_TICKS = 2;

/**
 * Sends the round of heartbeats that confirms leadership for pending reads. Rounds are the main cost of reads under
 * light load, and only a majority must answer (R18). The leader therefore asks only the *fast* members, which were the
 * first to answer the last broadcast round. With three members, this halves the cost of a round.
 *
 * The leader falls back to a broadcast if a fast member is slow or disconnects, or if a regular heartbeat is due.
 */
export function askForRound(state: RaftState): void {
  const { fastPeers } = state.leaderReads;
  if (fastPeers !== null && isQuorum(state, fastPeers)) sendHeartbeats(state, fastPeers);
  else broadcastHeartbeats(state);
}

export function noteFastPeers(state: RaftState, round: number): void {
  const fastPeers: ServerId[] = [];
  for (const [peer, { readRoundAcked }] of state.progress) {
    if (peer !== state.options.id && readRoundAcked >= round) fastPeers.push(peer);
  }
  state.leaderReads.fastPeers = fastPeers;
}

export function tickRound(state: RaftState): void {
  const { round } = state.leaderReads;
  if (round === null || round.askedAll) return;
  round.ticks += 1;
  if (round.ticks >= BROADCAST_AFTER_TICKS) broadcastHeartbeats(state);
}

/** Called when a member disconnects. If it was a fast member, the leader goes back to broadcasting rounds. */
export function forgetFastPeer(state: RaftState, peer: ServerId): void {
  const { leaderReads } = state;
  if (leaderReads.fastPeers?.includes(peer) !== true) return;
  leaderReads.fastPeers = null;
  if (leaderReads.round?.askedAll === false) broadcastHeartbeats(state);
}

function isQuorum({ log, options }: RaftState, fastPeers: readonly ServerId[]): boolean {
  return (
    quorumReached(log.configuration, (voter) => (voter === options.id || fastPeers.includes(voter) ? 1 : 0)) >
    0
  );
}
