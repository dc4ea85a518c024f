import { performance } from "@raftkv/base/timers";
import type { RequestRefusal } from "../../base/refusals.js";
import { Activity, LIGHT_COST } from "../../scheduling/active-clients.js";
import { Account } from "../../scheduling/counters.js";
import { Flow } from "../../scheduling/fair-queue.js";
import { HEAVY_COST, LARGE_COST, REQUEST_COST } from "../../scheduling/scheduler.js";
import type { RunningRead, Scheduler } from "../../scheduling/scheduler.js";
import type { PendingCall } from "../time-left.js";
import type { UserRate } from "./user-rate.js";

/** A client's demand halves in this time. It is capped, so the heaviest client is light again after a second. */
const HALF_LIFE_MS = 250;
const DEMAND_MAX = 4 * HEAVY_COST;
/** After a reply of `HEAVY_COST`, all of the client's reads count as large for this long. */
const LARGE_REPLIES_MS = 1_000;
/** The cost of one step of a scan. */
const STEP_COST = 4 * 1024;

/** A request that may have to wait. */
export interface Applicant {
  readonly bytes: number;
  begin(): void;
}

/** A request of a user who has a rate. */
export interface RatedApplicant extends Applicant {
  readonly writtenBytes: number;
  readonly deadlineMs: number;
  readonly call?: PendingCall | undefined;
  /** Is called if the request has to wait for the rate. Returns the bytes that it keeps in memory meanwhile. */
  keep(): number;
  /** Is called in place of `begin`. The request has not been admitted, so `ended` must not follow. */
  refuse(this: void, refusal: RequestRefusal): void;
}

/**
 * Admits one client's requests in order, in every protocol (C5, C7). A request first waits for its user's rate, if
 * there is one, and then for the scheduler, if the client is heavy. `onFull` tells the protocol to stop reading while
 * a request waits for the scheduler. An admitted read that may be large waits once more, in `read`, and `replied`
 * reports what it has really cost.
 *
 * The client's *demand* is the most cost that it has lately asked for at once. It is remembered, because a client
 * whose requests are all answered together would otherwise look light each time.
 */
export class ClientAdmission {
  closed = false;
  readonly #scheduler: Scheduler;
  readonly #onFull: (isFull: boolean) => void;
  readonly #requestFlow = new Flow();
  readonly #payloadFlow = new Flow();
  readonly #readFlow = new Flow();
  /** The requests in progress include those in `#payloadFlow`, but not their bytes. */
  readonly #account: Readonly<Account> = new Account();
  readonly #activity = new Activity();
  /** The cost of the requests that have had to wait since none was waiting. */
  #backlog = 0;
  #demand = 0;
  #halvedAtMs = 0;
  #askedAtMs = -Infinity;
  #largeBeganMs = 0;
  #isFull = false;
  #isResuming = false;
  /** The cost of the last large read, which is the estimate for the next. */
  #readCost = 0;
  /** Is Infinity until the first reply, so a new client's first read counts as large, and 0 if no reply was large. */
  #largeRepliesUntilMs = Infinity;

  constructor(scheduler: Scheduler, onFull: (isFull: boolean) => void) {
    this.#scheduler = scheduler;
    this.#onFull = onFull;
  }

  get isLight(): boolean {
    return this.#demand <= LIGHT_COST;
  }

  get isWaiting(): boolean {
    return this.#requestFlow.length + this.#payloadFlow.length > 0;
  }

  get waitingReads(): number {
    return this.#readFlow.length;
  }

  get expectsLargeReplies(): boolean {
    return this.#largeRepliesUntilMs > 0 && performance.now() < this.#largeRepliesUntilMs;
  }

