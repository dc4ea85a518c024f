import { REPLY_ERROR, RaftKvError } from "@raftkv/protocol";
import type { ErrorReply, Reply, WireRequest } from "@raftkv/protocol";
import type { Call } from "../calls/call.js";
import type { Connection } from "../transport/connection.js";
import type { Session, SessionWrite } from "./session.js";
import { Timed } from "./timeouts.js";

/** The part of a `Chain` that a batch needs. */
interface BatchOrder {
  readonly failure: RaftKvError | null;
  ended(request: PendingRequest, failure: RaftKvError | null): readonly PendingRequest[];
}

/**
 * A node that runs out of time replies OVERLOADED, which proves that the request was not applied. If the caller timed
 * out before that reply arrived, the outcome would be unknown (C1). The node is therefore given an earlier deadline
 * than the caller's. The difference is 10% of the remaining time, up to this maximum.
 */
const REPLY_MARGIN_MS = 100;
/** A deadline counts as near within this time, or within a quarter of the request's timeout if that is shorter. */
const LAST_TRY_MS = 1_000;

/** A request that the dispatcher has not settled yet. It extends `Timed`, so that `Timeouts` can track its deadline. */
export class PendingRequest extends Timed {
  /** Assigned on the first send. A write keeps its id across connections. If 0, the next send assigns a new id. */
  id = 0;
  readonly call: Call;
  /** The time from the request's start to its deadline, which moves for a long-lived call. */
  timeoutMs: number;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** The connection on which the request is in flight, or null. */
  connection: Connection | null = null;
  /** The session that deduplicates the request, or null if it has none yet. */
  session: Session | null = null;
  /** The links in the session's list of unsettled writes. `Session` maintains them. */
  earlier: SessionWrite | null = null;
  later: SessionWrite | null = null;
  /** The sequence of ordered batches (of an appender or stream writer) that the request belongs to, or null. */
  chain: BatchOrder | null = null;
  /** The preceding batch. It is cleared when this batch settles. */
  after: PendingRequest | null = null;
  /** The batch that is waiting for this one to settle. */
  waiter: PendingRequest | null = null;
  /** The id of the write that must be applied before this one, or 0. */
  predecessor = 0;
  /** Whether the write was sent before and got no reply, so that it may have been applied or may still be. */
  hasLostReply = false;
  /** The latest rejection and the node that sent it. Only rejections that guarantee no effect are kept. */
  refusal: { readonly reply: ErrorReply; readonly address: string } | null = null;
  refusals = 0;
  ended = false;
  forgetSignal: (() => void) | null = null;
  signal: AbortSignal | null = null;

  constructor(
    call: Call,
    timeoutMs: number,
    resolve: (result: unknown) => void,
    reject: (error: unknown) => void,
  ) {
    super();
    this.call = call;
    this.timeoutMs = timeoutMs;
    this.resolve = resolve;
    this.reject = reject;
  }

  /** Whether the request is a write that was sent and not answered, so that it may have been applied. */
  get mayBeApplied(): boolean {
    return this.hasLostReply || (this.connection !== null && this.call.isWrite);
  }

  /** Whether it is safe to resend after a lost reply: it is a read, is idempotent, or is in a session (C1, F3). */
  get isRepeatable(): boolean {
    return !this.call.isWrite || this.call.isIdempotent || this.session !== null;
  }

  /** Returns whether a retry that is sent at the time `at` risks being answered only after the deadline. */
  isNearDeadline(at: number): boolean {
    return this.dueAt - at < Math.min(LAST_TRY_MS, this.timeoutMs / 4);
  }

  /** Returns whether the request must not be sent, because it has settled or its deadline has passed (C1). */
  isOver(now: number): boolean {
    return this.ended || this.dueAt <= now;
  }

  toWire(now: number): WireRequest {
    const leftMs = this.dueAt - now;
    const deadlineMs = Math.ceil(leftMs - Math.min(REPLY_MARGIN_MS, leftMs / 10));
    return this.call.toWire(this.id, Math.max(1, deadlineMs), this.predecessor);
  }
}

export function isRefusal(reply: Reply): reply is ErrorReply {
  return reply.op === REPLY_ERROR;
}

export function refusalError(reply: Omit<ErrorReply, "requestId" | "op">, address: string): RaftKvError {
  const { code, message, ...facts } = reply;
  return new RaftKvError(code, `${message} (said by ${address})`, facts);
}
