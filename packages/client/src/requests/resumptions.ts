import { performance, setImmediate } from "@raftkv/base/timers";

/**
 * After resuming callers for this long, the rest wait for the next event-loop turn. A TLS socket needs a turn between
 * two writes, so further renewals could not be sent otherwise.
 */
const TURN_MS = 20;

/**
 * Settles the promises of answered requests one at a time, and sends the due lease renewals in between.
 *
 * One frame can answer many requests, and each caller may block the event loop when it resumes. If they all resumed
 * together, their blocking times would add up and a lease could expire (C15).
 */
export class Resumptions {
  /** Sends the renewals that are due. It is null while the client holds no lease. */
  keepUp: (() => void) | null = null;
  readonly #waiting: (() => void)[] = [];
  #turnEndMs = 0;
  /** Whether this turn's `TURN_MS` is used up, so that no caller resumes until the next turn. */
  #isResting = false;

  /** Whether callers must be resumed through `add`: the client holds a lease, or earlier callers are still queued. */
  get isNeeded(): boolean {
    return this.keepUp !== null || this.#waiting.length > 0;
  }

  add(resume: () => void): void {
    if (this.#waiting.push(resume) === 1) this.#beginTurn();
    setImmediate(this.#next);
  }

  /** A closing client resumes everyone at once, so that no later failure is reported before an earlier outcome (C4). */
  flush(): void {
    this.keepUp = null;
    for (const resume of this.#waiting.splice(0)) resume();
  }

  readonly #beginTurn = (): void => {
    this.#isResting = false;
    this.#turnEndMs = performance.now() + TURN_MS;
  };

  readonly #next = (): void => {
    this.keepUp?.();
    if (!this.#isResting && performance.now() > this.#turnEndMs) {
      this.#isResting = true;
      setImmediate(this.#beginTurn);
    }
    if (this.#isResting) setImmediate(this.#next);
    else this.#waiting.shift()?.();
  };
}
