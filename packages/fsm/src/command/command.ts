import type {
  NestedTxn,
  RouteChange,
  StreamChange,
  TxnAppend,
  TxnDelete,
  TxnIncrement,
  TxnPut,
} from "@raftkv/protocol/model";
import type { UsersChange } from "../auth/users-change.js";
import type { Alarm } from "../state/alarms.js";
import type { Settings } from "../state/settings.js";

/** What an entry of the log asks the state machine to do. Keys and values are bytes; a number that is 0 is none. */
export type Command =
  | TxnPut
  | DeleteCommand
  | NestedTxn
  | TxnIncrement
  | TxnAppend
  | { readonly kind: "leaseGrant"; readonly ttlMs: number; readonly chosen?: ChosenLease }
  | { readonly kind: "leaseRevoke"; readonly lease: number }
  | { readonly kind: "leaseKeepAlive"; readonly leases: readonly number[] }
  /** Opens the session that has the index of this entry. It comes without a session itself. */
  | { readonly kind: "sessionOpen"; readonly ttlMs: number }
  /** Of the session in the envelope. Needs no number: nothing is recorded. */
  | { readonly kind: "sessionKeepAlive" }
  | { readonly kind: "sessionClose" }
  /** Versions that no read at or above `revision` needs may go. */
  | { readonly kind: "compact"; readonly revision: number }
  | {
      readonly kind: "catalogChange";
      readonly expectedVersion: number;
      readonly routes: readonly RouteChange[];
    }
  /** Of the leader: log time has reached something that is due (F5). */
  | { readonly kind: "clock" }
  | { readonly kind: "settingsChange"; readonly settings: Partial<Settings> }
  /** Of the leader: all replicas are to be compared as of this entry. Changes nothing. */
  | { readonly kind: "hashCheck" }
  /** The same of a part of the keys: that which begins at `start`. */
  | { readonly kind: "hashPart"; readonly start: Uint8Array }
  /** `nowMs` is the cluster's time (F11), since log time is no calendar. */
  | {
      readonly kind: "streamChange";
      readonly name: Uint8Array;
      readonly change: StreamChange;
      readonly nowMs: number;
    }
  | StreamUpkeep
  /** Of the leader: it has found these keys to be due. Those that still are get deleted. */
  | { readonly kind: "expire"; readonly keys: readonly Uint8Array[] }
  /** The revision is at least `revision` afterwards, and with `compact` so is the floor. */
  | { readonly kind: "revisionRaise"; readonly revision: number; readonly compact: boolean }
  /** The leader tells the time on which the voters agree, minus log time; 0 says that they do not agree (F11). */
  | { readonly kind: "calendar"; readonly originMs: number }
  /** The leader ends a restore's hold on expiry and trimming. */
  | { readonly kind: "expiryResume" }
  | { readonly kind: "authChange"; readonly change: UsersChange }
  | ({ readonly kind: "alarm"; readonly raise: boolean } & Alarm);

export interface DeleteCommand extends TxnDelete {
  /** It may delete `LARGE_DELETE_FACTOR` times as many keys as the settings allow. etcd's clients know no such limit. */
  readonly isLarge?: true;
}

export const LARGE_DELETE_FACTOR = 20;

/** A lease id that a client chose, and the number that stands for it: `leaseOfId` in the protocol. */
export interface ChosenLease {
  readonly lease: number;
  readonly id: bigint;
}

/** Of the leader: trims a stream as its settings demand, deletes chunks behind the trim, and ends it if it is long empty. */
export interface StreamUpkeep {
  readonly kind: "streamUpkeep";
  readonly name: Uint8Array;
  /** The stream's `version` when `seq` was worked out. With another one nothing is trimmed. */
  readonly version: number;
  readonly seq: number;
  /** The cluster's time; 0 while no majority agrees on one, so that nothing is old (F11). */
  readonly nowMs: number;
}

/** A command's place in its session, which makes a retry harmless (F3). */
export interface Envelope {
  /** 0: the command belongs to no session, and a retry of it would be another one. */
  readonly session: number;
  /** Of this command in its session, from 1; 0: a retry does no harm, so nothing is recorded. */
  readonly number: number;
  /** The client has received the answers of all numbers below. */
  readonly answeredBelow: number;
  /**
   * This one is refused until that number is applied, and for good when that one was refused; 0: there is none. The
   * client does not count a refused one as answered while one that names it may still be under way.
   */
  readonly predecessor: number;
  /** The number of the user who asks; absent or 0 for none. */
  readonly user?: number;
  /** The session is a member's, in which it passes on the writes of all its users. It counts only beside a user. */
  readonly isForwarded?: boolean;
}

export const NO_SESSION: Envelope = { session: 0, number: 0, answeredBelow: 0, predecessor: 0 };
