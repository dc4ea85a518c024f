import type { Message } from "./messages.js";
import type { MembershipChange } from "./membership-change.js";
import type { LeaseSettings, LogBase, LogIndex, ServerId, Term } from "./types.js";

/** A command to append to the log. The core reads only `bytes`, and the shell may add its own fields. */
export interface Proposal {
  /** The size of the entry on disk and on the wire. */
  readonly bytes: number;
}

/** An input to the Raft core from its caller, the *shell*, which does all I/O. The time is passed separately. */
export type RaftEvent<P extends Proposal = Proposal> =
  /** One tick of the shell's clock has passed. Timeouts are counted in ticks. */
  | { readonly kind: "tick" }
  | { readonly kind: "receive"; readonly message: Message }
  | { readonly kind: "propose"; readonly proposals: readonly P[] }
  /**
   * Write `writeSeq` and all earlier writes are on disk. The event names a write instead of a log index, because the
   * entry at an index may have been replaced since it was written (R15).
   */
  | { readonly kind: "persisted"; readonly writeSeq: number }
  /** The state machine has applied all entries up to `index`. */
  | { readonly kind: "applied"; readonly index: LogIndex }
  /** Requests the read index for a linearizable read. `readId` is returned in a grant or a rejection. */
  | { readonly kind: "read"; readonly readId: number }
  /** Like `read`, but always confirmed by a majority. Retries a read whose lease expired before the answer (R19). */
  | { readonly kind: "readByMajority"; readonly readId: number }
  /** Messages in flight to the peer may have been lost. A leader goes back to probing it. */
  | { readonly kind: "unreachable"; readonly peer: ServerId }
  /**
   * The connection from a peer dropped, which may be a false alarm. A leader treats this as `unreachable`. If the peer
   * was the leader, a follower campaigns early (R4), unless the group uses leases.
   */
  | { readonly kind: "connectionLost"; readonly peer: ServerId }
  /** The server has started again. If it knows no leader, it asks for pre-votes early (R4), unless the group uses leases. */
  | { readonly kind: "restarted" }
  /**
   * Transfers leadership (§3.10). If `to` is null, the core picks the target. Success shows in `Ready.softState`, and
   * any failure, including a timeout, in `Ready.refused`.
   */
  | { readonly kind: "transferLeadership"; readonly to: ServerId | null }
  /** Changes the membership (§4). The outcome is reported in `Ready.appended` or `Ready.refused`. */
  | { readonly kind: "changeMembership"; readonly change: MembershipChange }
  /** Leaves a joint configuration that is not left automatically (§4.3). */
  | { readonly kind: "leaveJoint" }
  /** Enables, disables or reconfigures leader leases by appending a configuration entry (R19). */
  | { readonly kind: "changeLease"; readonly lease: LeaseSettings | null }
  /**
   * The shell has synced the base from `Raft.baseAt(index)` and discarded the entries up to `index` (§5.1). `index`
   * must not exceed the store's checkpoint (S4). On a witness it must not exceed `Ready.compactable` (R24).
   */
  | { readonly kind: "compacted"; readonly index: LogIndex }
  /**
   * A snapshot that covers `base` is complete, verified and durable next to the live store. `from` and `term` come from
   * its `installSnapshot` message. The snapshot is discarded if the leader or term has changed since (R23).
   */
  | {
      readonly kind: "snapshotReceived";
      readonly from: ServerId;
      readonly term: Term;
      readonly base: LogBase;
    }
  /** The leader's shell has finished sending a snapshot. Step this once per `installSnapshot` with data. */
  | { readonly kind: "snapshotReported"; readonly peer: ServerId; readonly ok: boolean }
  /** The store is damaged. Until `storeRestored`, the shell neither applies nor compacts entries (R26). */
  | { readonly kind: "storeDamaged" }
  /** A snapshot at `index` has replaced the damaged store, after `Raft.mayRestoreStore` or an `install` task. */
  | { readonly kind: "storeRestored"; readonly index: LogIndex };
