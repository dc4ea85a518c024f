import { performance } from "@raftkv/protocol/timers";
import type { RequestRefusal } from "../../base/refusals.js";
import { Line } from "../../pace/scheduling/fair-queue.js";
import { TIMES_THE_JOB } from "../../pace/scheduling/right-of-way.js";
import { HEAVY_COST, LARGE_COST, REQUEST_COST } from "../../pace/scheduling/scheduler.js";
import type { ReadTurn, Scheduler } from "../../pace/scheduling/scheduler.js";
import type { PendingCall } from "../service.js";
import type { UserRate } from "./user-rate.js";

/** A client is light if it has lately asked for at most this. The gap to `HEAVY_COST` keeps equal clients on one side. */
const LIGHT_COST = 16 * REQUEST_COST;
/** A client's demand halves in this time. It is capped, so the heaviest client is light again after a second. */
const HALF_LIFE_MS = 250;
const DEMAND_MAX = 4 * HEAVY_COST;
/** After a reply of this size, all of the client's reads count as large for `LARGE_REPLIES_MS`. */
const LARGE_REPLY_BYTES = 64 * 1024;
const LARGE_REPLIES_MS = 1_000;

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
 * a request waits for the scheduler.
 *
 * The client's *demand* is the most cost that it has lately asked for at once. It is remembered, because a client
 * whose requests are all answered together would otherwise look light each time.
 */
export class ClientAdmission {
  closed = false;
  readonly #scheduler: Scheduler;
  readonly #onFull: (isFull: boolean) => void;
  readonly #requestLine = new Line();
  readonly #payloadLine = new Line();
  readonly #readLine = new Line();
  /** The requests in progress include those in `#payloadLine`, but not their bytes. */
  #requests = 0;
  #bytes = 0;
  /** This client's part of `scheduler.heavy`. */
  readonly #counted = { requests: 0, bytes: 0 };
  /** This client's part of `scheduler.smallReads`. */
  #smallReads = 0;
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
  /** A new client's first read counts as large, as a precaution. */
  #largeRepliesUntilMs = Infinity;

  constructor(scheduler: Scheduler, onFull: (isFull: boolean) => void) {
    this.#scheduler = scheduler;
    this.#onFull = onFull;
  }

  get isLight(): boolean {
    return this.#demand <= LIGHT_COST;
  }

  get isWaiting(): boolean {
    return this.#requestLine.length + this.#payloadLine.length > 0;
  }

  get waitingReads(): number {
    return this.#readLine.length;
  }

  get expectsLargeReplies(): boolean {
    return this.#largeRepliesUntilMs > 0 && performance.now() < this.#largeRepliesUntilMs;
  }

