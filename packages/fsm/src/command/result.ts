import type { StreamInfo } from "@raftkv/protocol/model";
import type { KeyValue } from "@raftkv/store";
import type { Settings } from "../state/settings.js";

/** What became of a command. The same on every replica, and again for a retry in the same session (F3). */
export type CommandResult =
  /** `revision` is that of the put. `previous`: asked for, and the key was there. */
  | { readonly kind: "put"; readonly revision: number; readonly previous: KeyValue | null }
  /** `revision` is that of the delete, or the current one when nothing was there. `previous` in the order of keys, if asked for. */
  | {
      readonly kind: "delete";
      readonly revision: number;
      readonly deleted: number;
      readonly previous: readonly KeyValue[];
    }
  /** `revision` is that of its writes, or the current one when it wrote nothing. */
  | ({ readonly kind: "txn"; readonly revision: number } & TxnOutcome)
  | { readonly kind: "leaseGrant"; readonly lease: number; readonly ttlMs: number }
  /** `deleted` keys were attached. */
  | { readonly kind: "leaseRevoke"; readonly revision: number; readonly deleted: number }
  /** In the order asked; `ttlMs` 0: there is no such lease. */
  | {
      readonly kind: "leaseKeepAlive";
      readonly leases: readonly { readonly lease: number; readonly ttlMs: number }[];
    }
  | { readonly kind: "sessionOpen"; readonly session: number; readonly ttlMs: number }
  | { readonly kind: "sessionKeepAlive"; readonly ttlMs: number }
  | { readonly kind: "sessionClose" }
  /** Reads below `floor` fail from here on. */
  | { readonly kind: "compact"; readonly floor: number }
  | { readonly kind: "catalogChange"; readonly version: number }
  | {
      readonly kind: "clock";
      readonly leases: readonly number[];
      readonly sessions: readonly number[];
      readonly deleted: number;
    }
  /** All of them, as they are now. */
  | { readonly kind: "settingsChange"; readonly settings: Settings }
  | { readonly kind: "hashCheck" }
  | { readonly kind: "increment"; readonly revision: number; readonly value: number }
  | ({ readonly kind: "append"; readonly revision: number } & Appended)
  /** `stream` is as the change has left it; null after a deletion. */
  | {
      readonly kind: "streamChange";
      readonly revision: number;
      readonly existed: boolean;
      readonly stream: StreamInfo | null;
    }
  /** Of `streamUpkeep` and `expire`: so many keys were deleted. */
  | { readonly kind: "upkeep"; readonly deleted: number }
  | { readonly kind: "revisionRaise"; readonly revision: number }
  | { readonly kind: "authChange"; readonly authRevision: number }
  | { readonly kind: "alarm"; readonly changed: boolean }
  /** Of a retry: it was carried out at `revision`, and the answer was too large to be kept, or its user may not see it any more. */
  | { readonly kind: "notKept"; readonly revision: number }
  | Refused;

/** The records got the numbers in [first, next). */
export interface Appended {
  readonly first: number;
  readonly next: number;
  readonly timestampMs: number;
}

export interface TxnOutcome {
  /** All compares held, so `then` was carried out. */
  readonly succeeded: boolean;
  /** One for each operation of the branch. */
  readonly results: readonly OpResult[];
}

export type OpResult =
  | { readonly kind: "put"; readonly previous: KeyValue | null }
  | { readonly kind: "delete"; readonly deleted: number; readonly previous: readonly KeyValue[] }
  /** `count`: all that match; null when it is not known since `more` were cut off by the limit. */
  | {
      readonly kind: "get";
      readonly entries: readonly KeyValue[];
      readonly more: boolean;
      readonly count: number | null;
    }
  | { readonly kind: "increment"; readonly value: number }
  | ({ readonly kind: "append" } & Appended)
  | ({ readonly kind: "txn" } & TxnOutcome);

export type RefusalCode =
  | "LEASE_NOT_FOUND"
  /** The session is not open (any more): it expired, or was closed. */
  | "SESSION_EXPIRED"
  /** The predecessor that the command names is not applied yet. Nothing is recorded. */
  | "OUT_OF_ORDER"
  /** The predecessor was refused, so whatever follows it is too: recorded, so no late copy is carried out. */
  | "PREDECESSOR_FAILED"
  /** The client said that it has the answer, so it was forgotten. */
  | "OUTCOME_UNKNOWN"
  | "CATALOG_VERSION_CONFLICT"
  | "COMPACTED"
  | "FUTURE_REVISION"
  /** Too many sessions, leases, or answers that were not received. Nothing is recorded. */
  | "OVERLOADED"
  /** It touches more keys, or its answer takes more bytes, than the settings allow. */
  | "TOO_LARGE"
  | "INVALID_ARGUMENT"
  | "WRONG_ROUTE"
  | "APPEND_CONDITION"
  | "STREAM_NOT_FOUND"
  | "STREAM_EXISTS"
  | "STREAM_DELETING"
  | "NOT_A_NUMBER"
  | "COUNTER_OVERFLOW"
  | "LEASE_EXISTS"
  | "KEY_NOT_FOUND"
  /** The entry has no user, or the number of none. Nothing is recorded. */
  | "UNAUTHENTICATED"
  /** Its one fact names what is lacking. */
  | "PERMISSION_DENIED"
  | "USER_NOT_FOUND"
  | "USER_EXISTS"
  | "ROLE_NOT_FOUND"
  | "ROLE_EXISTS"
  | "NOT_GRANTED"
  | "ROOT_NEEDED"
  /** With the fact `occupied`: ordinary keys stand where a new stream's would. */
  | "RESERVED_KEY";

/** It changed nothing. `facts` are numbers by name: the lease that was not found, the limit that was met. */
export interface Refused {
  readonly kind: "refused";
  readonly code: RefusalCode;
  readonly facts: Readonly<Record<string, number>>;
  /** The beginning of the key in the request for which a permission is lacking. */
  readonly key?: Uint8Array;
  /** The stream that it is about, and its fence; a transaction may name several. */
  readonly stream?: { readonly name: Uint8Array; readonly fence: Uint8Array };
}

export function refused(code: RefusalCode, facts: Readonly<Record<string, number>> = {}): Refused {
  return { kind: "refused", code, facts };
}

/** The name only serves the message, and sessions keep refusals without counting their bytes. */
const REFUSED_NAME_BYTES_MAX = 128;

/** The name is copied: a session keeps the result for longer than the entry's bytes. */
export function refusedFor(
  code: RefusalCode,
  name: Uint8Array,
  facts: Readonly<Record<string, number>> = {},
  fence: Uint8Array = new Uint8Array(),
): Refused {
  return {
    kind: "refused",
    code,
    facts,
    stream: { name: Uint8Array.from(name.subarray(0, REFUSED_NAME_BYTES_MAX)), fence },
  };
}
