import type {
  NestedTxn,
  RouteChange,
  StreamChange,
  TxnAppend,
  TxnDelete,
  TxnIncrement,
  TxnPut,
  Undo,
} from "@raftkv/protocol/model";
import type { QuotaChange } from "@raftkv/protocol/quotas";
import type { UsersChange } from "../auth/users-change.js";
import type { ClientRef } from "../history/authors.js";
import type { Alarm } from "../state/alarms.js";
import type { BackupNote } from "../state/backup-note.js";
import type { Settings } from "../state/settings.js";

/** The operation in a log entry. In numeric fields, 0 means none. */
export type Command =
  | TxnPut
  | DeleteCommand
  | NestedTxn
  | TxnIncrement
  | TxnAppend
  | Undo
  | { readonly kind: "leaseGrant"; readonly ttlMs: number; readonly chosen?: ChosenLease }
  | { readonly kind: "leaseRevoke"; readonly lease: number }
  | { readonly kind: "leaseKeepAlive"; readonly leases: readonly number[] }
  /** Opens a session whose id is this entry's index. The command's own envelope has no session. */
  | { readonly kind: "sessionOpen"; readonly ttlMs: number }
  /** Renews the session that the envelope names. The result is not recorded, so no sequence number is needed. */
  | { readonly kind: "sessionKeepAlive" }
  | { readonly kind: "sessionClose" }
  /** Allows the store to discard versions that no read at or above `revision` needs. */
  | { readonly kind: "compact"; readonly revision: number }
  | {
      readonly kind: "catalogChange";
      readonly expectedVersion: number;
      readonly routes: readonly RouteChange[];
    }
  /** Proposed by the leader when a lease or session is due to expire (F5). */
  | { readonly kind: "clock" }
  | { readonly kind: "settingsChange"; readonly settings: Partial<Settings> }
  /** Proposed by the leader to compare all replicas as of this entry. It changes no state. */
  | { readonly kind: "hashCheck" }
  /** Like `hashCheck`, for the portion of the keys that begins at `start`. */
  | { readonly kind: "hashPart"; readonly start: Uint8Array }
  /** `nowMs` is the wall-clock time that the voters agree on (F11). */
  | {
      readonly kind: "streamChange";
      readonly name: Uint8Array;
      readonly change: StreamChange;
      readonly nowMs: number;
    }
  | StreamUpkeep
  /** Lists keys that the leader found expired. Each replica checks a key's expiry again before deleting it. */
  | { readonly kind: "expire"; readonly keys: readonly Uint8Array[] }
  /** Raises the store's revision to at least `revision`. With `compact`, also compacts up to `revision`. */
  | { readonly kind: "revisionRaise"; readonly revision: number; readonly compact: boolean }
  /** Records `originMs`, which is wall-clock time minus log time, or 0 if the voters' clocks disagree (F11). */
  | { readonly kind: "calendar"; readonly originMs: number }
  /** Resumes expiry and stream trimming, which restoring a backup can suspend. */
  | { readonly kind: "expiryResume" }
  /** Sets how long the cluster keeps its history. 0 means forever, and null leaves the limit to each leader. */
  | { readonly kind: "historyLimit"; readonly keepMs: number | null }
  | ({ readonly kind: "backupNote" } & BackupNote)
  | { readonly kind: "quotaChange"; readonly change: QuotaChange }
  | { readonly kind: "authChange"; readonly change: UsersChange }
  | ({ readonly kind: "alarm"; readonly raise: boolean } & Alarm);

export interface DeleteCommand extends TxnDelete {
  /** Multiplies the limit on deleted keys by `LARGE_DELETE_FACTOR`, since etcd's clients expect no limit. */
  readonly isLarge?: true;
}

export const LARGE_DELETE_FACTOR = 20;

/** A client-chosen lease id and its internal lease number (see `leaseOfId` in the protocol package). */
export interface ChosenLease {
  readonly lease: number;
  readonly id: bigint;
}

/** Proposed by the leader to trim a stream, free trimmed records, or delete a stream that has long been empty. */
export interface StreamUpkeep {
  readonly kind: "streamUpkeep";
  readonly name: Uint8Array;
  /**
   * The version of the stream's settings from which the trim point `seq` was computed. If the settings have changed
   * since then, `seq` is ignored.
   */
  readonly version: number;
  readonly seq: number;
  /** The cluster's wall-clock time (F11), or 0 if no majority agrees on it. With 0, nothing is removed by age. */
  readonly nowMs: number;
}

/** Identifies a command within its session, which makes retries safe (F3). */
export interface Envelope {
  /** The session id. With 0 the command has no session, and a retry would be executed again. */
  readonly session: number;
  /** The command's sequence number, from 1. With 0 the command is safe to repeat and is not recorded. */
  readonly number: number;
  /** The client has received the results of all sequence numbers below this one. */
  readonly answeredBelow: number;
  /**
   * The sequence number of a command that must succeed before this one, or 0. If that predecessor was refused, this
   * command is refused permanently. The session forgets a refusal once the client acknowledges it, so the client must
   * not acknowledge a refused command while a successor may be in flight.
   */
  readonly predecessor: number;
  /** The requesting user's number. Absent or 0 if there is no user. */
  readonly user?: number;
  /** Whether a member forwarded this write for a user, in the member's own session. Ignored without `user`. */
  readonly isForwarded?: boolean;
  /** The requesting client. Absent or 0 if it is unknown. */
  readonly client?: ClientRef;
}

export const NO_SESSION: Envelope = { session: 0, number: 0, answeredBelow: 0, predecessor: 0 };
