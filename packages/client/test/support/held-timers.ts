import { AsyncLocalStorage, createHook } from "node:async_hooks";
import type { AsyncHook } from "node:async_hooks";
import { closeWithTest } from "@raftkv/kit";
import { nextTurn } from "@raftkv/protocol/timers";

/** The fields of Node's timer object that hold its delay and callback. The callback is null once it is cleared. */
interface NodeTimer {
  readonly _idleTimeout: number;
  _onTimeout: (() => void) | null;
}

export interface HeldTimers {
  /** Returns the delay in milliseconds of each timer that has neither fired nor been cleared. */
  delays(): number[];
  /** Fires those timers, and waits for what follows from them. */
  fire(): Promise<void>;
}

let latestHook: AsyncHook | null = null;
/** Tells the running test's code from what earlier tests have left running. The number changes when a test ends. */
const testOfCaller = new AsyncLocalStorage<number>();
let runningTest = 0;

/** Lets everything happen that waits neither for a timer nor for a socket. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 12; turn += 1) await nextTurn();
}

/**
 * Keeps the timers that the rest of the test sets from firing by themselves, so `until` cannot be used. The
 * product's timers cannot be faked, so their callbacks are taken from Node's timer objects. A second call in
 * one test takes over the timers that are set from then on. A set-up function must call this before its first
 * `await`, or the test that awaits it is not recognised.
 */
export async function holdTimers(): Promise<HeldTimers> {
  testOfCaller.enterWith(runningTest);
  // Mocha sets its own timer for the test in this turn.
  await nextTurn();
  const held = new Map<NodeTimer, { readonly delayMs: number; readonly run: (() => void) | null }>();
  const hook = createHook({
    init(_id, type, _trigger, resource) {
      if (type !== "Timeout" || testOfCaller.getStore() !== runningTest) return;
      const timer = resource as NodeTimer;
      held.set(timer, { delayMs: timer._idleTimeout, run: timer._onTimeout });
      timer._onTimeout = () => {};
    },
  });
  latestHook?.disable();
  latestHook = hook.enable();
  const pending = () => [...held].filter(([timer]) => timer._onTimeout !== null);
  const clear = (timer: NodeTimer): void => clearTimeout(timer as never);
  closeWithTest({
    close() {
      hook.disable();
      runningTest += 1;
      for (const timer of held.keys()) clear(timer);
    },
  });
  return {
    delays: () => pending().map(([, { delayMs }]) => delayMs),
    async fire() {
      for (const [timer, { run }] of pending()) {
        // An earlier callback may have cleared this timer.
        if (timer._onTimeout === null) continue;
        clear(timer);
        run?.();
      }
      await settle();
    },
  };
}

/** Shows what has become of a promise so far: "pending", "resolved", or the code of its error. */
export function track(promise: Promise<unknown>): { readonly state: string } {
  const tracked = { state: "pending" };
  promise.then(
    () => (tracked.state = "resolved"),
    (error: Error & { code?: string }) => (tracked.state = error.code ?? String(error)),
  );
  return tracked;
}
