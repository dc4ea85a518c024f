import type { QuotaOutcome } from "@raftkv/protocol/quotas";
import type { StreamInfo, UndoOutcome } from "@raftkv/protocol/model";
import type { KeyValue } from "@raftkv/store";
import type { Settings } from "../state/settings.js";

/** The result of a command. It is the same on every replica, and a retry in a session returns it again (F3). */
export type CommandResult =
  /** `previous` is null unless it was requested and the key existed. */
  | { readonly kind: "put"; readonly revision: number; readonly previous: KeyValue | null }
  /** `revision` is the current revision if nothing was deleted. `previous`, if requested, is in key order. */
  | {
      readonly kind: "delete";
      readonly revision: number;
      readonly deleted: number;
      readonly previous: readonly KeyValue[];
    }
  /** `revision` is the current revision if the transaction wrote nothing. */
  | ({ readonly kind: "txn"; readonly revision: number } & TxnOutcome)
  | { readonly kind: "leaseGrant"; readonly lease: number; readonly ttlMs: number }
  /** `deleted` is the number of keys that were attached to the lease. */
  | { readonly kind: "leaseRevoke"; readonly revision: number; readonly deleted: number }
  /** The leases are in request order. A `ttlMs` of 0 means that the lease does not exist. */
  | {
      readonly kind: "leaseKeepAlive";
      readonly leases: readonly { readonly lease: number; readonly ttlMs: number }[];
    }
  | { readonly kind: "sessionOpen"; readonly session: number; readonly ttlMs: number }
  | { readonly kind: "sessionKeepAlive"; readonly ttlMs: number }
  | { readonly kind: "sessionClose" }
  /** Reads below `floor` now fail. */
  | { readonly kind: "compact"; readonly floor: number }
  | { readonly kind: "catalogChange"; readonly version: number }
  | {
      readonly kind: "clock";
      readonly leases: readonly number[];
      readonly sessions: readonly number[];
      readonly deleted: number;
    }
  /** `settings` holds all settings after the change. */
  | { readonly kind: "settingsChange"; readonly settings: Settings }
  | { readonly kind: "hashCheck" }
  | { readonly kind: "increment"; readonly revision: number; readonly value: number }
  | ({ readonly kind: "append"; readonly revision: number } & Appended)
  /** `stream` is the state after the change, or null after a deletion. */
  | {
      readonly kind: "streamChange";
      readonly revision: number;
      readonly existed: boolean;
      readonly stream: StreamInfo | null;
    }
  /** Housekeeping commands, such as `streamUpkeep` and `expire`, share this result. `deleted` counts deleted keys. */
  | { readonly kind: "upkeep"; readonly deleted: number }
  | { readonly kind: "revisionRaise"; readonly revision: number }
  | ({ readonly kind: "undo" } & UndoOutcome)
  | { readonly kind: "authChange"; readonly authRevision: number }
  | ({ readonly kind: "quotaChange" } & QuotaOutcome)
  | { readonly kind: "alarm"; readonly changed: boolean }
  /** Answers a retry of a command that ran at `revision`, if the result was too large to keep or is now forbidden. */
  | { readonly kind: "notKept"; readonly revision: number }
  | Refused;

/** The appended records have the sequence numbers [first, next). */
export interface Appended {
  readonly first: number;
  readonly next: number;
  readonly timestampMs: number;
}

export interface TxnOutcome {
  /** Whether all compares held, so that the `then` branch ran. */
  readonly succeeded: boolean;
  readonly results: readonly OpResult[];
}

export type OpResult =
  | { readonly kind: "put"; readonly previous: KeyValue | null }
  | { readonly kind: "delete"; readonly deleted: number; readonly previous: readonly KeyValue[] }
  /** `count` is the number of matching keys, or null if the limit ended the scan before they were counted. */
  | {
      readonly kind: "get";
      readonly entries: readonly KeyValue[];
      readonly more: boolean;
      readonly count: number | null;
    }
  | { readonly kind: "increment"; readonly value: number }
  | ({ readonly kind: "append" } & Appended)
  | ({ readonly kind: "txn" } & TxnOutcome);

/** In a checkpoint, a code is encoded as its position in this list, starting at 0. */
export const REFUSAL_CODES = [
  "LEASE_NOT_FOUND",
  "SESSION_EXPIRED",
  /** The command's predecessor has not been applied yet. Not recorded in the session. */
  "OUT_OF_ORDER",
  /** The result was discarded after the client acknowledged it. */
  "OUTCOME_UNKNOWN",
  "CATALOG_VERSION_CONFLICT",
  "COMPACTED",
  "FUTURE_REVISION",
  /** There are too many sessions, leases or unacknowledged results. Not recorded in the session. */
  "OVERLOADED",
  /** The command touches more keys or returns more bytes than the settings allow. */
  "TOO_LARGE",
  "INVALID_ARGUMENT",
  "WRONG_ROUTE",
  /** The command's predecessor was refused. Recorded in the session, so that no delayed duplicate is executed. */
  "PREDECESSOR_FAILED",
  "APPEND_CONDITION",
  "STREAM_NOT_FOUND",
  "STREAM_EXISTS",
  "STREAM_DELETING",
  "NOT_A_NUMBER",
  "COUNTER_OVERFLOW",
  "LEASE_EXISTS",
  "KEY_NOT_FOUND",
  /** The key belongs to a stream. If `facts.occupied` is set, a new stream's range already holds ordinary keys. */
  "RESERVED_KEY",
  /** The entry has no user or an unknown user number. Not recorded in the session. */
  "UNAUTHENTICATED",
  /** The only item in `facts` names the missing permission. */
  "PERMISSION_DENIED",
  "USER_NOT_FOUND",
  "USER_EXISTS",
  "ROLE_NOT_FOUND",
  "ROLE_EXISTS",
  "NOT_GRANTED",
  "ROOT_NEEDED",
  /** `facts` has the limit under its name, and then `used`. `key` is the user's name or the prefix. */
  "QUOTA_EXCEEDED",
] as const;
export type RefusalCode = (typeof REFUSAL_CODES)[number];

/** A command that was refused and had no effect. `facts` has details, such as the limit that was exceeded. */
export interface Refused {
  readonly kind: "refused";
  readonly code: RefusalCode;
  readonly facts: Readonly<Record<string, number>>;
  /** The key for which a permission is missing, truncated if it is long. */
  readonly key?: Uint8Array;
  /** The stream that caused the refusal, and its current fence. A transaction may append to several streams. */
  readonly stream?: { readonly name: Uint8Array; readonly fence: Uint8Array };
}

export function refused(code: RefusalCode, facts: Readonly<Record<string, number>> = {}): Refused {
  return { kind: "refused", code, facts };
}

/** A stream name in a refusal is truncated to this length, because sessions keep refusals in memory for retries. */
const REFUSED_NAME_BYTES_MAX = 128;

/** Creates a refusal that names a stream. The name is copied, because the refusal outlives the entry's buffer. */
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
