import { performance } from "@raftkv/protocol/timers";
import type { RequestScheduler, RequestWindow } from "./request-scheduler.js";
import type { Throttled } from "./request-throttle.js";

/** A request of this size takes every node milliseconds to store, so its sender is throttled. */
const LARGE_BYTES = 128 * 1024;
/** A light client is one that is not throttled and has at most this many requests in progress. */
const LIGHT_REQUESTS_MAX = 64;

/**
 * Starts one client's requests in order, as the client's share of the node allows (C5, C7). The client becomes
 * throttled when a request is large or has to wait, and stays so until all of its requests have ended. `onFull` reports
 * whether any are waiting.
 *
 * While other clients are active, the node's throttle runs a throttled client's requests in short batches with pauses.
 * Waiting requests start in `resume`, which runs when a request ends, and when the throttle opens again.
 */
export class ClientShare implements Throttled {
  /** The window counts this client's requests in progress against the node's limits, and says if another may start. */
  readonly #window: RequestWindow;
  readonly #onFull: (isFull: boolean) => void;
  /** The requests from `#head` on are waiting. Those before it have started, and are removed once they make up half. */
  #queue: { readonly bytes: number; readonly arrivedMs: number; readonly begin: () => void }[] = [];
  #head = 0;
  #inProgress = 0;
  #isResuming = false;
  #isThrottled = false;
  #closed = false;

  constructor(scheduler: RequestScheduler, onFull: (isFull: boolean) => void) {
    this.#window = scheduler.window();
    this.#onFull = onFull;
  }

  get isLight(): boolean {
    return !this.#isThrottled && this.#inProgress <= LIGHT_REQUESTS_MAX;
  }

  /** Returns true if the request may start now; call `ended` when it finishes. Otherwise queue it with `wait`. */
  tryStart(bytes: number, arrivedMs: number): boolean {
    if (this.#queue.length > 0 || !this.#hasRoomFor(bytes)) return false;
    this.#recordStart(bytes, arrivedMs);
    return true;
  }

  /** Queues a request. `begin` is called when it may start; call `ended` when it finishes. */
  wait(bytes: number, begin: () => void): void {
    this.#isThrottled = true;
    this.#window.waitForThrottle(this);
    if (this.#queue.push({ bytes, arrivedMs: performance.now(), begin }) === 1) this.#onFull(true);
  }

  ended(): void {
    if (this.#closed) return;
    this.#inProgress -= 1;
    this.#window.ended(1);
    if (this.#queue.length > 0) this.resume();
    else if (this.#inProgress === 0) {
      this.#isThrottled = false;
      this.#window.noMore();
    }
  }

  resume(): void {
    // A request can end within its `begin`, which calls this method again.
    if (this.#isResuming || this.#queue.length === 0) return;
    this.#isResuming = true;
    for (let first = this.#queue[this.#head]; first !== undefined; first = this.#queue[this.#head]) {
      if (!this.#hasRoomFor(first.bytes)) break;
      this.#head += 1;
      this.#recordStart(first.bytes, first.arrivedMs);
      first.begin();
    }
    this.#isResuming = false;
    if (this.#closed) return;
    if (this.#head * 2 >= this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
    if (this.#queue.length > 0) this.#window.waitForThrottle(this);
    else this.#onFull(false);
  }

  close(): void {
    this.#closed = true;
    this.#queue = [];
    this.#window.close(this);
  }

  /** Asking for a large request already makes the client throttled, whatever the answer is. */
  #hasRoomFor(bytes: number): boolean {
    if (bytes >= LARGE_BYTES) {
      this.#isThrottled = true;
      this.#window.beginThrottling();
    }
    return this.#window.hasRoom;
  }

  #recordStart(bytes: number, arrivedMs: number): void {
    this.#inProgress += 1;
    this.#window.frameReceived(bytes);
    this.#window.began(bytes, arrivedMs, 1);
  }
}
