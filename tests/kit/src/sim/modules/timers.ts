// Stands in for node:timers, node:timers/promises and node:perf_hooks.
import type { Pending } from "../system/process.js";
import { currentProcess } from "../system/world.js";

class Timeout {
  readonly #run: () => void;
  readonly #delayMs: number;
  readonly #repeats: boolean;
  #pending: Pending;
  #isCleared = false;

  constructor(run: () => void, delayMs: number, repeats: boolean) {
    this.#run = run;
    this.#delayMs = delayMs;
    this.#repeats = repeats;
    this.#pending = currentProcess().setTimer(this.#fire, delayMs);
  }

  readonly #fire = (): void => {
    if (this.#repeats) this.refresh();
    this.#run();
  };

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  refresh(): this {
    this.#pending.run = null;
    if (!this.#isCleared) this.#pending = currentProcess().setTimer(this.#fire, this.#delayMs);
    return this;
  }

  clear(): void {
    this.#isCleared = true;
    this.#pending.run = null;
  }
}

export function setTimeout(run: () => void, delayMs = 1): Timeout {
  return new Timeout(run, delayMs, false);
}

export function setInterval(run: () => void, everyMs: number): Timeout {
  return new Timeout(run, everyMs, true);
}

export function setImmediate(run: () => void): Pending {
  return currentProcess().setImmediate(run);
}

export function clearTimeout(timer: Timeout | undefined): void {
  timer?.clear();
}

export const clearInterval = clearTimeout;

export function clearImmediate(immediate: Pending | undefined): void {
  if (immediate !== undefined) immediate.run = null;
}

export const performance = { now: (): number => currentProcess().readClock() };

interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
}

/** Resolves after `ms` of the current process's time. */
export function wait(ms: number, { signal }: WaitOptions = {}): Promise<void> {
  return waitFor(ms, undefined, { signal });
}

function waitFor<T>(ms: number, value: T, { signal }: WaitOptions = {}): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timer.clear();
      reject(
        Object.assign(new Error("The operation was aborted"), { name: "AbortError", code: "ABORT_ERR" }),
      );
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    }, ms);
    if (signal?.aborted === true) abort();
    else signal?.addEventListener("abort", abort, { once: true });
  });
}

export const promises = { scheduler: { wait }, setTimeout: waitFor };

/** Stands in for the static methods of `AbortSignal`. */
export const abortSignals = {
  [Symbol.hasInstance]: (value: unknown): boolean => value instanceof AbortSignal,
  any: (signals: AbortSignal[]): AbortSignal => AbortSignal.any(signals),
  timeout(ms: number): AbortSignal {
    const controller = new AbortController();
    setTimeout(() => controller.abort(), ms);
    return controller.signal;
  },
};
