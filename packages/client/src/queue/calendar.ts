import { setImmediate } from "@raftkv/protocol/timers";
import type { CronTimes } from "./cron.js";

/** A parsed expression takes more than 100 KiB, and one that is kept for long is collected late. */
const PARSED_MAX = 4;
const USES_PER_TURN = 16;

export interface Expression {
  readonly cron: string;
  readonly timeZone: string;
}

/** Computes the times of a client's schedules one by one, so that many of them block no turn and fill no memory (C19). */
export class Calendar {
  /** The expressions about which the program has been warned. */
  readonly doubted = new Set<string>();
  readonly #parsed = new Map<string, CronTimes>();
  #last: Promise<unknown> = Promise.resolve();
  #uses = 0;

  /** @throws {RaftKvError} INVALID_ARGUMENT. */
  use<T>(expression: Expression, compute: (times: CronTimes) => T | Promise<T>): Promise<T> {
    const result = this.#last.then(() => this.#timesOf(expression)).then(compute);
    this.#last = result.catch(() => {});
    return result;
  }

  async #timesOf(expression: Expression): Promise<CronTimes> {
    const key = textOf(expression);
    const known = this.#parsed.get(key);
    if (known === undefined || (this.#uses += 1) % USES_PER_TURN === 0) await nextTurn();
    if (known !== undefined) return known;
    const times = new (await import("./cron.js")).CronTimes(expression);
    if (this.#parsed.size === PARSED_MAX) this.#parsed.clear();
    this.#parsed.set(key, times);
    return times;
  }
}

export function textOf({ cron, timeZone }: Expression): string {
  return `${JSON.stringify(cron)} in ${JSON.stringify(timeZone)}`;
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}
