import { AUTH_ERRORS } from "./auth/auth-errors.js";

/** The numeric details that an error can carry. Each code has at most one, so one wire field serves for all. */
export type ErrorFact = "floor" | "revision" | "lease" | "version";

export interface ErrorKind {
  /** The code's number on the wire, or null if it has none. Numbers are never reused. */
  readonly wire: number | null;
  /** Whether the same request may succeed if it is sent again. */
  readonly retryable: boolean;
  /** False only if the request may have been applied (C1). */
  readonly outcomeKnown: boolean;
  /** The exit code of the CLI. */
  readonly exitCode: 2 | 3 | 4 | 5;
  /** The numeric detail that is sent with the code, or null. */
  readonly fact: ErrorFact | null;
  readonly meaning: string;
}

/** Every error that a client can see. All except OUTCOME_UNKNOWN and LOCK_LOST guarantee that the request had no effect. */
export const ERRORS = {
  NOT_LEADER: {
    wire: 1,
    retryable: true,
    outcomeKnown: true,
    exitCode: 3,
    fact: null,
    meaning: "only the leader accepts this request; the error names the leader if the node knows it",
  },
  UNAVAILABLE: {
    wire: 2,
    retryable: true,
    outcomeKnown: true,
    exitCode: 3,
    fact: null,
    meaning: "no suitable node was reachable, or no leader was elected in time",
  },
  OVERLOADED: {
    wire: 3,
    retryable: true,
    outcomeKnown: true,
    exitCode: 3,
    fact: null,
    meaning: "the node is at capacity; the error says when to retry",
  },
  OUTCOME_UNKNOWN: {
    wire: 4,
    retryable: false,
    outcomeKnown: false,
    exitCode: 4,
    fact: "revision",
    meaning:
      "the write was sent but its reply was lost, so it may or may not be applied; if the error has a revision, it was",
  },
  TIMEOUT: {
    wire: 5,
    retryable: true,
    outcomeKnown: true,
    exitCode: 3,
    fact: null,
    meaning: "the deadline passed before a write was sent or a read was answered",
  },
  TOO_LARGE: {
    wire: 6,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "a key, a value, the request or the member count exceeds the limit in the error",
  },
  INVALID_ARGUMENT: {
    wire: 7,
    retryable: false,
    outcomeKnown: true,
    exitCode: 2,
    fact: null,
    meaning: "the request is invalid; the message says what is allowed",
  },
  PROTOCOL: {
    wire: 8,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the other side violated the protocol, and the connection was closed",
  },
  UNSUPPORTED_VERSION: {
    wire: 9,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the client and the node have no protocol version in common",
  },
  WRONG_CLUSTER: {
    wire: 10,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the node belongs to a different cluster than the client expects",
  },
  NO_SPACE: {
    wire: 11,
    retryable: true,
    outcomeKnown: true,
    exitCode: 3,
    fact: null,
    meaning: "the leader's disk is full, and no other member took over in time; reads still work",
  },
  COMPACTED: {
    wire: 12,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: "floor",
    meaning: "the revision was compacted; the error gives the oldest readable revision",
  },
  FUTURE_REVISION: {
    wire: 13,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: "revision",
    meaning: "the revision does not exist yet; the error gives the latest revision",
  },
  LEASE_NOT_FOUND: {
    wire: 14,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: "lease",
    meaning: "there is no such lease: it was revoked, it expired, or it never existed",
  },
  SESSION_EXPIRED: {
    wire: 15,
    retryable: true,
    outcomeKnown: true,
    exitCode: 3,
    fact: null,
    meaning: "the session expired, and the request was not applied",
  },
  OUT_OF_ORDER: {
    wire: 16,
    retryable: true,
    outcomeKnown: true,
    exitCode: 3,
    fact: null,
    meaning:
      "the write names a predecessor that is not carried out yet; the client sends it again (never seen by callers)",
  },
  CATALOG_VERSION_CONFLICT: {
    wire: 17,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: "version",
    meaning: "the catalog's version is not the expected one; the error gives the current version",
  },
  WRONG_ROUTE: {
    wire: 18,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: "version",
    meaning: "the catalog assigns the keys to another group; the error gives the catalog's version",
  },
  PREDECESSOR_FAILED: {
    wire: 19,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the write is permanently rejected because its predecessor was",
  },
  MEMBER_NOT_FOUND: {
    wire: 20,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the cluster has no member with that name",
  },
  MEMBER_EXISTS: {
    wire: 21,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "a different member already has that name or address",
  },
  MEMBER_LAGS: {
    wire: 22,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the learner is down or too far behind to become a voter; try again later",
  },
  QUORUM_AT_RISK: {
    wire: 23,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the change would leave too few live members, or too few members with data",
  },
  TRANSFER_FAILED: {
    wire: 24,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "no member took over, so the leader is unchanged",
  },
  LEASES_REFUSED: {
    wire: 25,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "a member's version lacks leader leases, or the margin leaves too short a lease",
  },
  NOT_UPGRADED: {
    wire: 26,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the request needs a newer node, or a log format that needs every member upgraded",
  },
  APPEND_CONDITION: {
    wire: 27,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning:
      "the stream's next sequence number or fence is not what the append expects; the error names both",
  },
  STREAM_NOT_FOUND: {
    wire: 28,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the stream does not exist",
  },
  STREAM_EXISTS: {
    wire: 29,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "a stream of that name already exists",
  },
  STREAM_DELETING: {
    wire: 30,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the stream is being deleted; its name can be reused once its chunks are gone",
  },
  NOT_A_NUMBER: {
    wire: 31,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the key's value is not the decimal text of a safe integer",
  },
  COUNTER_OVERFLOW: {
    wire: 32,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the sum would not be a safe integer; the counter is unchanged",
  },
  LEASE_EXISTS: {
    wire: 33,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "a lease with the chosen id already exists",
  },
  KEY_NOT_FOUND: {
    wire: 34,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the put keeps the key's value or lease, but the key does not exist",
  },
  ...AUTH_ERRORS,
  RESERVED_KEY: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning:
      "a put or delete would touch a stream's keys, or ordinary keys occupy the range that a new stream needs",
  },
  QUOTA_EXCEEDED: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning:
      "the request would exceed the quota of a user or a prefix; the message names the quota and its use",
  },
  UNKNOWN_GROUP: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "a route names a group that the cluster does not have; the catalog is unchanged",
  },
  STREAM_TRIMMED: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the next records to read were trimmed; the error names the oldest retained record",
  },
  TLS_FAILED: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning:
      "the node's or the client's certificate was rejected, or the node speaks no TLS; the message says which",
  },
  MIXED_CLUSTERS: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 2,
    fact: null,
    meaning: "the endpoints belong to more than one cluster; the message lists them",
  },
  INVALID_VALUE: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 2,
    fact: null,
    meaning: "a value is not JSON, would not survive JSON, or does not match its schema",
  },
  UNDO_CONFLICT: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "an undo would have to skip keys, and was not allowed to be partial",
  },
  LOCK_LOST: {
    wire: null,
    retryable: false,
    outcomeKnown: false,
    exitCode: 5,
    fact: null,
    meaning: "the lock was lost while the function of withLock ran, which may have done all of its work",
  },
  CLOSED: {
    wire: null,
    retryable: false,
    outcomeKnown: true,
    exitCode: 5,
    fact: null,
    meaning: "the client was closed before the request was sent",
  },
} as const satisfies Record<string, ErrorKind>;

