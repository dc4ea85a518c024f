import { performance } from "@raftkv/protocol/timers";
import type { RequestScheduler, RequestWindow } from "./request-scheduler.js";
import type { Throttled } from "./request-throttle.js";

/** A request of this size occupies every node's log and store for milliseconds, so it goes through the throttle. */
const LARGE_BYTES = 128 * 1024;
/** A client with more requests than this in progress does not count as light. */
const LIGHT_REQUESTS_MAX = 64;

/** Starts one client's requests in order, as the client's share of the node allows (C5, C7). */
export class ClientShare implements Throttled {
  readonly #window: RequestWindow;
  readonly #onFull: (isFull: boolean) => void;
  #waiting: { readonly bytes: number; readonly cameMs: number; readonly begin: () => void }[] = [];
  #next = 0;
  #underWay = 0;
  #isGoingOn = false;
  #isThrottled = false;
  #closed = false;

  constructor(scheduler: RequestScheduler, onFull: (isFull: boolean) => void) {
    this.#window = scheduler.window();
    this.#onFull = onFull;
  }

  get isLight(): boolean {
    return !this.#isThrottled && this.#underWay <= LIGHT_REQUESTS_MAX;
  }

  /** Returns true if the request may start now; call `ended` when it finishes. Otherwise queue it with `wait`. */
  begins(bytes: number, cameMs: number): boolean {
    if (this.#waiting.length > 0 || !this.#hasRoomFor(bytes)) return false;
    this.#began(bytes, cameMs);
    return true;
  }

  /** Queues a request. `begin` is called when it may start; call `ended` when it finishes. */
  wait(bytes: number, begin: () => void): void {
    this.#isThrottled = true;
    this.#window.more(this);
    if (this.#waiting.push({ bytes, cameMs: performance.now(), begin }) === 1) this.#onFull(true);
  }

  ended(): void {
    if (this.#closed) return;
    this.#underWay -= 1;
    this.#window.ended(1);
    if (this.#waiting.length > 0) this.goOn();
    else if (this.#underWay === 0) {
      this.#isThrottled = false;
      this.#window.noMore();
    }
  }

  goOn(): void {
    if (this.#isGoingOn || this.#waiting.length === 0) return;
    this.#isGoingOn = true;
    for (let first = this.#waiting[this.#next]; first !== undefined; first = this.#waiting[this.#next]) {
      if (!this.#hasRoomFor(first.bytes)) break;
      this.#next += 1;
      this.#began(first.bytes, first.cameMs);
      first.begin();
    }
    this.#isGoingOn = false;
    if (this.#closed) return;
    // Started requests are removed from the array once they make up half of it.
    if (this.#next * 2 >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#next);
      this.#next = 0;
    }
    if (this.#waiting.length > 0) this.#window.more(this);
    else this.#onFull(false);
  }

  /** Discards the queued requests. */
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

  #began(bytes: number, cameMs: number): void {
    this.#underWay += 1;
    this.#window.frameCame(bytes);
    this.#window.began(bytes, cameMs, 1);
  }
}
