/** A call that is about to receive a long message. */
export interface LongReceiver {
  /** Its turn has come. */
  onRoom(): void;
}

/**
 * Lets the long messages of one connection in by turns. A client sends a frame of each of its streams in turn, so with hundreds of
 * large puts all would be nearly whole, and kept, before the first could be handed over.
 */
export class LongMessages {
  readonly #bytesMax: number;
  readonly #admitted = new Map<LongReceiver, number>();
  readonly #waiting = new Map<LongReceiver, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Whether the receiver may have its message sent. If not, it hears `onRoom` later. It may ask again. */
  admits(receiver: LongReceiver, bytes: number): boolean {
    if (this.#admitted.has(receiver)) return true;
    if (this.#waiting.size === 0 && this.#take(receiver, bytes)) return true;
    this.#waiting.set(receiver, bytes);
    return false;
  }

  /** Its message was handed over, or its call has ended. */
  leave(receiver: LongReceiver): void {
    this.#bytes -= this.#admitted.get(receiver) ?? 0;
    this.#admitted.delete(receiver);
    this.#waiting.delete(receiver);
    for (const [next, bytes] of this.#waiting) {
      if (!this.#take(next, bytes)) return;
      this.#waiting.delete(next);
      next.onRoom();
    }
  }

  #take(receiver: LongReceiver, bytes: number): boolean {
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) return false;
    this.#admitted.set(receiver, bytes);
    this.#bytes += bytes;
    return true;
  }
}
