import type { NestedTxn, RouteChange, TxnDelete, TxnPut } from "@raftkv/protocol/model";
import type { Settings } from "../state/settings.js";

/** What an entry of the log asks the state machine to do. Keys and values are bytes; a number that is 0 is none. */
export type Command =
  | TxnPut
  | TxnDelete
  | NestedTxn
  | { readonly kind: "leaseGrant"; readonly ttlMs: number }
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
  | { readonly kind: "hashPart"; readonly start: Uint8Array };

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
}

export const NO_SESSION: Envelope = { session: 0, number: 0, answeredBelow: 0, predecessor: 0 };
