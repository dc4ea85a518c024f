import type { PendingRequest } from "./pending-request.js";

/**
 * Who goes first where a socket has not room for all: what reads and keeps alive, then small writes, then bulk data (C5). Those that are alike keep
 * their order, and so do the batches of an appender, whatever their size (F3).
 */
export class Urgency {
  #isScarce = false;
  /** Small writes took all the room that there was last. They may do so again and again: bulk data would never go. */
  #isBulksTurn = false;

  /** Puts those that wait into their order, if there was not room for all. */
  sort(waiting: PendingRequest[]): void {
    if (this.#isScarce) waiting.sort((one, other) => this.#rankOf(one) - this.#rankOf(other));
    this.#isScarce = false;
  }

  /** There was no room for a request. @param last what was sent before it in the same turn; null: nothing was. */
  lacksRoom(last: PendingRequest | null): void {
    this.#isScarce = true;
    if (last !== null && last.call.isWrite) this.#isBulksTurn = isSmall(last);
  }

  #rankOf(request: PendingRequest): number {
    if (!request.call.isWrite) return 0;
    if (isSmall(request)) return this.#isBulksTurn ? 4 : 1;
    // What has a number was sent before and goes out again: batches of its appender without one come behind it.
    return request.id === 0 ? 3 : 2;
  }
}

function isSmall({ call, chain }: PendingRequest): boolean {
  return chain === null && call.isBulk !== true;
}
