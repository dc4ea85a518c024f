import { Txn } from "@raftkv/client";
import type { Client, RequestOptions } from "@raftkv/client";
import { stoodStillMs } from "./standstills.js";
import type { Standstill } from "./standstills.js";

/**
 * What a call may take beyond its deadline. The client ends it by a timer, which is on time in a process that runs; who gives up
 * a lock waits half a second more for the cluster to hear of it.
 */
export const LATE_MS_MAX = 2_000;

/** A call that ended behind its deadline, by the clock of the load. */
export interface OverdueCall {
  /** The method of the client. */
  readonly name: string;
  readonly timeoutMs: number;
  readonly dueMs: number;
  readonly endMs: number;
}

/** Sees when the calls of clients end, with whatever. One that never does is found when the load rests. */
export class Deadlines {
  readonly overdue: OverdueCall[] = [];
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The same client, or transaction of one, with calls that are seen. @param timeoutMs of those that name no deadline. */
  watch<T extends Client | Txn>(caller: T, timeoutMs: number): T {
    return new Proxy(caller, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target);
        if (typeof member !== "function") return member;
        return (...given: unknown[]): unknown => {
          const result: unknown = Reflect.apply(member, target, given);
          if (result instanceof Txn) return this.watch(result, timeoutMs);
          // Closing has no deadline. The ranges that are read here are one page each.
          if (result instanceof Promise && name !== "close")
            this.#time(String(name), timeoutOf(given) ?? timeoutMs, result);
          return result;
        };
      },
    });
  }

  #time(name: string, timeoutMs: number, answer: Promise<unknown>): void {
    const dueMs = this.#nowMs() + timeoutMs;
    const onEnd = (): void => {
      const endMs = this.#nowMs();
      if (endMs > dueMs) this.overdue.push({ name, timeoutMs, dueMs, endMs });
    };
    void answer.then(onEnd, onEnd);
  }
}

/** Options are what a method takes last. */
function timeoutOf(given: readonly unknown[]): number | undefined {
  return (given.at(-1) as RequestOptions | null | undefined)?.timeoutMs;
}

/** How long behind its deadline a call ended, without the time in which its client could do nothing. */
function lateMs({ dueMs, endMs }: OverdueCall, standstills: readonly Standstill[]): number {
  return endMs - dueMs - stoodStillMs(standstills, { start: dueMs, end: endMs });
}

/** The longest that a call took beyond its deadline, milliseconds; 0: none did. */
export function latestMs(overdue: readonly OverdueCall[], standstills: readonly Standstill[]): number {
  return Math.round(overdue.reduce((most, call) => Math.max(most, lateMs(call, standstills)), 0));
}

/** Answers that came long after their deadline. */
export function brokenDeadlines(
  overdue: readonly OverdueCall[],
  standstills: readonly Standstill[],
): string[] {
  const late = overdue
    .map((call) => ({ ...call, lateMs: Math.round(lateMs(call, standstills)) }))
    .filter((call) => call.lateMs > LATE_MS_MAX)
    .sort((a, b) => b.lateMs - a.lateMs);
  const [worst] = late;
  if (worst === undefined) return [];
  return [
    `calls that ended long after their deadline: ${late.length}; the worst is a ${worst.name} with ${worst.timeoutMs} ms that ended ${worst.lateMs} ms later, and ${LATE_MS_MAX} are allowed`,
  ];
}
