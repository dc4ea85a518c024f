// Decides when, and to whom, the leader sends a *round*: the heartbeats that confirm its leadership for pending reads.
import { broadcastHeartbeats, sendHeartbeats } from "./heartbeat.js";
import { quorumReached } from "./quorum.js";
import type { ReadRound } from "./read-state.js";
import type { RaftState } from "./state.js";
import type { ServerId } from "./types.js";

/** A round that is unconfirmed for this long is slow, and is sent to all members. */
const SLOW_TICKS = 2;
/** While rounds overlap, at most this many unconfirmed rounds may have started in the same tick. */
const ROUNDS_PER_TICK = 4;
const ROUNDS_MAX = 128;

export const isSlow = ({ ticks }: RaftState, { startTick }: ReadRound): boolean =>
  ticks - startTick >= SLOW_TICKS;

/**
 * Normally a round starts only after the previous one is confirmed, which batches reads and saves messages. If the last
 * round was slow, rounds may overlap, because waiting would add half a round trip to the average read.
 */
export function mayStartRound({ leaderReads, ticks }: RaftState): boolean {
  const { rounds } = leaderReads;
  if (rounds.length === 0) return true;
  return leaderReads.isSlow && rounds.length < ROUNDS_MAX && rounds.at(-ROUNDS_PER_TICK)?.startTick !== ticks;
}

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
  const round = state.leaderReads.rounds.find(({ askedAll }) => !askedAll);
  if (round !== undefined && isSlow(state, round)) broadcastHeartbeats(state);
}

/** Called when a member disconnects. If it was a fast member, the leader goes back to broadcasting rounds. */
export function forgetFastPeer(state: RaftState, peer: ServerId): void {
  const { leaderReads } = state;
  if (leaderReads.fastPeers?.includes(peer) !== true) return;
  leaderReads.fastPeers = null;
  if (leaderReads.rounds.at(-1)?.askedAll === false) broadcastHeartbeats(state);
}

/** Whether the leader and `peers` include a majority of the voters. */
export function isQuorum({ log, options }: RaftState, peers: readonly ServerId[]): boolean {
  return (
    quorumReached(log.configuration, (voter) => (voter === options.id || peers.includes(voter) ? 1 : 0)) > 0
  );
}
