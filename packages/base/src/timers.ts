// Timers and a clock that stay real when a test fakes the global ones. Clients and test clusters run inside other people's
// tests, where a faked timer never fires, and one that was set while faked is lost when the real ones return.
//
// Jest, Vitest and sinon all use @sinonjs/fake-timers, which replaces the globals, the exports of node:timers and
// node:timers/promises, process.nextTick and performance.now. node:test replaces the globals and those exports.
import { performance as nodePerformance } from "node:perf_hooks";
import nodeTimers from "node:timers";
import { scheduler } from "node:timers/promises";

export interface Timer {
  ref(): this;
  unref(): this;
  /** Restarts the timer, even if it has already fired. */
  refresh(): this;
}

/** An opaque handle for `clearImmediate`. */
export type Immediate = object;

type Wait = (ms: number, options: { signal?: AbortSignal | undefined; ref?: boolean }) => Promise<void>;
type Tick = (run: (...values: unknown[]) => void, ...values: unknown[]) => void;

/** @sinonjs/fake-timers attaches its clock to each fake. The clock keeps the original function as `_name`. */
interface MaybeFake {
  readonly name: string;
  readonly clock?: Record<string, unknown>;
}

function original<F extends MaybeFake>(current: F, name: string): F {
  return (current.clock?.[`_${name}`] as F | undefined) ?? current;
}

const timing: { now: () => number } = nodePerformance;
const inheritedNow = (Object.getPrototypeOf(timing) as Partial<typeof timing>).now ?? timing.now;

/**
 * The monotonic clock. It reads the real time even under a test's fake timers, which replace both the global
 * `performance` and the method `now`. If a test replaces only `performance.now`, this clock follows the replacement.
 */
export const performance = {
  now(): number {
    const isFaked = timing.now !== inheritedNow && globalThis.performance !== timing;
    return isFaked ? inheritedNow.call(timing) : timing.now();
  },
};

/** The scheduler calls Node's timers directly. node:test shadows its `wait`, so use the inherited method. */
const wait: Wait = (
  (Object.getPrototypeOf(scheduler) as { wait?: Wait }).wait ?? (scheduler as { wait: Wait }).wait
).bind(scheduler);

/** Replaces Node's timers if they were faked before this module was loaded. A null delay makes an immediate. */
class ScheduledTimer implements Timer {
  readonly #run: () => void;
  readonly #delayMs: number | null;
  readonly #repeats: boolean;
  #dueAtMs = 0;
  #isRef = true;
  #isCleared = false;
  /** Aborts the wait in progress. Null once the timer has fired or was cleared. */
  #currentWait: AbortController | null = null;

  constructor(run: () => void, delayMs: number | null, repeats: boolean) {
    this.#run = run;
    this.#delayMs = delayMs;
    this.#repeats = repeats;
    this.refresh();
  }

  ref(): this {
    return this.#setRef(true);
  }

  unref(): this {
    return this.#setRef(false);
  }