/** The `code` of a RaftKvError, which is a key of {@link ERRORS}. */
export type ErrorCode = keyof typeof ERRORS;

/** The codes that a node can send. The others originate in the client. */
export type WireErrorCode = Exclude<
  ErrorCode,
  | "STREAM_TRIMMED"
  | "TLS_FAILED"
  | "MIXED_CLUSTERS"
  | "INVALID_VALUE"
  | "UNDO_CONFLICT"
  | "LOCK_LOST"
  | "CLOSED"
>;

/**
 * An old client closes the connection if it receives an unknown error number, so these codes have no number of their
 * own. Each is sent as INVALID_ARGUMENT, with its 1-based position in this list as the numeric detail. A new client
 * recovers the real code from that detail, and an old client ignores the detail.
 */
export const MARKED_CODES: readonly ErrorCode[] = [
  "UNKNOWN_GROUP",
  "RESERVED_KEY",
  "UNAUTHENTICATED",
  "PERMISSION_DENIED",
  "QUOTA_EXCEEDED",
];

const KINDS: Readonly<Record<ErrorCode, ErrorKind>> = ERRORS;
const CODE_OF_WIRE = new Map<number, ErrorCode>();
for (const code of Object.keys(KINDS) as ErrorCode[]) {
  const { wire } = KINDS[code];
  if (wire !== null) CODE_OF_WIRE.set(wire, code);
}

export function errorCodeOfWire(wire: number): ErrorCode | null {
  return CODE_OF_WIRE.get(wire) ?? null;
}

export function wireOfErrorCode(code: ErrorCode): number | null {
  return KINDS[code].wire;
}

export function factOfErrorCode(code: ErrorCode): ErrorFact | null {
  return KINDS[code].fact;
}

export function kindOfErrorCode(code: ErrorCode): ErrorKind {
  return KINDS[code];
}
