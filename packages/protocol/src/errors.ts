import { kindOfErrorCode } from "./error-codes.js";
import type { ErrorCode } from "./error-codes.js";

/** The leader according to one node. If two hints differ, the one with the higher term is newer (Raft paper, §5.2). */
export interface LeaderHint {
  readonly name: string;
  /** The leader's client address, `host:port`. */
  readonly address: string;
  readonly term: number;
}

/** One endpoint's response or failure, in an error that involves several endpoints. */
export interface EndpointReport {
  readonly address: string;
  readonly said: string;
}

/**
 * The optional details of an error. If omitted, `retryable` follows the code, `cause` stays unset, and the other fields
 * become null or empty.
 */
export interface ErrorFacts {
  readonly leader?: LeaderHint | null;
  /** How long to wait before retrying. */
  readonly retryAfterMs?: number | null;
  /** The limit that was exceeded, in the unit that the message names. */
  readonly limit?: number | null;
  readonly floor?: number | null;
  readonly revision?: number | null;
  readonly lease?: number | null;
  readonly version?: number | null;
  readonly nextSeq?: number | null | undefined;
  readonly fence?: string | null | undefined;
  readonly endpoints?: readonly EndpointReport[];
  /** Overrides the code's default in `ERRORS`. */
  readonly retryable?: boolean;
  readonly cause?: unknown;
}

/** A program may load two copies of this package. These registered symbols identify errors from either copy. */
const IS_RAFTKV_ERROR = Symbol.for("raftkv.RaftKvError");
const IS_PROTOCOL_ERROR = Symbol.for("raftkv.ProtocolError");

/** An operational error. Match on `code`, never on the message. */
export class RaftKvError extends Error {
  override readonly name: string = "RaftKvError";
  readonly code: ErrorCode;
  /** Whether the same request may succeed if it is sent again, with no risk of applying it twice. */
  readonly retryable: boolean;
  /** False only for OUTCOME_UNKNOWN, where the request may have been applied or may still be (C1). */
  readonly outcomeKnown: boolean;
  /** The exit code of the CLI. */
  readonly exitCode: number;
  /** The current leader, if the node that rejected the request knew it. */
  readonly leader: LeaderHint | null;
  readonly retryAfterMs: number | null;
  readonly limit: number | null;
  /** For COMPACTED, the oldest revision that can still be read. */
  readonly floor: number | null;
  /** For FUTURE_REVISION, the latest revision. For OUTCOME_UNKNOWN, the revision of the write, if known. */
  readonly revision: number | null;
  /** For LEASE_NOT_FOUND, the lease id. */
  readonly lease: number | null;
  /** For CATALOG_VERSION_CONFLICT and WRONG_ROUTE, the catalog's version. */
  readonly version: number | null;
  /** For APPEND_CONDITION, the stream's next sequence number. For STREAM_TRIMMED, the oldest retained one. */
  readonly nextSeq: number | null;
  /** For APPEND_CONDITION, the stream's fence, if one is set. */
  readonly fence: string | null;
  /** The response or failure of each endpoint. It is empty unless the error involves all endpoints. */
  readonly endpoints: readonly EndpointReport[];

  constructor(code: ErrorCode, message: string, facts: ErrorFacts = {}) {
    super(message, facts.cause === undefined ? undefined : { cause: facts.cause });
    const kind = kindOfErrorCode(code);
    this.code = code;
    this.retryable = facts.retryable ?? kind.retryable;
    this.outcomeKnown = kind.outcomeKnown;
    this.exitCode = kind.exitCode;
    this.leader = facts.leader ?? null;
    this.retryAfterMs = facts.retryAfterMs ?? null;
    this.limit = facts.limit ?? null;
    this.floor = facts.floor ?? null;
    this.revision = facts.revision ?? null;
    this.lease = facts.lease ?? null;
    this.version = facts.version ?? null;
    this.nextSeq = facts.nextSeq ?? null;
    this.fence = facts.fence ?? null;
    this.endpoints = facts.endpoints ?? [];
  }

  /** Makes `instanceof RaftKvError` and `instanceof ProtocolError` accept errors from other copies of this package. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (Function.prototype[Symbol.hasInstance].call(this, value)) return true;
    if (typeof value !== "object" || value === null) return false;
    if (this === RaftKvError) return IS_RAFTKV_ERROR in value;
    return this === ProtocolError && IS_PROTOCOL_ERROR in value;
  }
}

/** The peer violated the protocol. The connection must be closed, because later data cannot be trusted. */
export class ProtocolError extends RaftKvError {
  override readonly name = "ProtocolError";

  constructor(message: string, cause?: unknown) {
    super("PROTOCOL", message, { cause });
  }
}

Object.defineProperty(RaftKvError.prototype, IS_RAFTKV_ERROR, { value: true });
Object.defineProperty(ProtocolError.prototype, IS_PROTOCOL_ERROR, { value: true });
