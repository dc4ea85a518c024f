import type { Proposal } from "./event.js";
import type { Message } from "./messages.js";
import type { MembershipRefusal } from "./membership-change.js";
import type {
  Configuration,
  HardState,
  IndexRange,
  LogBase,
  LogIndex,
  ServerId,
  Term,
  TermRun,
} from "./types.js";

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

export interface SoftState {
  readonly role: Role;
  readonly currentTerm: Term;
  readonly leader: ServerId | null;
}

/**
 * One atomic batch for the log (W3). `thenSend` may be sent only after the fsync (§3.8, R1). A write without hard
 * state, base or entries is a barrier: its messages wait for the earlier writes.
 */
export interface StorageWrite {
  /** Counts up from 1. The shell returns it in the `persisted` event. */
  readonly writeSeq: number;
  readonly hardState: HardState | null;
  /** The base of an installed snapshot. It replaces the whole log, and `entries` follow it (R23). */
  readonly base: LogBase | null;
  /**
   * The entries to write, as ascending and contiguous runs. They replace all stored entries from their first index on.
   * The shell finds each body by its index and term.
   */
  readonly entries: readonly TermRun[];
  readonly thenSend: readonly Message[];
}

/** Proposals that were appended from `firstIndex` on. They are not committed yet. */
export interface AppendedProposals<P extends Proposal> {
  readonly firstIndex: LogIndex;
  readonly term: Term;
  /** Empty for a no-op or a configuration entry. */
  readonly proposals: readonly P[];
  readonly kind: "command" | "noop" | "configuration";
  /** Set only for a configuration entry, whose body is `encodeConfiguration(configuration)`. */
  readonly configuration: Configuration | null;
}

/** The read may be answered once `index` is applied. */
export interface ReadGrant {
  readonly readId: number;
  readonly index: LogIndex;
  readonly term: Term;
  /**
   * When the lease that granted the read expires, or null if a majority confirmed the read. Check `Raft.leaseHolds`
   * after reading the value and before answering (R19).
   */
  readonly leaseEndMicros: number | null;
}

/**
 * Why a proposal or read was rejected. A rejected proposal was not appended.
 * - `notLeader`: this server is not the leader. `leader` is a hint.
 * - `noLeader`: no leader is known.
 * - `leadershipLost`: the leader changed while the read awaited confirmation.
 * - `overloaded`: the limit on uncommitted bytes is reached (R14).
 * - `transferring`: a leadership transfer is in progress (R20).
 * - `witness`: this leader stores only the log, and leads only until a member with data has caught up (R24).
 * - `storeDamaged`: this leader's store is damaged, so it too leads only until another member can take over (R26).
 */
export type RejectionReason =
  | "notLeader"
  | "noLeader"
  | "leadershipLost"
  | "overloaded"
  | "transferring"
  | "witness"
  | "storeDamaged";

export type Rejection<P extends Proposal> =
  | {
      readonly kind: "proposal";
      readonly proposal: P;
      readonly reason: RejectionReason;
      readonly leader: ServerId | null;
    }
  | {
      readonly kind: "read";
      readonly readId: number;
      readonly reason: RejectionReason;
      readonly leader: ServerId | null;
    };

/**
 * Why a leadership transfer failed.
 * - `inProgress`: a transfer to another member is in progress.
 * - `noTarget`: the target is the leader itself or not a voter with data, or no suitable target exists.
 * - `expired`: the target did not take over within an election timeout. Proposals are accepted again (R20).
 */
export type TransferRefusal = "notLeader" | "noLeader" | "inProgress" | "noTarget" | "expired";

/** An administrative command that was refused or failed. Nothing was appended. */
export type Refusal =
  | {
      readonly command: "transferLeadership";
      readonly reason: TransferRefusal;
      readonly leader: ServerId | null;
    }
  | {
      readonly command: "changeMembership" | "leaveJoint" | "changeLease";
      readonly reason: MembershipRefusal;
      readonly leader: ServerId | null;
    };

/**
 * A snapshot action for the shell (R23).
 * - `receive`: store the data from leader `from` next to the live store, then step `snapshotReceived`. Reject
 *   chunks from any other leader or term.
 * - `install`: make the received data live, after this Ready's `write` is on disk and before applying later entries.
 * - `discard`: drop the data that was received or is still arriving.
 */
export type SnapshotTask =
  | { readonly kind: "receive"; readonly from: ServerId; readonly term: Term; readonly base: LogBase }
  | { readonly kind: "install"; readonly base: LogBase; readonly withData: boolean }
  | { readonly kind: "discard" };

/**
 * The work that the Raft core hands to its caller, the shell. The shell must handle `appended` first, because other
 * fields refer to those entries, and `snapshots` before `apply`. The rest may be done in any order.
 */
export interface Ready<P extends Proposal = Proposal> {
  /** Set if the role, term or leader changed since the last Ready. */
  readonly softState: SoftState | null;
  readonly appended: readonly AppendedProposals<P>[];
  /** Messages to send at once. A leader's appends do not wait for its own disk (thesis §10.2.1). */
  readonly sendNow: readonly Message[];
  readonly write: StorageWrite | null;
  /** Committed entries, which may be applied while `write` is in flight. */
  readonly apply: IndexRange | null;
  readonly reads: readonly ReadGrant[];
  readonly rejected: readonly Rejection<P>[];
  readonly refused: readonly Refusal[];
  readonly snapshots: readonly SnapshotTask[];
  /** On a witness, the index up to which the log may now be compacted, or null if unchanged (R24). */
  readonly compactable: LogIndex | null;
}
