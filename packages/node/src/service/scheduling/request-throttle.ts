import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/protocol/timers";
import { pauseFor } from "../../pace/pause.js";

/** The limits of one slice (a batch of throttled requests), in requests and frame bytes. One request always fits. */
const SLICE_REQUESTS = 64;
const SLICE_BYTES = 64 * 1024;
/** A slice ends after this time even if some of its requests are not answered. */
const SLICE_MS = 500;
/** Other clients count as active for this long after their last request. */
const OTHERS_MS = 100;

export interface Throttled {
  /** Starts as many of the connection's queued requests as allowed. */
  resume(): void;
}

/**
 * Slows down connections that exceed their share (see `RequestScheduler`), but only while other clients are active.
 * Throttled requests run in small batches called slices. Each slice is followed by a pause that lasts at least as long
 * as the slice did, which keeps half of the cluster's capacity free. The other clients wait for at most one slice (C5,
 * C7).
 *
 * The throttle goes round these states. While no other client is active, it is always open, and starts no pause.
 * 1. Ready (`#sliceStartMs` is null): the next throttled request starts a slice, in `began`.
 * 2. In a slice: requests may start until its limits are used up. It ends when they are answered, or after `SLICE_MS`.
 * 3. Paused (`#isPaused`): no throttled request starts. Afterwards the waiting connections are resumed in order.
 */
export class RequestThrottle {
  readonly #waiting = new Set<Throttled>();
  /** When a client that is not busy last started a request, or -Infinity if none counts. */
  #otherActiveAtMs = -Infinity;
  #lastOtherClient: object | null = null;
  /** The requests and bytes remaining in the current slice. */
  #sliceRequestsLeft = SLICE_REQUESTS;
  #sliceBytesLeft = SLICE_BYTES;
  /** The start time of the current slice, or null before its first request. */
  #sliceStartMs: number | null = null;
  /** The number of unanswered throttled requests, from all slices. */
  #inProgress = 0;
  /** The number of unanswered requests from earlier slices. The current slice does not wait for them. */
  #leftOver = 0;
  #isPaused = false;
  #sliceTimer: Timer | null = null;

  /** Records a request of an "other" client: one that is not busy, as it has few requests and bytes in progress. */
  otherClientActive(other: object, arrivedMs: number): void {
    this.#lastOtherClient = other;
    this.#otherActiveAtMs = arrivedMs;
  }

  /** Called when a connection becomes busy, so that its own earlier requests do not count as another client's. */
  becameBusy(connection: object): void {
    if (this.#lastOtherClient !== connection) return;
    this.#lastOtherClient = null;
    this.#otherActiveAtMs = -Infinity;
  }

  get hasOtherClients(): boolean {
    // This runs for every request, so the clock is read only if another client has been active.
    return this.#otherActiveAtMs !== -Infinity && performance.now() - this.#otherActiveAtMs <= OTHERS_MS;
  }

  get isOpen(): boolean {
    const hasSliceRoom = !this.#isPaused && this.#sliceRequestsLeft > 0 && this.#sliceBytesLeft > 0;
    return hasSliceRoom || !this.hasOtherClients;
  }

  /** Queues the connection. Its `resume` is called when the throttle opens. */
  wait(connection: Throttled): void {
    this.#waiting.add(connection);
  }

  leave(connection: Throttled): void {
    this.#waiting.delete(connection);
  }

  /** Charges a throttled request to the slice, as `weight` requests. For `ended`, it still counts as one. */
  began(bytes: number, weight: number): void {
    this.#sliceRequestsLeft -= weight;
    this.#sliceBytesLeft -= bytes;
    this.#inProgress += 1;
    if (this.#sliceStartMs !== null) return;
    this.#sliceStartMs = performance.now();
    this.#sliceTimer = setTimeout(() => this.#endSlice(), SLICE_MS);
  }

  ended(requests: number): void {
    this.#inProgress -= requests;
    // The slice is over when only the `#leftOver` requests of earlier slices are still in progress. This is an
    // estimate, because requests are counted but not identified: a finished left-over request is mistaken for one of
    // this slice.
    if (this.#inProgress <= this.#leftOver && this.#sliceStartMs !== null) this.#endSlice();
    this.#leftOver = Math.min(this.#leftOver, this.#inProgress);
  }

  /**
   * The length of the pause as a multiple of the slice's duration. It grows with the bytes in the slice, because large
   * requests still load the disk and the store after they are answered.
   */
  get #pauseFactor(): number {
    const fullness = (SLICE_BYTES - this.#sliceBytesLeft) / SLICE_BYTES;
    // The factor is 1 for no bytes and 2 for `SLICE_BYTES`, and grows twice as fast beyond that.
    return 1 + Math.max(0, fullness) + Math.max(0, fullness - 1);
  }

  #endSlice(): void {
    const tookMs = performance.now() - (this.#sliceStartMs ?? 0);
    if (this.#sliceTimer !== null) clearTimeout(this.#sliceTimer);
    this.#sliceTimer = null;
    this.#sliceStartMs = null;
    this.#leftOver = this.#inProgress;
    // Slices can also run during a pause, if the other clients have gone idle. Do not start a second pause.
    if (this.#isPaused) return;
    if (!this.hasOtherClients) {
      this.#openNextSlice();
      return;
    }
    this.#isPaused = true;
    pauseFor(tookMs * this.#pauseFactor, () => {
      this.#isPaused = false;
      this.#openNextSlice();
    });
  }

  #openNextSlice(): void {
    this.#sliceRequestsLeft = SLICE_REQUESTS;
    this.#sliceBytesLeft = SLICE_BYTES;
    // The loop is bounded because a resumed connection may immediately queue again, behind the others.
    for (let left = this.#waiting.size; left > 0 && this.isOpen; left -= 1) {
      const [connection] = this.#waiting;
      if (connection === undefined) return;
      this.#waiting.delete(connection);
      connection.resume();
    }
  }
}
