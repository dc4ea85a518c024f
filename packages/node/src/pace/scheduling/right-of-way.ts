import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/protocol/timers";
import type { FairQueue } from "./fair-queue.js";

/**
 * Light clients may have the way for this many times as long as the large job before them took, within bounds. A write
 * counts more, because the other members and the stores go on working at it after it has been answered.
 */
export const TIMES_THE_JOB = { write: 8, other: 3 } as const;
const TURN_MS_MIN = 2;
const TURN_MS_MAX = 250;
/** The way stays free for `RETURN_MS` after an answer, if the request came within `CLOSE_MS` of the answer before. */
const RETURN_MS = 4;
const CLOSE_MS = 10;
/** A light client that is still unanswered this long after its last request waits for something else, and loses the way. */
const ANSWER_MS = 100;
/** A job that has waited this long gives way no more, because its client's renewals are behind it. */
const WAIT_MS_MAX = 1_000;

/**
 * Lets light requests go first after a large job, for as long as they keep coming (C5). A large write cannot be
 * overtaken once it is in the log, and neither can a large reply once the thread is making it.
 *
 * A client that sends one request after another looks idle between them, so each would meet a job that has just begun.
 * The way is therefore kept for its return, as in anticipatory scheduling (Iyer and Druschel, 2001). The timer only
 * takes the way back, from a client that does not return or that has had its turn.
 */
export class RightOfWay {
  /** The time until which each queue gives way at most. */
  readonly #turnEndsMs = new Map<FairQueue, number>();
  /** The light clients with a request in progress, and when each sent its last. */
  readonly #holders = new Map<object, number>();
  #answeredAtMs = -Infinity;
  #isReturnLikely = false;
  #timer: Timer | null = null;
  #timerAtMs = Infinity;

  /** Notes the end of one of the queue's large jobs. */
  owe(queue: FairQueue, beganMs: number, times: number = TIMES_THE_JOB.other): void {
    const nowMs = performance.now();
    const turnMs = Math.min(Math.max(times * (nowMs - beganMs), TURN_MS_MIN), TURN_MS_MAX);
    this.#turnEndsMs.set(queue, nowMs + turnMs);
  }

  /** Returns true if the queue must not begin a job now. It is advanced when that changes. */
  holdsBack(queue: FairQueue): boolean {
    const turnEndMs = this.#turnEndsMs.get(queue);
    if (turnEndMs === undefined) return false;
    const nowMs = performance.now();
    const untilMs = Math.min(turnEndMs, this.#wantedUntilMs(nowMs), queue.dueSinceMs + WAIT_MS_MAX);
    if (nowMs >= untilMs) return false;
    if (untilMs < this.#timerAtMs) {
      if (this.#timer !== null) clearTimeout(this.#timer);
      this.#timer = setTimeout(this.#timedOut, untilMs - nowMs);
      this.#timerAtMs = untilMs;
    }
    return true;
  }

  /** Notes a light request. */
  began(client: object, nowMs: number): void {
    if (this.#holders.size === 0) this.#isReturnLikely = nowMs - this.#answeredAtMs <= CLOSE_MS;
    this.#holders.set(client, nowMs);
  }

  /** Notes that the client has no light request in progress. */
  ended(client: object): void {
    if (!this.#holders.delete(client)) return;
    this.#answeredAtMs = performance.now();
    this.#advance();
  }

  /** Returns a time until which the way is wanted at least. It drops the holders that have lost it. */
  #wantedUntilMs(nowMs: number): number {
    for (const [client, askedAtMs] of this.#holders) {
      if (nowMs < askedAtMs + ANSWER_MS) return askedAtMs + ANSWER_MS;
      this.#holders.delete(client);
    }
    return this.#isReturnLikely ? this.#answeredAtMs + RETURN_MS : -Infinity;
  }

  readonly #timedOut = (): void => {
    this.#timer = null;
    this.#timerAtMs = Infinity;
    this.#advance();
  };

  #advance(): void {
    for (const queue of this.#turnEndsMs.keys()) queue.advance();
  }
}
