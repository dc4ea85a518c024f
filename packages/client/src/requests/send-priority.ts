import type { PendingRequest } from "./pending-request.js";

/**
 * Orders requests when the socket is congested: reads and keep-alives first, then small writes, then bulk data (C5).
 * Requests of equal priority keep their order. An appender's batches all count as bulk, so they stay in order (F3).
 */
export class SendPriority {
  #wasCongested = false;
  /** Set when small writes filled the socket last time. Bulk data then goes first, so that it does not starve. */
  #bulkGoesFirst = false;

  /** Sorts the queue by priority if the last flush could not send everything. */
  sort(waiting: PendingRequest[]): void {
    if (this.#wasCongested) waiting.sort((one, other) => this.#rankOf(one) - this.#rankOf(other));
    this.#wasCongested = false;
  }

  /** Records that a request did not fit. @param last the last request sent in this flush, or null. */
  noteCongestion(last: PendingRequest | null): void {
    this.#wasCongested = true;
    if (last !== null && last.call.isWrite) this.#bulkGoesFirst = isSmall(last);
  }

  #rankOf(request: PendingRequest): number {
    if (!request.call.isWrite) return 0;
    if (isSmall(request)) return this.#bulkGoesFirst ? 4 : 1;
    // Only a request that was sent before has an id. It goes first, so that a retried batch stays ahead of the unsent
    // batches of the same appender.
    return request.id === 0 ? 3 : 2;
  }
}

function isSmall({ call, chain }: PendingRequest): boolean {
  return chain === null && call.isBulk !== true;
}
