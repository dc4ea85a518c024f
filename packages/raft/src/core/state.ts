import type { Proposal } from "./event.js";
import type { LogShape } from "./log-shape.js";
import { PRIORITY_MAX } from "./options.js";
import type { RaftOptions } from "./options.js";
import type { Outbox } from "./outbox.js";
import { Progress } from "./progress.js";
import { members } from "./quorum.js";
import type { Random } from "./random.js";
import type { LeaderReads, FollowerReads } from "./read-state.js";
import type { Role } from "./ready.js";
import { logIndex } from "./types.js";
import type { LogBase, LogIndex, ServerId, Term } from "./types.js";

/** After losing its leader or a restart, a server retries this many campaigns quickly. It then uses normal timeouts again. */
export const QUICK_CAMPAIGNS = 4;

/** A leadership transfer in progress (§3.10). */
export interface Transfer {
  readonly to: ServerId;
  /** True if the caller requested the transfer and must be told if it fails. False if the core started it (R24). */
  readonly commanded: boolean;
  elapsedTicks: number;
  /** Whether the target has caught up and was sent TimeoutNow. */
  asked: boolean;
}

/** A snapshot that the leader has announced and whose data is still arriving. */
export interface IncomingSnapshot {
  readonly from: ServerId;
  readonly term: Term;
  readonly base: LogBase;
}

/** The complete state of one server in one group. Only code in this folder modifies it. */
export interface RaftState<P extends Proposal = Proposal> {
  readonly options: RaftOptions;
  readonly random: Random;
  readonly log: LogShape;
  readonly outbox: Outbox<P>;

  role: Role;
  currentTerm: Term;
  votedFor: ServerId | null;
  leader: ServerId | null;
  commitIndex: LogIndex;
  appliedIndex: LogIndex;
  /** The first index that has not yet been handed out for applying. */
  applyFrom: LogIndex;

  /** If set, the store serves and applies nothing until a snapshot replaces it (R26). */
  isStoreDamaged: boolean;

  /** The term and vote that are known to be on disk. */
  durableTerm: Term;
  durableVote: ServerId | null;

  ticks: number;
  /** The caller's monotonic clock at the last step, or null if it provides none, which disables leases (R19). */
  nowMicros: number | null;
  electionElapsedTicks: number;
  electionTimeoutTicks: number;
  /** Ticks since the last message from the current term's leader, or Infinity if there was none (R4). */
  leaderHeardTicks: number;
  /** Whether the election timeout was shortened because the leader disconnected or fell silent (R4). */
  leaderConnectionLost: boolean;
  /** The number of quick campaigns left. Hearing from a leader resets it to QUICK_CAMPAIGNS. */
  quickCampaigns: number;
  heartbeatElapsedTicks: number;

  /** With leases on, the server has promised not to campaign or elect another leader until this time (R8, R19). */
  promisedUntilMicros: number;
  /** The leader that holds the promise, or null after a restart. */
  promisedTo: ServerId | null;
  /** True until the first clock reading, at which the server assumes a lease promise from before its restart (R8). */
  promiseAtStart: boolean;
  /** Set when a transfer starts. The leader then has no lease for the rest of its term (R19). */
  leaseEnded: boolean;
  /** When this leader last changed the lease settings, or 0. Promises for earlier heartbeats do not count (R19). */
  leaseSinceMicros: number;

  /** The votes or pre-votes of the current campaign. */
  readonly votes: Map<ServerId, boolean>;
  /** The leader's view of every member, including itself. Empty on other servers. */
  readonly progress: Map<ServerId, Progress>;
  /** The size of the uncommitted entries of this leader's own term (R14). */
  uncommittedBytes: number;
  transfer: Transfer | null;
  incomingSnapshot: IncomingSnapshot | null;
  /** According to the leader, all members except witnesses have the log on disk up to this index (R24). */
  dataDurableIndex: LogIndex;
  readonly leaderReads: LeaderReads;
  readonly followerReads: FollowerReads;
}

/** Restarts the election timer with a fresh random timeout, so that split votes do not repeat (§3.4). */
export function restartElectionTimer(state: RaftState): void {
  state.electionElapsedTicks = 0;
  drawElectionTimeout(state);
}

/** Draws a new random election timeout without resetting the elapsed time. */
export function drawElectionTimeout(state: RaftState): void {
  const { electionTimeoutTicks, priority } = state.options;
  // The handicap makes a server with a low priority campaign later than the others. A server without data also gets a
  // handicap, because it would only pass leadership on if elected (R24, R26).
  const handicap = (PRIORITY_MAX - priority + (lacksData(state) ? 1 : 0)) * electionTimeoutTicks;
  // This spread makes split votes rare (thesis §9.3) and still elects a leader within two timeouts.
  const spread = Math.ceil(electionTimeoutTicks / 2);
  state.electionTimeoutTicks = electionTimeoutTicks + handicap + state.random.below(spread);
}

/** Restarts the election timer on any message from the current leader, even a rejected one (R6). */
export function heardLeader(state: RaftState, leader: ServerId): void {
  state.leader = leader;
  state.leaderHeardTicks = 0;
  if (state.leaderConnectionLost) {
    // The leader is alive after all, so go back to a normal timeout.
    state.leaderConnectionLost = false;
    restartElectionTimer(state);
  }
  state.quickCampaigns = QUICK_CAMPAIGNS;
  state.electionElapsedTicks = 0;
  const lease = state.log.configuration.lease ?? null;
  if (lease !== null && state.nowMicros !== null) {
    // A promise is never shortened, even if the lease duration has been reduced since.
    const until = state.nowMicros + lease.electionTimeoutMicros;
    if (until > state.promisedUntilMicros) state.promisedUntilMicros = until;
    state.promisedTo = leader;
  }
}

/** Updates the leader's `progress` to hold exactly the members of the current configuration. */
export function trackMembers(state: RaftState): void {
  const memberIds = members(state.log.configuration);
  for (const id of state.progress.keys()) if (!memberIds.includes(id)) state.progress.delete(id);
  for (const id of memberIds) {
    if (!state.progress.has(id)) {
      state.progress.set(id, new Progress(logIndex(state.log.lastIndex + 1), state.options, state.ticks));
    }
  }
}

/** Whether this server has no usable store, because it is a witness or its store is damaged (R24, R26). */
export function lacksData(state: RaftState): boolean {
  return state.isStoreDamaged || isWitness(state, state.options.id);
}

/** Whether member `id` stores only the log and has no data (R24). */
export function isWitness(state: RaftState, id: ServerId): boolean {
  const { log } = state;
  if (log.configuration.witnesses.includes(id)) return true;
  // A removed witness still counts as a witness until its removal is committed (§4.2.2).
  if (log.configurationIndex <= state.commitIndex) return false;
  return log.configurationsFrom(state.commitIndex).some(({ witnesses }) => witnesses.includes(id));
}
