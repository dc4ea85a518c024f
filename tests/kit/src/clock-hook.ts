// .mocharc.json loads this file before any test, so that `stopClock` can take over the product's timers. Those ignore
// ordinary fake timers on purpose: they keep the functions that they find in Node as they load. So they are loaded here,
// while Node offers functions that can be switched to a fake clock. All other code keeps Node's own.
import timers from "node:timers";
import { scheduler } from "node:timers/promises";
import type { Clock, TimerId } from "@sinonjs/fake-timers";
import { clock, timeSource } from "./stopped-clock.js";

type Wait = (ms: number, options?: { signal?: AbortSignal }) => Promise<void>;

const schedulers: { wait: Wait } = Object.getPrototypeOf(scheduler);
const real = { ...timers };
const realWait = schedulers.wait;
const fakeTimers = new WeakMap<object, () => void>();

function remember(fake: Clock, timer: TimerId): TimerId {
  if (typeof timer === "object") fakeTimers.set(timer, () => fake.clearTimeout(timer));
  return timer;
}

const switched = {
  setTimeout(run: () => void, ms: number) {
    const { fake } = timeSource;
    return fake === null ? real.setTimeout(run, ms) : remember(fake, fake.setTimeout(run, ms));
  },
  setInterval(run: () => void, ms: number) {
    const { fake } = timeSource;
    return fake === null ? real.setInterval(run, ms) : remember(fake, fake.setInterval(run, ms));
  },
  clearTimeout(timer: NodeJS.Timeout | undefined) {
    const clear = timer && fakeTimers.get(timer);
    if (clear === undefined) real.clearTimeout(timer);
    else clear();
  },
};

const wait: Wait = (ms, options = {}) => {
  const { fake } = timeSource;
  const { signal } = options;
  if (fake === null || signal?.aborted) return realWait.call(scheduler, ms, options);
  return new Promise((resolve) => {
    // Node's own wait rejects with the right error once the signal has aborted.
    const abort = (): void => {
      fake.clearTimeout(timer);
      resolve(realWait.call(scheduler, ms, options));
    };
    const timer = fake.setTimeout(() => {
      signal?.removeEventListener("abort", abort);
      resolve();
    }, ms);
    signal?.addEventListener("abort", abort, { once: true });
  });
};

Object.assign(timers, switched);
schedulers.wait = wait;
const { performance } = await import("@raftkv/base/timers");
const { setTimeout, setInterval, clearTimeout } = real;
Object.assign(timers, { setTimeout, setInterval, clearTimeout });
schedulers.wait = realWait;

const realNow = performance.now.bind(performance);
performance.now = () => (timeSource.fake === null ? realNow() : clock.nowMs);
