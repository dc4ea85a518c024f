import { setImmediate as nextTurn, scheduler } from "node:timers/promises";
import { createClock } from "@sinonjs/fake-timers";
import type { Clock } from "@sinonjs/fake-timers";
import { closeWithTest } from "./open-things.js";

/** The product's monotonic clock and timers in a test that has stopped them. Sockets, files and `until` go on. */
export interface StoppedClock {
  /** The time, which begins at 0. Setting it fires no timer. */
  nowMs: number;
  /** Lets time pass, and fires each timer that comes due at its own time. */
  pass(this: void, ms: number): void;
  /**
   * Lets time pass as in a suspended process. As in Node.js, the timers that came due then fire in their order, each
   * with its microtasks. They fire before the sockets are read, unless a real timer has woken the caller, as in `until`.
   */
  standStill(this: void, ms: number): void;
  /** Fires the timers that are pending, however distant, and leaves `nowMs` as it is. */
  fire(this: void): void;
  /** Fires one timer after another until `promise` settles, and returns its result. `nowMs` stays as it is. */
  fireUntil<T>(this: void, promise: Promise<T>): Promise<T>;
  /** Returns how many milliseconds each pending timer has left. */
  delays(this: void): number[];
}

/** clock-hook.ts sends the product's timers to `fake` while a test has stopped the clock. */
export const timeSource: { fake: Clock | null } = { fake: null };

/** How far `nowMs` is ahead of the fake timers' own time. */
let aheadMs = 0;
/** The value of `nowMs` while timers fire early. */
let heldMs: number | null = null;
/** The number of timers that `standStill` has yet to fire. The stepping clock leaves those to it. */
let overdueCount = 0;
/** The fake timers of node:test leave `scheduler.wait` broken, so it is captured before any test runs. */
const realWait = scheduler.wait.bind(scheduler);

function fake(): Clock {
  if (timeSource.fake === null) throw new Error("this test has not stopped the clock");
  return timeSource.fake;
}

function whileHeld(act: () => void): void {
  heldMs = clock.nowMs;
  try {
    act();
  } finally {
    aheadMs = heldMs - fake().now;
    heldMs = null;
  }
}

export const clock: StoppedClock = {
  get nowMs() {
    return heldMs ?? fake().now + aheadMs;
  },
  set nowMs(ms) {
    if (heldMs !== null) heldMs = ms;
    aheadMs = ms - fake().now;
  },
  pass: (ms) => void fake().tick(ms),
  standStill(ms) {
    const own = fake();
    const now = (own.now += ms);
    const overdue = [...(own.timers?.values() ?? [])]
      .filter(({ callAt = 0 }) => callAt <= now)
      .sort((a, b) => (a.callAt ?? 0) - (b.callAt ?? 0));
    for (const [at, timer] of overdue.entries()) {
      Object.assign(timer, { callAt: now, order: at - overdue.length });
      overdueCount += 1;
      void realWait(1).then(() => {
        overdueCount -= 1;
        return timeSource.fake === own && clock.delays().includes(0) && own.next();
      });
    }
    // The real timers above must be due when the event loop next looks at its timers.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3);
  },
  fire: () => whileHeld(() => fake().runToLast()),
  async fireUntil(promise) {
    const settled = Promise.allSettled([promise]).then(() => true);
    while (!(await Promise.race([settled, nextTurn().then(() => false)]))) whileHeld(() => fake().next());
    return promise;
  },
  delays: () => [...(fake().timers?.values() ?? [])].map(({ callAt = 0 }) => callAt - fake().now),
};

/** Stops the clock for the rest of the running test. A second call drops the timers that are pending. */
export function stopClock(): StoppedClock {
  aheadMs = timeSource.fake === null ? 0 : clock.nowMs;
  timeSource.fake = createClock();
  closeWithTest({ close: () => (timeSource.fake = null) });
  return clock;
}

/** Stops the clock for each test of a suite. */
export function stoppedClock(): StoppedClock {
  beforeEach(() => void stopClock());
  return clock;
}

/** A connection on loopback needs about ten turns of the event loop, so it takes a few virtual milliseconds. */
const TURNS_PER_MS = 4;

/**
 * Gives the running test a clock that counts the turns of the event loop, and is never faster than the real one. Servers
 * in the same process then always answer within the same virtual time, however busy the machine is.
 */
export function stepClock(): void {
  stopClock().nowMs = 1_000_000;
  const own = timeSource.fake;
  const step = async (): Promise<void> => {
    for (let turn = 1; timeSource.fake === own; turn += 1) {
      // A timer that throws then fails the test as an uncaught exception, and the clock goes on.
      if (turn % TURNS_PER_MS === 0)
        setImmediate(() => timeSource.fake === own && overdueCount === 0 && clock.pass(1));
      await (turn % TURNS_PER_MS === 1 ? realWait(1) : nextTurn());
    }
  };
  void step();
}
