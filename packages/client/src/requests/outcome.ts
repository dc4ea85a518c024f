// Builds the errors of failed requests. A write that may have been applied always gets OUTCOME_UNKNOWN (C1).
import { RaftKvError } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import type { LeaderFinder, Route } from "../transport/leader-finder.js";
import { refusalError } from "./pending-request.js";
import type { PendingRequest } from "./pending-request.js";

export type OutageFacts = Pick<LeaderFinder, "reports"> & {
  connectionFor(route: Route): object | null;
  readonly otherClusters: Pick<LeaderFinder["otherClusters"], "gone">;
};

/** Returns an UNAVAILABLE error that lists the last response or failure of every endpoint. */
export function unavailable(finder: Pick<LeaderFinder, "reports">, timeoutMs: number): RaftKvError {
  const endpoints = finder.reports;
  const said = endpoints.map(({ address, said: what }) => `${address}: ${what}`).join("; ");
  return new RaftKvError("UNAVAILABLE", `no node could serve within ${timeoutMs} ms (${said})`, {
    endpoints,
  });
}

export function unknownOutcome(what: string, cause?: unknown): RaftKvError {
  const message = `${what} after the write was sent: it may have been carried out, or may yet be`;
  return new RaftKvError("OUTCOME_UNKNOWN", message, { cause });
}

export function closedError(): RaftKvError {
  return new RaftKvError("CLOSED", "the client is closed");
}

/** Returns the error for a timed-out request. `opening` is set if the request was waiting for a session to open. */
export function expired(
  request: PendingRequest,
  opening: PendingRequest | null,
  finder: OutageFacts,
): RaftKvError {
  const { connection, timeoutMs } = request;
  const refusal = request.refusal ?? opening?.refusal ?? null;
  if (connection !== null) {
    const what = `${connection.address} did not answer within ${timeoutMs} ms`;
    return request.mayBeApplied ? unknownOutcome(what) : new RaftKvError("TIMEOUT", what);
  }
  if (request.hasLostReply) {
    const cause = refusal === null ? undefined : refusalError(refusal.reply, refusal.address);
    return unknownOutcome(`no answer came within ${timeoutMs} ms`, cause);
  }
  if (refusal !== null && isOutOfCapacity(refusal.reply.code)) {
    return refusalError(refusal.reply, refusal.address);
  }
  if (refusal === null && finder.connectionFor(request.call.route) !== null) {
    return new RaftKvError("TIMEOUT", `nothing could be sent within ${timeoutMs} ms`);
  }
  return finder.otherClusters.gone ?? unavailable(finder, timeoutMs);
}

/** These codes are reported instead of UNAVAILABLE, because the right node was reached but had no capacity. */
function isOutOfCapacity(code: ErrorCode): boolean {
  return code === "OVERLOADED" || code === "NO_SPACE";
}
