import { nextTurn } from "@raftkv/base/timers";
import type { CronTimes } from "./cron.js";
import { Slots } from "../../requests/slots.js";

/** Computations with an expression that is already parsed yield to the event loop once in this many. */
const USES_PER_TURN = 16;
const ANSWERS_MAX = 16_384;

export interface Expression {
  readonly cron: string;
  readonly timeZone: string;
}

/** `nextMs` is an expression's first time after `afterMs`, and so after any moment between the two. Null means none. */
type Answer = readonly [afterMs: number, nextMs: number | null];

/**
 * Computes the times of cron expressions for many schedules (C19). Parsing is slow and its result is large, so the
 * computations run one at a time, yield to the event loop regularly, and keep only one parsed expression.
 */
export class Calendar {
  // `queue.schedule` keeps the next field here, because all queues of a client share one calendar.
  /** Limits the concurrent calls of `queue.schedule`, since thousands of replies would block the event loop (C19). */
  readonly declarations = new Slots(64);
  /** The last parsed expression. Each takes 100 KiB, and long-lived objects are garbage-collected late. */
  #parsed: { readonly key: string; readonly times: CronTimes } | null = null;
  /** The latest answer of `after` for each expression, which may be pending. */
  readonly #latestAnswers = new Map<string, Promise<Answer>>();
  /** The end of the chain of computations. */
  #chainEnd: Promise<unknown> = Promise.resolve();
  #cacheHits = 0;

  /** Runs `compute` with the parsed expression, after all earlier calls. @throws {RaftKvError} INVALID_ARGUMENT. */
  use<T>(expression: Expression, compute: (times: CronTimes) => T | Promise<T>): Promise<T> {
    // A promise that has waited long is garbage-collected late, so it must not resolve with the parsed expression.
    const result = this.#chainEnd.then(async () => compute(await this.#timesOf(expression)));
    this.#chainEnd = result.catch(() => {});
    return result;
  }

  /** Returns the first time after `ms`. Schedules that are declared together share one parse of each expression. */
  async after(expression: Expression, ms: number): Promise<number | null> {
    const key = textOf(expression);
    let answer = this.#latestAnswers.get(key);
    while (answer !== undefined) {
      const [afterMs, nextMs] = await answer;
      if (afterMs <= ms && ms < (nextMs ?? Infinity)) return nextMs;
      // Another call may have stored a newer answer during the wait. That one is tried too before anything is computed.
      const newestAnswer = this.#latestAnswers.get(key);
      if (newestAnswer === answer) break;
      answer = newestAnswer;
    }
    if (this.#latestAnswers.size >= ANSWERS_MAX) this.#latestAnswers.clear();
    const computed = this.use(expression, (times) => [ms, times.after(ms)] as const);
    this.#latestAnswers.set(key, computed);
    return (await computed)[1];
  }

  async #timesOf(expression: Expression): Promise<CronTimes> {
    const key = textOf(expression);
    if (this.#parsed?.key === key) {
      const cachedTimes = this.#parsed.times;
      this.#cacheHits += 1;
      if (this.#cacheHits % USES_PER_TURN === 0) await nextTurn();
      return cachedTimes;
    }
    this.#parsed = null;
    await nextTurn();
    const times = new (await import("./cron.js")).CronTimes(expression);
    this.#parsed = { key, times };
    return times;
  }
}

export function textOf({ cron, timeZone }: Expression): string {
  return `${JSON.stringify(cron)} in ${JSON.stringify(timeZone)}`;
}
