import { RequestThrottle } from "./request-throttle.js";
import type { Throttled } from "./request-throttle.js";

/** Every connection may have this much under way, however many others are busy. */
const REQUESTS_MIN = 64;
const BYTES_MIN = 256 * 1024;
/** Busy connections together get only these parts of the limits while light clients are present. */
const REQUESTS_BESIDE_OTHERS = 1 / 2;
const BYTES_BESIDE_OTHERS = 1 / 8;

export interface RequestSchedulerLimits {
  /** All busy connections together may have so many requests under way. */
  readonly requests: number;
  /** The same limit in bytes of frames. */
  readonly bytes: number;
}

/**
 * Divides the requests that a node may have under way equally among its busy connections. Whatever a connection sends beyond
 * its share stays unread, so a light client never waits behind a long queue (C5, C7).
 */
export class RequestScheduler {
  readonly throttle = new RequestThrottle();
  readonly #limits: RequestSchedulerLimits;
  #busy = 0;

  constructor(limits: RequestSchedulerLimits) {
    this.#limits = limits;
  }

  /** Tells whether a connection with so much under way may begin another request. */
  admits(requests: number, bytes: number): boolean {
    if (requests < REQUESTS_MIN && bytes < BYTES_MIN) return true;
    const busy = Math.max(1, this.#busy);
    const areOthers = this.throttle.othersAreThere;
    const requestsMax = (this.#limits.requests * (areOthers ? REQUESTS_BESIDE_OTHERS : 1)) / busy;
    const bytesMax = (this.#limits.bytes * (areOthers ? BYTES_BESIDE_OTHERS : 1)) / busy;
    return (
      requests < Math.max(REQUESTS_MIN, Math.floor(requestsMax)) &&
      bytes < Math.max(BYTES_MIN, Math.floor(bytesMax))
    );
  }

  window(): RequestWindow {
    return new RequestWindow(this, (change) => {
      this.#busy += change;
    });
  }
}

/** Counts the requests that one connection has under way, from their decoding until their answers are sent. */
export class RequestWindow {
  readonly #scheduler: RequestScheduler;
  readonly #busyChanged: (change: 1 | -1) => void;
  #requests = 0;
  #bytes = 0;
  #isBusy = false;
  #isThrottled = false;
  /** So many of the requests under way went through the throttle. */
  #throttled = 0;

  constructor(scheduler: RequestScheduler, busyChanged: (change: 1 | -1) => void) {
    this.#scheduler = scheduler;
    this.#busyChanged = busyChanged;
  }

  /** A connection with nothing under way may begin a request of any size, unless the throttle holds it. */
  get hasRoom(): boolean {
    return this.#isWithinShare && (!this.#isThrottled || this.#scheduler.throttle.isOpen);
  }

  frameCame(bytes: number): void {
    this.#bytes += bytes;
    this.#look();
  }

  /** `bytes` are the request's part of its frame, which came at `cameMs`; the throttle counts it as `weight` requests. */
  began(bytes: number, cameMs: number, weight: number): void {
    this.#requests += 1;
    if (this.#isThrottled) {
      this.#throttled += 1;
      this.#scheduler.throttle.began(bytes, weight);
    } else if (!this.#isBusy) this.#scheduler.throttle.otherBegan(this, cameMs);
    this.#look();
  }

  /** The caller does not say which requests ended, so each counts with the mean size of those under way. */
  ended(requests: number): void {
    const left = this.#requests - requests;
    this.#bytes = left === 0 ? 0 : Math.floor((this.#bytes * left) / this.#requests);
    this.#requests = left;
    this.#look();
    this.#endThrottled(Math.min(requests, this.#throttled));
  }

  /** Its requests go through the throttle from now on, until all that it sent is answered. */
  beginThrottling(): void {
    this.#isThrottled = true;
  }

  /** The connection has sent more than it may have under way, and waits at the throttle. */
  more(connection: Throttled): void {
    this.beginThrottling();
    this.#scheduler.throttle.wait(connection);
  }

  /** Every request that the connection sent has begun. */
  noMore(): void {
    if (this.#requests === 0) this.#isThrottled = false;
  }

  close(connection: Throttled): void {
    this.#requests = 0;
    this.#bytes = 0;
    this.#look();
    this.#scheduler.throttle.leave(connection);
    this.#endThrottled(this.#throttled);
  }

  get #isWithinShare(): boolean {
    return this.#requests === 0 || this.#scheduler.admits(this.#requests, this.#bytes);
  }

  #endThrottled(requests: number): void {
    if (requests === 0) return;
    this.#throttled -= requests;
    this.#scheduler.throttle.ended(requests);
  }

  #look(): void {
    const isBusy = this.#requests > REQUESTS_MIN || this.#bytes > BYTES_MIN;
    if (isBusy === this.#isBusy) return;
    this.#isBusy = isBusy;
    if (isBusy) this.#scheduler.throttle.isNoOther(this);
    this.#busyChanged(isBusy ? 1 : -1);
  }
}
