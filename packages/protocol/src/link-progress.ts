export interface ByteCounts {
  readonly bytesWritten?: number;
  readonly writableLength?: number;
}

/** The internal handle of a Node.js socket. Under TLS, `_parent` is the TCP handle. */
interface Handle {
  readonly writeQueueSize?: number;
  readonly _parent?: Handle;
}

/** Returns the bytes of the current write that the OS has not accepted yet, including queued TLS ciphertext. */
function leftOf(handle: Handle | null | undefined): number | undefined {
  const left = handle?.writeQueueSize;
  return left === undefined ? undefined : left + (handle?._parent?.writeQueueSize ?? 0);
}

/**
 * Detects, by polling, whether a socket's written data is still draining. On a slow link, a ping waits behind that
 * data, so a missing pong does not prove that the peer is gone.
 */
export class LinkProgress {
  /** The bytes of completed writes at the last poll, or null if no write was pending then. */
  #lastCompletedBytes: number | null = null;
  /** The bytes of the current write that the OS had not accepted at the last poll. */
  #lastLeftBytes = 0;

  /**
   * Returns whether data that was waiting at the last call has since been sent, at least in part. A write that never
   * had to wait is not progress, because the OS accepts such a write even if the peer is dead.
   */
  hasMoved(stream: ByteCounts): boolean {
    const { bytesWritten = 0, writableLength = 0 } = stream;
    const completed = writableLength === 0 ? null : bytesWritten - writableLength;
    const left = leftOf((stream as { readonly _handle?: Handle | null })._handle);
    // The public counters show only whole writes. Progress within one large write shows only in the handle's queue.
    const hasCompletedWrite =
      completed !== null && this.#lastCompletedBytes !== null && completed > this.#lastCompletedBytes;
    const hasMoved = hasCompletedWrite || (left !== undefined && left > 0 && left < this.#lastLeftBytes);
    this.#lastCompletedBytes = completed;
    this.#lastLeftBytes = left ?? 0;
    return hasMoved;
  }
}
