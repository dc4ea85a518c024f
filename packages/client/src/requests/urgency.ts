import type { PendingRequest } from "./pending-request.js";

/**
 * Orders requests when the socket is congested: reads and keep-alives, then small writes, then bulk data (C5). Requests
 * of equal priority keep their order, and so do an appender's batches, whatever their size (F3).
 */
export class Urgency {
  #isScarce = false;
  /** Set when small writes filled the socket last time. Bulk data then goes first, so that it does not starve. */
  #isBulksTurn = false;

  /** Sorts the queue by priority if the last flush ran out of room. */
  sort(waiting: PendingRequest[]): void {
    if (this.#isScarce) waiting.sort((one, other) => this.#rankOf(one) - this.#rankOf(other));
    this.#isScarce = false;
  }

  /** Records that a request did not fit. @param last the last request sent in this flush, or null. */
  lacksRoom(last: PendingRequest | null): void {
    this.#isScarce = true;
    if (last !== null && last.call.isWrite) this.#isBulksTurn = isSmall(last);
  }

  #rankOf(request: PendingRequest): number {
    if (!request.call.isWrite) return 0;
    if (isSmall(request)) return this.#isBulksTurn ? 4 : 1;
    // A request with an id is a retry, and must precede the batches of its appender that were never sent.
    return request.id === 0 ? 3 : 2;
  }
}

function isSmall({ call, chain }: PendingRequest): boolean {
  return chain === null && call.isBulk !== true;
}
