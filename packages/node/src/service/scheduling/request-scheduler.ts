import { RequestThrottle } from "./request-throttle.js";
import type { Throttled } from "./request-throttle.js";

/** Every connection may have this many requests and bytes in progress. A connection with more counts as busy. */
const REQUESTS_MIN = 64;
const BYTES_MIN = 256 * 1024;
/** The fractions of the node's limits that the busy connections share while a non-busy client is active. */
const REQUESTS_BESIDE_OTHERS = 1 / 2;
const BYTES_BESIDE_OTHERS = 1 / 8;

export interface RequestSchedulerLimits {
  /** The maximum number of requests in progress across all busy connections. */
  readonly requests: number;
  /** The maximum total size of those requests' frames. */
  readonly bytes: number;
}

/**
 * Divides the node's limit on requests in progress equally among the busy connections. The node stops reading from a
 * connection that has used up its share, so a client with few requests never waits behind a long queue (C5, C7).
 */
export class RequestScheduler {
  readonly throttle = new RequestThrottle();
  readonly #limits: RequestSchedulerLimits;
  #busyConnections = 0;

  constructor(limits: RequestSchedulerLimits) {
    this.#limits = limits;
  }

  /** Whether a connection that has this many requests and bytes in progress may start another request. */
  admits(requests: number, bytes: number): boolean {
    if (requests < REQUESTS_MIN && bytes < BYTES_MIN) return true;
    const busyConnections = Math.max(1, this.#busyConnections);
    const hasOtherClients = this.throttle.hasOtherClients;
    const requestsMax =
      (this.#limits.requests * (hasOtherClients ? REQUESTS_BESIDE_OTHERS : 1)) / busyConnections;
    const bytesMax = (this.#limits.bytes * (hasOtherClients ? BYTES_BESIDE_OTHERS : 1)) / busyConnections;
    return (
      requests < Math.max(REQUESTS_MIN, Math.floor(requestsMax)) &&
      bytes < Math.max(BYTES_MIN, Math.floor(bytesMax))
    );
  }

  window(): RequestWindow {
    return new RequestWindow(this, (change) => {
      this.#busyConnections += change;
    });
  }
}

/**
 * Counts one connection's requests in progress, from decoding until their replies are sent.
 *
 * Two states are tracked separately. The connection is *busy* while it has more than `REQUESTS_MIN` or `BYTES_MIN` in
 * progress, and then counts when the node's limits are divided. It is *throttled* from `beginThrottling` until it has
 * nothing queued or in progress, and then needs the throttle's consent for each request.
 */
export class RequestWindow {
  readonly #scheduler: RequestScheduler;
  readonly #busyChanged: (change: 1 | -1) => void;
  #requests = 0;
  #bytes = 0;
  #isBusy = false;
  #isThrottled = false;
  /** The number of requests in progress that were started through the throttle. */
  #throttledRequests = 0;

  constructor(scheduler: RequestScheduler, busyChanged: (change: 1 | -1) => void) {
    this.#scheduler = scheduler;
    this.#busyChanged = busyChanged;
  }

  /** True if another request may start: the connection is within its share, and the throttle does not hold it back. */
  get hasRoom(): boolean {
    return this.#isWithinShare && (!this.#isThrottled || this.#scheduler.throttle.isOpen);
  }

  frameReceived(bytes: number): void {
    this.#bytes += bytes;
    this.#updateBusy();
  }

  /** Records the start of a request. `bytes` is its share of its frame, and `weight` is its cost in the throttle. */
  began(bytes: number, arrivedMs: number, weight: number): void {
    this.#requests += 1;
    if (this.#isThrottled) {
      this.#throttledRequests += 1;
      this.#scheduler.throttle.began(bytes, weight);
    } else if (!this.#isBusy) this.#scheduler.throttle.otherClientActive(this, arrivedMs);
    this.#updateBusy();
  }

  /** Records finished requests. Their sizes are not known, so each is assumed to have the average size. */
  ended(requests: number): void {
    const remainingRequests = this.#requests - requests;
    this.#bytes =
      remainingRequests === 0 ? 0 : Math.floor((this.#bytes * remainingRequests) / this.#requests);
    this.#requests = remainingRequests;
    this.#updateBusy();
    this.#endThrottled(Math.min(requests, this.#throttledRequests));
  }

  /** Sends the connection's requests through the throttle until all of them have been answered. */
  beginThrottling(): void {
    this.#isThrottled = true;
  }

  /** Queues the connection at the throttle, because it has sent more requests than it may run. */
  waitForThrottle(connection: Throttled): void {
    this.beginThrottling();
    this.#scheduler.throttle.wait(connection);
  }

  /** Called when the connection has no queued requests. Throttling ends if none is in progress either. */
  noMore(): void {
    if (this.#requests === 0) this.#isThrottled = false;
  }

  close(connection: Throttled): void {
    this.#requests = 0;
    this.#bytes = 0;
    this.#updateBusy();
    this.#scheduler.throttle.leave(connection);
    this.#endThrottled(this.#throttledRequests);
  }

  get #isWithinShare(): boolean {
    return this.#requests === 0 || this.#scheduler.admits(this.#requests, this.#bytes);
  }

  #endThrottled(requests: number): void {
    if (requests === 0) return;
    this.#throttledRequests -= requests;
    this.#scheduler.throttle.ended(requests);
  }

  #updateBusy(): void {
    const isBusy = this.#requests > REQUESTS_MIN || this.#bytes > BYTES_MIN;
    if (isBusy === this.#isBusy) return;
    this.#isBusy = isBusy;
    if (isBusy) this.#scheduler.throttle.becameBusy(this);
    this.#busyChanged(isBusy ? 1 : -1);
  }
}
