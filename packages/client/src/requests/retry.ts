import { simulator } from "@raftkv/base";
import type { ErrorReply } from "@raftkv/protocol";
import { backoffMs, wantedWaitMs } from "../base/backoff.js";
import type { PendingRequest } from "./pending-request.js";

const RETRY_MS = { first: 10, last: 500 };

/** The number of times that a serializable read is rerouted at once before it starts to back off. */
const REROUTES_MAX = 8;

/** Delays are rounded up to a multiple of this, because `Timeouts` keeps one list for each distinct delay. */
const DELAY_STEP_MS = 8;

export type RetryState = Readonly<Pick<PendingRequest, "hasLostReply" | "refusals">> & {
  readonly isWrite: boolean;
  /** Whether the request is in a session, where a duplicate has no effect (F3). */
  readonly inSession: boolean;
  readonly inChain: boolean;
  /** Whether any node may answer the request. */
  readonly mayBeStale?: boolean;
};

export type RetryDecision =
  /** Fail with the node's error. */
  | { readonly kind: "give up" }
  /** Fail with OUTCOME_UNKNOWN. This copy had no effect, but an earlier copy may have. */
  | { readonly kind: "unknown" }
  /** Resend to another node as soon as a suitable one is connected. */
  | { readonly kind: "reroute" }
  /** Resend as a new request in a new session. The old session expired, and the request had no effect. */
  | { readonly kind: "new session" }
  /** Resend an appender's batch once the batch before it has been applied. */
  | { readonly kind: "behind" }
  | { readonly kind: "later"; readonly delayMs: number };

/**
 * Decides how to proceed after an error reply (C1). Most errors guarantee that the rejected copy of the request had no
 * effect, so even a write is safe to resend. The exception is OUTCOME_UNKNOWN, after which only reads and writes in a
 * session are retried.
 */
export function afterRefusal(reply: ErrorReply, state: RetryState): RetryDecision {
  const { isWrite, inSession } = state;
  switch (reply.code) {
    case "NOT_LEADER":
    case "UNAVAILABLE":
      // These errors send the request to another node. A serializable read (`mayBeStale`) can go to any node, so it is
      // resent without waiting. It backs off after REROUTES_MAX tries, or it would spin while every node rejects it.
      return state.mayBeStale === true && state.refusals >= REROUTES_MAX
        ? later(reply, state)
        : { kind: "reroute" };
    case "OUTCOME_UNKNOWN":
      // A revision in the reply means that the write was applied, but its result was too large to be stored.
      if (isWrite && (!inSession || reply.revision !== null)) return { kind: "give up" };
      // The node reports this error when the request's deadline passes. That is no fault of the node, so the request is
      // retried later and not rerouted.
      return later(reply, state);
    case "OUT_OF_ORDER":
    case "PREDECESSOR_FAILED":
      return { kind: state.inChain ? "behind" : "give up" };
    case "SESSION_EXPIRED":
      if (!isWrite || !inSession) return { kind: "give up" };
      simulator?.mark("a session expires under a write whose reply was lost", state.hasLostReply);
      if (state.hasLostReply) return { kind: "unknown" };
      // An appender's batch (`inChain`) fails instead of moving to a new session, where it would lose its ordering.
      return { kind: state.inChain ? "give up" : "new session" };
    case "UNAUTHENTICATED":
    case "PERMISSION_DENIED":
    case "INVALID_ARGUMENT":
    case "TOO_LARGE":
    case "NOT_UPGRADED":
    case "PEERS_NOT_SECURED":
    case "UNKNOWN_GROUP":
    case "QUOTA_EXCEEDED":
      // A node makes these checks before it looks for duplicates. The error therefore does not rule out that an earlier
      // copy, whose reply was lost, has been applied.
      return { kind: state.hasLostReply ? "unknown" : "give up" };
    default:
      return reply.retryable ? later(reply, state) : { kind: "give up" };
  }
}

/** Returns the delay before a resend after a login. The delay grows, because a lagging node may keep rejecting. */
export function afterLoginMs(refusals: number): number {
  return refusals <= 1 ? 0 : Math.ceil(backoffMs(refusals - 2, RETRY_MS) / DELAY_STEP_MS) * DELAY_STEP_MS;
}

function later(reply: ErrorReply, { refusals }: RetryState): RetryDecision {
  const delayMs = wantedWaitMs(reply) ?? backoffMs(refusals, RETRY_MS);
  return { kind: "later", delayMs: Math.ceil(delayMs / DELAY_STEP_MS) * DELAY_STEP_MS };
}
