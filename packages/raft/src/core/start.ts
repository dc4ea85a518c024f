import type { Proposal } from "./event.js";
import { invariant } from "./invariant.js";
import { LogShape } from "./log-shape.js";
import { checkOptions } from "./options.js";
import type { RaftOptions, RaftRestart } from "./options.js";
import { Outbox } from "./outbox.js";
import { createRandom } from "./random.js";
import { restartElectionTimer } from "./state.js";
import type { RaftState } from "./state.js";
import { logIndex } from "./types.js";

/** Builds a server's initial state, as a follower, from what it recovered from disk. */
export function startState<P extends Proposal>(options: RaftOptions, restart: RaftRestart): RaftState<P> {
  checkOptions(options);
  const log = new LogShape(restart.base);
  if (restart.entries.to > restart.entries.from) log.restore(restart.entries);
  invariant(
    restart.appliedIndex >= restart.base.index,
    "the applied index is at or above the log's base (S3)",
  );
  invariant(restart.appliedIndex <= log.lastIndex, "the log reaches what was applied (S3)");
  const { currentTerm, votedFor } = restart.hardState;
  invariant(log.lastTerm <= currentTerm, "no entry is of a later term than the current one");
  const state: RaftState<P> = {
    options,
    random: createRandom(options.seed),
    log,
    outbox: new Outbox<P>(log.lastIndex),
    role: "follower",
    currentTerm,
    votedFor,
    leader: null,
    commitIndex: restart.appliedIndex,
    appliedIndex: restart.appliedIndex,
    applyFrom: logIndex(restart.appliedIndex + 1),
    isStoreDamaged: restart.isStoreDamaged ?? false,
    durableTerm: currentTerm,
    durableVote: votedFor,
    ticks: 0,
    nowMicros: null,
    electionElapsedTicks: 0,
    electionTimeoutTicks: 0,
    leaderHeardTicks: Infinity,
    leaderConnectionLost: false,
    quickCampaigns: 0,
    heartbeatElapsedTicks: 0,
    promisedUntilMicros: 0,
    promisedTo: null,
    promiseAtStart: true,
    leaseEnded: false,
    leaseSinceMicros: 0,
    votes: new Map(),
    progress: new Map(),
    uncommittedBytes: 0,
    transfer: null,
    incomingSnapshot: null,
    dataDurableIndex: logIndex(0),
    leaderReads: {
      lastRound: 0,
      rounds: [],
      isSlow: false,
      fastPeers: null,
      waiting: [],
      waitingForMajority: [],
      waitingRemote: new Map(),
    },
    followerReads: { lastRound: 0, asked: [], waiting: [], elapsedTicks: 0 },
  };
  restartElectionTimer(state);
  return state;
}
