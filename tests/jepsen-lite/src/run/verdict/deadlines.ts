import { Txn } from "@raftkv/client";
import type { Client, RequestOptions } from "@raftkv/client";
import { stoodStillMs } from "./standstills.js";
import type { Standstill } from "./standstills.js";

/**
 * The time by which a call may overrun its deadline. The client's timer should fire on time, but abandoning a lock
 * request takes up to half a second more to notify the cluster.
 */
export const LATE_MS_MAX = 2_000;

/** A call that returned after its deadline. The times are on the load's clock. */
export interface OverdueCall {
  /** The name of the client method. */
  readonly name: string;
  readonly timeoutMs: number;
  readonly dueMs: number;
  readonly endMs: number;
}

/** Records client calls that return late. A call that never returns is detected by `Load.rest`. */
export class Deadlines {
  readonly overdue: OverdueCall[] = [];
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Wraps a client or transaction so that its calls are timed. `timeoutMs` is the default deadline. */
  watch<T extends Client | Txn>(caller: T, timeoutMs: number): T {
    return new Proxy(caller, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target);
        if (typeof member !== "function") return member;
        return (...given: unknown[]): unknown => {
          const result: unknown = Reflect.apply(member, target, given);
          if (result instanceof Txn) return this.watch(result, timeoutMs);
          // `close` has no deadline. A range read has one per page, but the workloads read only one page.
          // A mirror's first read takes several requests, each with its own deadline.
          if (result instanceof Promise && name !== "close" && name !== "mirror")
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

/** Every client method takes its options as the last argument. */
function timeoutOf(given: readonly unknown[]): number | undefined {
  return (given.at(-1) as RequestOptions | null | undefined)?.timeoutMs;
}

/** Returns how late a call was, excluding any time in which this process was stalled. */
function lateMs({ dueMs, endMs }: OverdueCall, standstills: readonly Standstill[]): number {
  return endMs - dueMs - stoodStillMs(standstills, { start: dueMs, end: endMs });
}

/** Returns the largest overrun of any call, or 0 if there was none. */
export function latestMs(overdue: readonly OverdueCall[], standstills: readonly Standstill[]): number {
  return Math.round(overdue.reduce((most, call) => Math.max(most, lateMs(call, standstills)), 0));
}

/** Returns a finding if any call overran its deadline by more than `LATE_MS_MAX`. */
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
