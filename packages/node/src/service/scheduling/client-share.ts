import { performance } from "@raftkv/protocol/timers";
import type { RequestScheduler, RequestWindow } from "./request-scheduler.js";
import type { Throttled } from "./request-throttle.js";

/** A request of this size takes every node milliseconds to store, so its sender is throttled. */
const LARGE_BYTES = 128 * 1024;
/** A light client is one that is not throttled and has at most this many requests in progress. */
const LIGHT_REQUESTS_MAX = 64;

/** Starts one client's requests in order, as the client's share of the node allows (C5, C7). */
export class ClientShare implements Throttled {
  readonly #window: RequestWindow;
  readonly #onFull: (isFull: boolean) => void;
  #waiting: { readonly bytes: number; readonly arrivedMs: number; readonly begin: () => void }[] = [];
  #next = 0;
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
    if (this.#waiting.length > 0 || !this.#hasRoomFor(bytes)) return false;
    this.#began(bytes, arrivedMs);
    return true;
  }

  /** Queues a request. `begin` is called when it may start; call `ended` when it finishes. */
  wait(bytes: number, begin: () => void): void {
    this.#isThrottled = true;
    this.#window.waitForThrottle(this);
    if (this.#waiting.push({ bytes, arrivedMs: performance.now(), begin }) === 1) this.#onFull(true);
  }

  ended(): void {
    if (this.#closed) return;
    this.#inProgress -= 1;
    this.#window.ended(1);
    if (this.#waiting.length > 0) this.resume();
    else if (this.#inProgress === 0) {
      this.#isThrottled = false;
      this.#window.noMore();
    }
  }

  resume(): void {
    if (this.#isResuming || this.#waiting.length === 0) return;
    this.#isResuming = true;
    for (let first = this.#waiting[this.#next]; first !== undefined; first = this.#waiting[this.#next]) {
      if (!this.#hasRoomFor(first.bytes)) break;
      this.#next += 1;
      this.#began(first.bytes, first.arrivedMs);
      first.begin();
    }
    this.#isResuming = false;
    if (this.#closed) return;
    if (this.#next * 2 >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#next);
      this.#next = 0;
    }
    if (this.#waiting.length > 0) this.#window.waitForThrottle(this);
    else this.#onFull(false);
  }

  close(): void {
    this.#closed = true;
    this.#waiting = [];
    this.#window.close(this);
  }

  #hasRoomFor(bytes: number): boolean {
    if (bytes >= LARGE_BYTES) {
      this.#isThrottled = true;
      this.#window.beginThrottling();
    }
    return this.#window.hasRoom;
  }

  #began(bytes: number, arrivedMs: number): void {
    this.#inProgress += 1;
    this.#window.frameReceived(bytes);
    this.#window.began(bytes, arrivedMs, 1);
  }
}
