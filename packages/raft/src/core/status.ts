import type { ProgressState } from "./progress.js";
import type { Role } from "./ready.js";
import type { RaftState } from "./state.js";
import { leastDataDurable, witnessCompactable } from "./witness.js";
import { leaseEndMicros } from "./lease.js";
import type { Configuration, LogBase, LogIndex, ServerId, Term } from "./types.js";

export interface ProgressStatus {
  readonly id: ServerId;
  readonly state: ProgressState;
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  readonly inflightMessages: number;
  readonly inflightBytes: number;
  readonly inflightFull: boolean;
  readonly recentlyActive: boolean;
  readonly heardTicksAgo: number;
  /** The index of the snapshot being sent, or 0. */
  readonly snapshotIndex: LogIndex;
  /** Whether the member was sent a snapshot and has not reached the commit index since. */
  readonly catchingUp: boolean;
}

/** A point-in-time view of one server, for operators, metrics and invariant checks. */
export interface RaftStatus {
  readonly id: ServerId;
  readonly role: Role;
  readonly currentTerm: Term;
  readonly votedFor: ServerId | null;
  readonly leader: ServerId | null;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly durableIndex: LogIndex;
  readonly durableTerm: Term;
  readonly durableVote: ServerId | null;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  /** Whether the server is waiting for a snapshot to replace its store (R26). */
  readonly isStoreDamaged: boolean;
  readonly uncommittedBytes: number;
  readonly configuration: Configuration;
  readonly configurationIndex: LogIndex;
  /** The last compacted index, with its term and configuration. */
  readonly base: LogBase;
  /** When this leader's lease expires, on the clock passed to `Raft.step`, or null if it has none (R19). */
  readonly leaseEndMicros: number | null;
  /** Until when this server has promised not to elect another leader, or 0 if it never did (R19). */
  readonly promisedUntilMicros: number;
  readonly transfer: { readonly to: ServerId; readonly elapsedTicks: number; readonly asked: boolean } | null;
  /** The snapshot that is being received, if any. */
  readonly incomingSnapshot: { readonly from: ServerId; readonly index: LogIndex } | null;
  /** On a witness, the index up to which the log may be compacted. Otherwise `base.index` (R24). */
  readonly witnessCompactable: LogIndex;
  /** According to the latest leader, all members except witnesses have the log on disk up to this index. */
  readonly dataDurableIndex: LogIndex;
  readonly electionElapsedTicks: number;
  readonly electionTimeoutTicks: number;
  /** Empty unless this server is the leader. */
  readonly progress: readonly ProgressStatus[];
}

export function raftStatus(state: RaftState): RaftStatus {
  const { log, outbox } = state;
  return {
    id: state.options.id,
    role: state.role,
    currentTerm: state.currentTerm,
    votedFor: state.votedFor,
    leader: state.leader,
    firstIndex: (log.base.index + 1) as LogIndex,
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    durableIndex: outbox.durableIndex,
    durableTerm: state.durableTerm,
    durableVote: state.durableVote,
    commitIndex: state.commitIndex,
    appliedIndex: state.appliedIndex,
    isStoreDamaged: state.isStoreDamaged,
    uncommittedBytes: state.uncommittedBytes,
    configuration: log.configuration,
    configurationIndex: log.configurationIndex,
    base: log.base,
    leaseEndMicros: leaseEndMicros(state),
    promisedUntilMicros: state.promisedUntilMicros,
    transfer:
      state.transfer === null
        ? null
        : { to: state.transfer.to, elapsedTicks: state.transfer.elapsedTicks, asked: state.transfer.asked },
    incomingSnapshot:
      state.incomingSnapshot === null
        ? null
        : { from: state.incomingSnapshot.from, index: state.incomingSnapshot.base.index },
    witnessCompactable: witnessCompactable(state),
    dataDurableIndex: state.role === "leader" ? leastDataDurable(state) : state.dataDurableIndex,
    electionElapsedTicks: state.electionElapsedTicks,
    electionTimeoutTicks: state.electionTimeoutTicks,
    progress: [...state.progress].map(([id, progress]) => ({
      id,
      state: progress.state,
      matchIndex: progress.matchIndex,
      nextIndex: progress.nextIndex,
      inflightMessages: progress.inflights.count,
      inflightBytes: progress.inflights.bytes,
      inflightFull: progress.inflights.full,
      recentlyActive: state.ticks - progress.heardTick < state.options.electionTimeoutTicks,
      heardTicksAgo: state.ticks - progress.heardTick,
      snapshotIndex: progress.snapshotIndex,
      catchingUp: progress.catchingUp,
    })),
  };
}