  /** Returns true if the request may begin now, and `ended` must follow. Otherwise pass it to `wait`. */
  tryStart(bytes: number, nowMs: number): boolean {
    const payload = counted(bytes);
    this.#asks((this.#requests + 1) * REQUEST_COST + this.#bytes + this.#backlog + payload, nowMs);
    if (this.isWaiting) return false;
    const { payloads, way } = this.#scheduler;
    if (this.#demand > HEAVY_COST) {
      if (!this.#hasRoomForRequest || (payload > 0 && !payloads.isOpen)) return false;
      if (payload > 0) payloads.charge(this.#payloadLine, payload);
    } else if (this.isLight) way.began(this, nowMs);
    this.#count(1, payload);
    return true;
  }

  /** Queues a request. Its `begin` may be called before this returns, and `ended` must follow that. */
  wait(request: Applicant): void {
    const { payloads, requests } = this.#scheduler;
    const payload = counted(request.bytes);
    const line = this.#payloadLine;
    const begin = (): void => {
      this.#count(0, payload);
      request.begin();
      // The small requests that were behind this one need no room for bytes.
      if (payload > 0) while (line.jobs[line.head]?.cost === 0) payloads.beginFirst(line);
      if (!this.isWaiting) this.#backlog = 0;
      this.#reportFull();
    };
    const awaitPayload = (): void => {
      this.#count(1, 0);
      if (payload === 0 && line.length === 0) begin();
      else payloads.add(line, { cost: payload, begin });
    };
    this.#backlog += REQUEST_COST + payload;
    if (this.#requestLine.length === 0 && this.#hasRoomForRequest) awaitPayload();
    else requests.add(this.#requestLine, { cost: REQUEST_COST, begin: awaitPayload });
    this.#reportFull();
  }

  admit(request: Applicant): void {
    if (this.tryStart(request.bytes, performance.now())) request.begin();
    else this.wait(request);
  }

  /** A request waits for the rate outside the client's line, so that the client's renewals pass it. */
  admitAt(rate: UserRate, request: RatedApplicant): void {
    const { call, deadlineMs, refuse, writtenBytes: bytes } = request;
    const start = (): void => this.admit(request);
    if (rate.tryStart(bytes)) start();
    else rate.wait({ client: this, call, bytes, keptBytes: request.keep(), start, refuse }, deadlineMs);
  }

  /** Reports answered requests. `bytes` is the sum of their `counted` sizes. */
  ended(requests: number, bytes: number): void {
    if (this.closed) return;
    this.#count(-requests, requests === this.#requests - this.#payloadLine.length ? -this.#bytes : -bytes);
    const { payloads, requests: queue, way } = this.#scheduler;
    if (bytes >= LARGE_COST * requests && bytes > 0)
      way.owe(payloads, this.#largeBeganMs, TIMES_THE_JOB.write);
    if (this.#requests === 0 || !this.isLight) way.ended(this);
    payloads.advance();
    queue.advance();
    // A request can end within its `begin`, which calls this method again.
    if (this.#isResuming) return;
    this.#isResuming = true;
    while (this.#requestLine.length > 0 && this.#requests < this.#scheduler.share)
      queue.beginFirst(this.#requestLine);
    this.#isResuming = false;
  }

  /** Runs a large read when it is due. `run` must not reject. */
  read(run: (turn: ReadTurn) => Promise<void>): void {
    const scheduler = this.#scheduler;
    const cost = REQUEST_COST + this.#readCost;
    const isHeavy = this.#demand > HEAVY_COST;
    if (!isHeavy && this.#readLine.length === 0 && scheduler.hasRoomForRead)
      return void scheduler.read(cost, false, run);
    const begin = (): void => {
      if (!isHeavy) this.#countSmallReads(-1);
      void scheduler.read(cost, isHeavy, run);
    };
    if (!isHeavy) this.#countSmallReads(1);
    scheduler.reads.add(this.#readLine, { cost, begin });
  }

  /** Corrects the estimate of a read's cost. `turn` is null for a read that was expected to be small. */
  replied(bytes: number, turn: ReadTurn | null): void {
    if (this.#largeRepliesUntilMs === Infinity) this.#largeRepliesUntilMs = 0;
    if (bytes < LARGE_REPLY_BYTES && turn === null) return;
    const nowMs = performance.now();
    if (bytes >= LARGE_REPLY_BYTES) this.#largeRepliesUntilMs = nowMs + LARGE_REPLIES_MS;
    const cost = Math.max(bytes, turn?.scanCost ?? 0);
    const unpaid = cost - (turn?.paid ?? 0);
    this.#readCost = cost;
    this.#asks(cost * Math.max(1, this.#requests), nowMs);
    if (cost >= LARGE_COST) this.#scheduler.readLarge(turn?.beganMs ?? nowMs);
    if (unpaid <= 0) return;
    this.#scheduler.replied(unpaid);
    this.#scheduler.reads.charge(this.#readLine, unpaid);
  }

  close(): void {
    if (this.closed) return;
    this.#scheduler.requests.remove(this.#requestLine);
    this.#scheduler.payloads.remove(this.#payloadLine);
    this.#scheduler.reads.remove(this.#readLine);
    this.#countSmallReads(-this.#smallReads);
    this.ended(this.#requests, 0);
    this.closed = true;
  }

  get #hasRoomForRequest(): boolean {
    return this.#scheduler.requests.isOpen || this.#requests < this.#scheduler.share;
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
    this.#scheduler.active(this, this.#demand, nowMs);
  }

  #count(requests: number, bytes: number): void {
    this.#requests += requests;
    this.#bytes += bytes;
    if (bytes >= LARGE_COST) this.#largeBeganMs = performance.now();
    const mine = this.#counted;
    const all = this.#scheduler.heavy;
    const isHeavy = this.#demand > HEAVY_COST;
    const countedRequests = isHeavy ? this.#requests : 0;
    const countedBytes = isHeavy ? this.#bytes : 0;
    all.clients += Math.sign(countedRequests) - Math.sign(mine.requests);
    all.requests += countedRequests - mine.requests;
    all.bytes += countedBytes - mine.bytes;
    mine.requests = countedRequests;
    mine.bytes = countedBytes;
  }

  #countSmallReads(change: number): void {
    this.#smallReads += change;
    this.#scheduler.smallReads += change;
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
