import { performance, setImmediate } from "@raftkv/protocol/timers";

/** After callers have run for this long, the event loop gets a turn. TLS needs one between two writes. */
const TURN_MS = 20;

/**
 * Resumes the callers of a client that holds leases one by one, and sends the due renewals between them. One frame
 * answers many callers, and if it resumed them together, the times for which they block would add up (C15).
 */
export class Resumptions {
  /** Sends the renewals that are due. It is null while the client holds no lease. */
  keepUp: (() => void) | null = null;
  readonly #waiting: (() => void)[] = [];
  #turnEndMs = 0;
  #isResting = false;

  /** Without a lease, a caller waits only so as not to overtake an earlier one. */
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
