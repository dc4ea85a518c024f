export interface LongReceiver {
  /** Called when the receiver is admitted after waiting. */
  onAdmitted(): void;
}

/**
 * Admits a connection's long messages (those larger than a stream window) a few at a time, but always at least one.
 * Clients interleave the frames of their streams. Without this limit, hundreds of large puts could be almost fully
 * buffered before the first was complete.
 */
export class LongMessages {
  readonly #bytesMax: number;
  readonly #admitted = new Map<LongReceiver, number>();
  readonly #waiting = new Map<LongReceiver, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Returns whether the message may be received now. If not, `onAdmitted` is called later. The call is idempotent. */
  admits(receiver: LongReceiver, bytes: number): boolean {
    if (this.#admitted.has(receiver)) return true;
    if (this.#waiting.size === 0 && this.#take(receiver, bytes)) return true;
    this.#waiting.set(receiver, bytes);
    return false;
  }

  /** Frees the receiver's share once its message has been dispatched or its call has ended. */
  leave(receiver: LongReceiver): void {
    this.#bytes -= this.#admitted.get(receiver) ?? 0;
    this.#admitted.delete(receiver);
    this.#waiting.delete(receiver);
    for (const [next, bytes] of this.#waiting) {
      if (!this.#take(next, bytes)) return;
      this.#waiting.delete(next);
      next.onAdmitted();
    }
  }

  #take(receiver: LongReceiver, bytes: number): boolean {
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) return false;
    this.#admitted.set(receiver, bytes);
    this.#bytes += bytes;
    return true;
  }
}