  refresh(): this {
    this.#dueAtMs = performance.now() + (this.#delayMs ?? 0);
    if (!this.#isCleared) this.#arm();
    return this;
  }

  clear(): void {
    this.#isCleared = true;
    this.#currentWait?.abort(null);
    this.#currentWait = null;
  }

  #setRef(isRef: boolean): this {
    if (isRef === this.#isRef) return this;
    this.#isRef = isRef;
    if (this.#currentWait !== null) this.#arm();
    return this;
  }

  #arm(): void {
    this.#currentWait?.abort(null);
    const controller = (this.#currentWait = new AbortController());
    const leftMs = Math.max(1, Math.ceil(this.#dueAtMs - performance.now()));
    const options = { signal: controller.signal, ref: this.#isRef };
    const fire = (): void => {
      if (this.#currentWait !== controller) return;
      this.#currentWait = null;
      if (this.#repeats) this.refresh();
      this.#run();
    };
    // The wait rejects only when it is aborted.
    (this.#delayMs === null ? scheduler.yield() : wait(leftMs, options)).then(fire, () => {});
  }
}

const native = { ...nodeTimers };
/** The fakes of node:test are named differently from the originals, and all other fakes have a clock. */
const isNative = (
  ["setTimeout", "clearTimeout", "setInterval", "setImmediate", "clearImmediate"] as const
).every((name) => native[name].name === name && !("clock" in native[name]));

/** Matches the stack frames of Node itself and of `ws`. */
const SOCKET_CODE = /[( ]node:|[\\/]ws[\\/]lib[\\/]/;
const IS_PATCHED = Symbol.for("raftkv.nextTickMended");
const ticking: { nextTick: Tick } = process;
/** The `process.nextTick` that `keepSocketsGoing` examined last. */
let knownNextTick: unknown = null;

/**
 * Lets sockets work while `process.nextTick` is faked. Node's streams and `ws` look that function up at each use, so
 * under a fake no socket opens or closes. This function sends their ticks to the real queue, and leaves all other ticks
 * faked. It changes only the fake clock, so nothing remains once the test restores its timers. The timers in this
 * module call this function themselves.
 */
export function keepSocketsGoing(): void {
  const current: Tick & MaybeFake = ticking.nextTick;
  if (current === knownNextTick) return;
  knownNextTick = current;
  const fakeClock = current.clock;
  if (fakeClock === undefined || IS_PATCHED in fakeClock) return;
  const { nextTick: fakeTick, _nextTick: realTick } = fakeClock as Record<string, Tick | undefined>;
  if (fakeTick === undefined || realTick === undefined) return;
  const route: Tick = (...values) => {
    // The trace omits the frames from `current` inwards, so its first frame is the caller of `process.nextTick`.
    const trace = { stack: "" };
    Error.captureStackTrace(trace, current);
    const caller = trace.stack.split("\n", 2)[1] ?? "";
    (SOCKET_CODE.test(caller) ? realTick : fakeTick)(...values);
  };
  Object.assign(fakeClock, { [IS_PATCHED]: true, nextTick: Object.assign(route, fakeTick) });
}

export function setTimeout(run: () => void, delayMs: number): Timer {
  keepSocketsGoing();
  return isNative ? native.setTimeout(run, delayMs) : new ScheduledTimer(run, delayMs, false);
}

export function setInterval(run: () => void, everyMs: number): Timer {
  const runOnce = (): void => {
    keepSocketsGoing();
    run();
  };
  return isNative ? native.setInterval(runOnce, everyMs) : new ScheduledTimer(runOnce, everyMs, true);
}

export function setImmediate(run: () => void): Immediate {
  keepSocketsGoing();
  return isNative ? native.setImmediate(run) : new ScheduledTimer(run, null, false);
}

export function clearTimeout(timer: Timer | null | undefined): void {
  if (isNative) native.clearTimeout((timer ?? undefined) as NodeJS.Timeout | undefined);
  else (timer as ScheduledTimer | null | undefined)?.clear();
}

export const clearInterval = clearTimeout;

export function clearImmediate(immediate: Immediate | null | undefined): void {
  if (isNative) native.clearImmediate((immediate ?? undefined) as NodeJS.Immediate | undefined);
  else (immediate as ScheduledTimer | null | undefined)?.clear();
}

export const queueMicrotask: (run: () => void) => void = original(
  globalThis.queueMicrotask,
  "queueMicrotask",
);

export const nextTick: (run: () => void) => void = original(ticking.nextTick, "nextTick");

/** Resolves after `ms`. @throws {Error} An `AbortError`, if `signal` aborts first. */
export function delay(ms: number, options: Parameters<Wait>[1] = {}): Promise<void> {
  keepSocketsGoing();
  return wait(ms, options);
}

/** Resolves in the next event-loop turn, after pending I/O callbacks have run. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
