import { RaftKvError } from "@raftkv/protocol";
import type { PendingRequest } from "./pending-request.js";

/**
 * Orders one appender's batches. Each batch names its predecessor, and the cluster applies it only after that one. Once
 * a batch has failed, no later batch is applied (F3).
 */
export class Chain {
  /** The error of the first batch that failed, or null. */
  failure: RaftKvError | null = null;
  /** The error of the first batch that was rejected before it was sent. */
  #fault: RaftKvError | null = null;
  /** The number of unsettled batches. */
  #open = 0;
  #last: PendingRequest | null = null;
  #failed: PendingRequest[] = [];

  add(request: PendingRequest): void {
    request.chain = this;
    request.after = this.#last;
    this.#last = request;
    this.#open += 1;
  }

  /** Returns the error that prevents sending the next batch: an earlier batch's, its `own`, or null. */
  faultOf(own: RaftKvError | null): RaftKvError | null {
    if (this.#fault !== null) return brokenError(this.#fault);
    this.#fault = own;
    return own;
  }

  /**
   * Records that a batch has settled. A failed batch stays unanswered in its session until all others have settled.
   * Otherwise the cluster would consider its in-flight successors to be in order, and apply them.
   * @returns the batches that the session may now count as answered.
   */
  ended(request: PendingRequest, failure: RaftKvError | null): readonly PendingRequest[] {
    this.#open -= 1;
    request.after = null;
    if (failure !== null) {
      this.failure ??= failure;
      this.#failed.push(request);
    }
    if (this.#failed.length === 0) return [request];
    const done = failure === null ? [request] : [];
    if (this.#open > 0) return done;
    const all = [...done, ...this.#failed];
    this.#failed = [];
    return all;
  }
}

/** Returns the error for a batch that was not applied because an earlier batch failed with `cause`. */
export function brokenError(cause: RaftKvError): RaftKvError {
  return new RaftKvError("CLOSED", `an earlier batch of the appender failed: ${cause.message}`, { cause });
}
