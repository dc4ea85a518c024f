import { RaftKvError } from "@raftkv/protocol";
import type { PendingRequest } from "./pending-request.js";

/**
 * Orders one appender's batches. Each batch names its predecessor, and the cluster applies the predecessor first. Once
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

  /** Returns the error that a new batch must fail with: that of an earlier invalid batch, or else its `own`. */
  faultOf(own: RaftKvError | null): RaftKvError | null {
    if (this.#fault !== null) return brokenError(this.#fault);
    this.#fault = own;
    return own;
  }

  /**
   * Records that a batch has settled, and returns the batches that the session may now report to the cluster as
   * answered.
   *
   * The cluster treats a batch that is reported as answered as a success, and would apply its successors. A failed
   * batch is therefore not reported until all other batches have settled.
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

export function brokenError(cause: RaftKvError): RaftKvError {
  return new RaftKvError("CLOSED", `an earlier batch of the appender failed: ${cause.message}`, { cause });
}
