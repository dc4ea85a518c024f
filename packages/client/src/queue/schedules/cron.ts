// The times of a cron expression. This file is imported only when a program has a schedule, and with it the parser.
import { Cron } from "croner";
import { setImmediate } from "@raftkv/base/timers";
import { invalid } from "../../base/invalid.js";

/** Missed times are counted only up to this number, because each takes up to a millisecond to compute. */
const MISSED_MAX = 1_000;
const TIMES_PER_TURN = 16;

export class CronTimes {
  readonly #cron: Cron;
  /** Caches the results of `after` by second, because schedules with the same expression ask for the same times. */
  readonly #nextBySecond = new Map<number, number | null>();
  #computedInTurn = 0;

  /** @throws {RaftKvError} INVALID_ARGUMENT. */
  constructor({ cron, timeZone }: { readonly cron: string; readonly timeZone: string }) {
    try {
      // The parser would take a text with a colon for a single date.
      if (cron.includes(":")) throw new Error("a date is no cron expression");
      // With this rule a list of times such as 2:30 and 14:30 runs once a day each, also when the clocks change.
      this.#cron = new Cron(cron, { timezone: timeZone, fixedTimeRule: "no-wildcard" });
      if (!this.#isValidZone(timeZone))
        throw new Error('the time zone must be an IANA name, such as "Europe/London"');
    } catch (cause) {
      const subject = `the schedule ${JSON.stringify(cron)} in ${JSON.stringify(timeZone)}`;
      throw invalid(`${subject} is not valid: ${(cause as Error).message}`, { cause });
    }
  }

  /** Returns the first time after `ms`, or null if none is left. */
  after(ms: number): number | null {
    const second = Math.floor(ms / 1000);
    const cachedMs = this.#nextBySecond.get(second);
    if (cachedMs !== undefined) return cachedMs;
    const nextMs = this.#cron.nextRun(new Date(ms))?.getTime() ?? null;
    if (this.#nextBySecond.size > 4 * MISSED_MAX) this.#nextBySecond.clear();
    this.#nextBySecond.set(second, nextMs);
    this.#computedInTurn += 1;
    return nextMs;
  }

  /** Returns `counted` plus the number of times in (dueMs, nowMs] as `missed`, and the first time after `nowMs`. */
  async since(
    dueMs: number,
    nowMs: number,
    counted = 0,
  ): Promise<{ missed: number; nextAtMs: number | null }> {
    let missed = counted;
    let nextAtMs = this.after(dueMs);
    while (nextAtMs !== null && nextAtMs <= nowMs) {
      missed = Math.min(missed + 1, MISSED_MAX);
      nextAtMs = this.after(missed < MISSED_MAX ? nextAtMs : nowMs);
      if (this.#computedInTurn < TIMES_PER_TURN) continue;
      this.#computedInTurn = 0;
      await new Promise<void>((resolve) => void setImmediate(resolve));
    }
    return { missed, nextAtMs };
  }

  /** Abbreviations are refused, because the platform takes "BST" for Bangladesh and "EST" for a zone without summer time. */
  #isValidZone(timeZone: string): boolean {
    try {
      // The parser checks the time zone only when it computes a time.
      this.after(0);
      return !/^(?!UTC|GMT|CET|EET|WET)[A-Z]{3}$/i.test(timeZone);
    } catch {
      return false;
    }
  }
}
