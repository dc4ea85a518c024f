import type { Command } from "@raftkv/fsm";
import { isSingleKey } from "@raftkv/base";
import { namesLease, quotaMessage } from "@raftkv/protocol";
import type { QuotaFigures } from "@raftkv/protocol";
import { performance, setTimeout } from "@raftkv/base/timers";
import type { Store } from "@raftkv/store";
import { overPassingQuota, overloaded } from "../../base/refusals.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { KeptBytes } from "../../scheduling/kept-bytes.js";
import { hasEnded } from "../time-left.js";
import type { PendingCall } from "../time-left.js";

/** How often the waiting requests are polled. */
const STEP_MS = 10;
/** These bound the memory of one user's waiting requests. A request beyond them is refused at once. */
const WAITING_MAX = 10_000;
const WAITING_BYTES_MAX = 32 * 1024 * 1024;
/** A user may have this much waiting even if the others have used up the node's limit. */
const WAITING_BYTES_MIN = 1024 * 1024;
const SLASH = 0x2f;
const BEHIND_OWN_REQUESTS = overloaded(
  "the request waited too long behind this client's others: it had no effect",
);

/** A request that waits for its user's rate. */
export interface Delayed {
  readonly client: { readonly closed: boolean; readonly isWaiting: boolean };
  readonly call?: PendingCall | undefined;
  /** The bytes that it writes, which are 0 for a read. */
  readonly bytes: number;
  /** The bytes that it keeps in memory while it waits. */
  readonly keptBytes: number;
  start(): void;
  refuse(refusal: RequestRefusal): void;
}

/**
 * Keeps one user's requests at this member to a number of requests and of written bytes a second. Each has a bucket
 * that holds one second's worth. A write may overdraw the bytes, so that a value of any size is served.
 *
 * The requests wait here in order, and not in their connections, whose renewals thus pass them. A request waits for up
 * to half of its deadline, which leaves it time to be served, or its refusal time to arrive.
 */
export class UserRate {
  readonly #user: string;
  readonly #all: KeptBytes;
  readonly #quota: () => QuotaFigures | null;
  /** The time at which each request gives up, oldest request first. */
  readonly #waiting = new Map<Delayed, number>();
  #waitingBytes = 0;
  #requestsLeft = Infinity;
  #bytesLeft = Infinity;
  #filledAtMs = performance.now();

  /**
   * @param user the name as the state machine stores it.
   * @param all the bytes of all users' waiting requests at this member (C7).
   */
  constructor(user: string, quota: () => QuotaFigures | null, all: KeptBytes) {
    this.#all = all;
    this.#user = user;
    this.#quota = quota;
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Returns true if the request may start now. Otherwise pass it to `wait`. */
  tryStart(bytes: number): boolean {
    if (this.#waiting.size > 0) return false;
    this.#fill(performance.now());
    return this.#take(bytes);
  }

  wait(request: Delayed, deadlineMs: number): void {
    const bytesMax = this.#all.bytes < this.#all.bytesMax ? WAITING_BYTES_MAX : WAITING_BYTES_MIN;
    if (this.#waiting.size >= WAITING_MAX || this.#waitingBytes >= bytesMax)
      return request.refuse(this.#refusal());
    this.#count(request, 1);
    const nowMs = performance.now();
    const leftMs = Math.min(deadlineMs, (request.call?.deadlineMs ?? Infinity) - nowMs);
    if (this.#waiting.set(request, nowMs + leftMs / 2).size === 1) this.#stepSoon();
  }

  #count({ bytes, keptBytes }: Delayed, sign: 1 | -1): void {
    const change = sign * Math.max(bytes, keptBytes);
    this.#waitingBytes += change;
    this.#all.bytes += change;
  }

  #stepSoon(): void {
    setTimeout(() => this.#step(), STEP_MS).unref();
  }

  #step(): void {
    const nowMs = performance.now();
    this.#fill(nowMs);
    const due: [Delayed, RequestRefusal | null][] = [];
    let isBlocked = false;
    for (const [request, givesUpAtMs] of this.#waiting) {
      if (hasEnded(request.call)) due.push([request, this.#refusal()]);
      else if (!request.client.closed) {
        // A request stays here while its client waits for the scheduler, because only here its memory is counted.
        const { isWaiting } = request.client;
        if (!isWaiting) isBlocked ||= !this.#take(request.bytes);
        if ((isBlocked || isWaiting) && nowMs < givesUpAtMs) continue;
        const refusal = isBlocked ? this.#refusal() : isWaiting ? BEHIND_OWN_REQUESTS : null;
        due.push([request, refusal]);
      }
      this.#waiting.delete(request);
      this.#count(request, -1);
    }
    if (this.#waiting.size > 0) this.#stepSoon();
    // The callbacks run last, because an answer may lead to a new request at once.
    for (const [request, refusal] of due) {
      if (request.client.closed) continue;
      if (refusal === null) request.start();
      else request.refuse(refusal);
    }
  }

  #fill(nowMs: number): void {
    const seconds = (nowMs - this.#filledAtMs) / 1_000;
    const quota = this.#quota();
    this.#filledAtMs = nowMs;
    this.#requestsLeft = filled(this.#requestsLeft, quota?.requestsPerSecond, seconds);
    this.#bytesLeft = filled(this.#bytesLeft, quota?.bytesPerSecond, seconds);
  }

  #take(bytes: number): boolean {
    if (this.#requestsLeft < 1 || (bytes > 0 && this.#bytesLeft <= 0)) return false;
    this.#requestsLeft -= 1;
    this.#bytesLeft -= bytes;
    return true;
  }

  #refusal(): RequestRefusal {
    const quota = this.#quota();
    const isOfBytes =
      quota?.requestsPerSecond === undefined || (this.#bytesLeft <= 0 && this.#requestsLeft >= 1);
    const kind = isOfBytes ? "bytesPerSecond" : "requestsPerSecond";
    const limit = quota?.[kind] ?? 0;
    return overPassingQuota(quotaMessage(this.#user, kind, limit, limit), limit);
  }
}

function filled(left: number, perSecond: number | undefined, seconds: number): number {
  return perSecond === undefined ? Infinity : Math.min(perSecond, left + perSecond * seconds);
}

/** Returns true for the commands by which a client keeps or gives up a lease or a lock. No rate holds them back. */
export function isUpkeep(command: Command, store: Pick<Store, "get"> | null): boolean {
  if (command.kind === "leaseKeepAlive" || command.kind === "leaseRevoke") return true;
  if (command.kind !== "txn") return isRelease(command, store);
  const [only, ...more] = [...command.then, ...command.else];
  if (more.length > 0 || command.compares.length > 2) return false;
  // With each renewal, a holder checks its key in a transaction without operations.
  return only === undefined
    ? command.compares.every(({ range }) => isSingleKey(range))
    : isRelease(only, store);
}

/** etcd's clients release a lock by deleting its key. The deletion of any other key must stay behind its puts. */
function isRelease(change: { readonly kind: string }, store: Pick<Store, "get"> | null): boolean {
  if (change.kind !== "delete") return false;
  const { range } = change as Extract<Command, { kind: "delete" }>;
  try {
    const suffix = Buffer.from(range.start.subarray(range.start.lastIndexOf(SLASH) + 1)).toString();
    return isSingleKey(range) && namesLease(suffix, store?.get(range.start)?.lease ?? 0);
  } catch {
    // A store that cannot be read reports that to the request itself.
    return false;
  }
}
