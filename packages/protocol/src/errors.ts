import { kindOfErrorCode } from "./error-codes.js";
import type { ErrorCode } from "./error-codes.js";

/** The leader according to one node. If two hints differ, the one with the higher term is newer. */
export interface LeaderHint {
  /** The leader's name as a member. */
  readonly name: string;
  /** The leader's client address, `host:port`. */
  readonly address: string;
  /** The Raft term in which it leads. */
  readonly term: number;
}

/** One endpoint's response or failure, in an error that involves several endpoints. */
export interface EndpointReport {
  /** The endpoint's `host:port`. */
  readonly address: string;
  /** Its answer, or why it gave none. */
  readonly said: string;
}

/**
 * The optional details of an error. If omitted, `retryable` follows the code, `cause` stays unset, and the other fields
 * become null or empty.
 */
export interface ErrorFacts {
  /** The current leader. */
  readonly leader?: LeaderHint | null;
  /** How long to wait before retrying. */
  readonly retryAfterMs?: number | null;
  /** The limit that was exceeded, in the unit that the message names. */
  readonly limit?: number | null;
  /** The oldest revision that can still be read. */
  readonly floor?: number | null;
  /** The latest revision, or that of a write whose outcome is unknown. */
  readonly revision?: number | null;
  /** The id of the missing lease. */
  readonly lease?: number | null;
  /** The catalog's version. */
  readonly version?: number | null;
  /** The stream's next sequence number, or its oldest retained one. */
  readonly nextSeq?: number | null | undefined;
  /** The stream's fence. */
  readonly fence?: string | null | undefined;
  /** The response or failure of each endpoint. */
  readonly endpoints?: readonly EndpointReport[];
  /** Overrides the code's default in `ERRORS`. */
  readonly retryable?: boolean;
  /** The error that has led to this one. */
  readonly cause?: unknown;
}

/** A program may load two copies of this package. These registered symbols identify errors from either copy. */
const IS_RAFTKV_ERROR = Symbol.for("raftkv.RaftKvError");
const IS_PROTOCOL_ERROR = Symbol.for("raftkv.ProtocolError");

/**
 * The error with which the library's calls fail, unless you abort them with a signal. Match on `code`, never on the
 * message. `instanceof` works even if your program loads several copies of the library.
 * @example
 * ```ts
 * import { RaftKvError } from "raftkv";
 *
 * try {
 *   await client.increment("visits");
 * } catch (error) {
 *   if (!(error instanceof RaftKvError) || error.code !== "OUTCOME_UNKNOWN") throw error;
 *   console.log("the visit may or may not have been counted");
 * }
 * ```
 */
export class RaftKvError extends Error {
  /** The name of the error's class. */
  override readonly name: string = "RaftKvError";
  /** The cause, such as "TIMEOUT". {@link ERRORS} has the meaning of each code. */
  readonly code: ErrorCode;
  /** Whether the same request may succeed if it is sent again, with no risk of applying it twice. */
  readonly retryable: boolean;
  // Upholds C1.
  /**
   * False for OUTCOME_UNKNOWN, where the request may have been applied or may still be, and for LOCK_LOST, where the
   * work has run. Every other error means that the request had no effect.
   */
  readonly outcomeKnown: boolean;
  /** The exit code of the CLI. */
  readonly exitCode: number;
  /** The current leader, if the node that rejected the request knew it. */
  readonly leader: LeaderHint | null;
  /** How long to wait before trying again, if the node has said so. */
  readonly retryAfterMs: number | null;
  /** The limit that was exceeded, in the unit that the message names. */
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

  /** Creates an error, for example for a test's fake client. */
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

/**
 * The other side has sent something that violates the protocol. Its `code` is PROTOCOL. The connection is closed,
 * because later data cannot be trusted.
 */
export class ProtocolError extends RaftKvError {
  /** Always "ProtocolError". */
  override readonly name = "ProtocolError";

  /** Creates an error with the code PROTOCOL. */
  constructor(message: string, cause?: unknown) {
    super("PROTOCOL", message, { cause });
  }
}

Object.defineProperty(RaftKvError.prototype, IS_RAFTKV_ERROR, { value: true });
Object.defineProperty(ProtocolError.prototype, IS_PROTOCOL_ERROR, { value: true });