  /** Returns true if the request may begin now, and `ended` must follow. Otherwise pass it to `wait`. */
  tryStart(bytes: number, nowMs: number): boolean {
    const payload = counted(bytes);
    this.#asks(
      (this.#account.requests + 1) * REQUEST_COST + this.#account.bytes + this.#backlog + payload,
      nowMs,
    );
    if (this.isWaiting) return false;
    const { payloads } = this.#scheduler;
    if (this.#demand > HEAVY_COST) {
      if (!this.#hasCapacityForRequest || (payload > 0 && !payloads.isOpen)) return false;
      if (payload > 0) payloads.charge(this.#payloadFlow, payload);
    }
    this.#count(1, payload);
    return true;
  }

  /** Queues a request. Its `begin` may be called before this returns, and `ended` must follow that. */
  wait(request: Applicant): void {
    const { payloads, requests } = this.#scheduler;
    const payload = counted(request.bytes);
    const flow = this.#payloadFlow;
    const begin = (): void => {
      this.#count(0, payload);
      request.begin();
      // The small requests that were behind this one need no capacity for bytes.
      if (payload > 0) while (flow.jobs[flow.head]?.cost === 0) payloads.beginFirst(flow);
      if (!this.isWaiting) this.#backlog = 0;
      this.#reportFull();
    };
    const awaitPayload = (): void => {
      this.#count(1, 0);
      if (payload === 0 && flow.length === 0) begin();
      else payloads.add(flow, { cost: payload, begin });
    };
    this.#backlog += REQUEST_COST + payload;
    if (this.#requestFlow.length === 0 && this.#hasCapacityForRequest) awaitPayload();
    else requests.add(this.#requestFlow, { cost: REQUEST_COST, begin: awaitPayload });
    this.#reportFull();
  }

  admit(request: Applicant): void {
    if (this.tryStart(request.bytes, performance.now())) request.begin();
    else this.wait(request);
  }

  /** A request waits for the rate outside the client's queue, so that the client's renewals pass it. */
  admitAt(rate: UserRate, request: RatedApplicant): void {
    const { call, deadlineMs, refuse, writtenBytes: bytes } = request;
    const start = (): void => this.admit(request);
    if (rate.tryStart(bytes)) start();
    else rate.wait({ client: this, call, bytes, keptBytes: request.keep(), start, refuse }, deadlineMs);
  }

  /** Reports answered requests. `bytes` is the sum of their `counted` sizes. */
  ended(requests: number, bytes: number): void {
    if (!this.closed) this.#release(requests, bytes);
  }

  #release(requests: number, bytes: number): void {
    this.#count(-requests, -bytes);
    const { payloads, requests: queue } = this.#scheduler;
    const wereLarge = bytes > 0 && bytes >= LARGE_COST * requests;
    if (wereLarge) this.#scheduler.largeJobEnded("payloads", this.#largeBeganMs);
    if (this.#account.requests === 0 && this.isLight) this.#scheduler.idle(this.#activity);
    payloads.advance();
    queue.advance();
    // A request can end within its `begin`, which calls this method again.
    if (this.#isResuming) return;
    this.#isResuming = true;
    while (this.#requestFlow.length > 0 && this.#account.requests < this.#scheduler.share)
      queue.beginFirst(this.#requestFlow);
    this.#isResuming = false;
  }

  /** Runs a large read when it is due. `run` must not reject. */
  read(run: (read: RunningRead) => Promise<void>): void {
    const scheduler = this.#scheduler;
    const cost = REQUEST_COST + this.#readCost;
    const isHeavy = this.#demand > HEAVY_COST;
    if (!isHeavy && this.#readFlow.length === 0 && scheduler.hasCapacityForRead)
      return void scheduler.read(cost, false, run);
    const begin = (): void => {
      if (!isHeavy) scheduler.counters.addQueuedReads(this.#account, -1);
      void scheduler.read(cost, isHeavy, run);
    };
    if (!isHeavy) scheduler.counters.addQueuedReads(this.#account, 1);
    scheduler.reads.add(this.#readFlow, { cost, begin });
  }

  /** Corrects the estimate of a read's cost. `read` is null for one that was expected to be small. */
  replied(bytes: number, read: RunningRead | null): void {
    if (this.#largeRepliesUntilMs === Infinity) this.#largeRepliesUntilMs = 0;
    if (bytes < HEAVY_COST && read === null) return;
    const nowMs = performance.now();
    if (bytes >= HEAVY_COST) this.#largeRepliesUntilMs = nowMs + LARGE_REPLIES_MS;
    const cost = Math.max(bytes, (read?.scanSteps ?? 0) * STEP_COST);
    const unpaid = cost - (read?.paid ?? 0);
    this.#readCost = cost;
    // A light reply follows the end of its request, and must not look like the beginning of another.
    const demand = cost * Math.max(1, this.#account.requests);
    if (demand > LIGHT_COST) this.#asks(demand, nowMs);
    if (cost >= LARGE_COST) this.#scheduler.largeJobEnded("reads", read?.beganMs ?? nowMs);
    if (unpaid <= 0) return;
    this.#scheduler.replied(unpaid);
    this.#scheduler.reads.charge(this.#readFlow, unpaid);
  }

  close(): void {
    if (this.closed) return;
    this.#scheduler.requests.remove(this.#requestFlow);
    this.#scheduler.payloads.remove(this.#payloadFlow);
    this.#scheduler.reads.remove(this.#readFlow);
    this.#scheduler.counters.addQueuedReads(this.#account, -this.#account.queuedSmallReads);
    this.closed = true;
    this.#release(this.#account.requests, this.#account.bytes);
  }

  get #hasCapacityForRequest(): boolean {
    return this.#scheduler.requests.isOpen || this.#account.requests < this.#scheduler.share;
  }

  #asks(cost: number, nowMs: number): void {
    if (nowMs - this.#halvedAtMs >= HALF_LIFE_MS) {
      this.#demand = Math.floor(this.#demand / 2 ** ((nowMs - this.#halvedAtMs) / HALF_LIFE_MS));
      this.#halvedAtMs = nowMs;
    }
    // The requests of one frame have one time, and most of them tell the scheduler nothing new.
    if (nowMs === this.#askedAtMs && Math.min(cost, DEMAND_MAX) <= this.#demand) return;
    this.#askedAtMs = nowMs;
    this.#demand = Math.max(this.#demand, Math.min(cost, DEMAND_MAX));
    this.#scheduler.asked(this.#activity, this.#demand, nowMs);
  }

  #count(requests: number, bytes: number): void {
    if (bytes >= LARGE_COST) this.#largeBeganMs = performance.now();
    this.#scheduler.counters.add(this.#account, requests, bytes, this.#demand > HEAVY_COST);
  }

  #reportFull(): void {
    if (this.#isFull === this.isWaiting || this.closed) return;
    this.#isFull = this.isWaiting;
    this.#onFull(this.#isFull);
  }
}

/** Returns the size that a request counts with. The limits on the number of requests already bound small ones. */
export function counted(bytes: number): number {
  return bytes < REQUEST_COST ? 0 : Math.floor(bytes);
}
