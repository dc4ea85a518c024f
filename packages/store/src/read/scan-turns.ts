import { nextTick, performance, queueMicrotask, setImmediate } from "../bytes/timers.js";

/** The time that all scans together may use per event-loop turn. It bounds how long they delay a heartbeat (C5). */
const TURN_MS = 2;

/** The time at which scanning began in this event-loop turn, or null if it has not begun. */
let beganMs: number | null = null;
/** The queue of scans that are waiting to run. */
const waiting: (() => void)[] = [];
let isServing = false;

/** Returns true if scans may continue in this event-loop turn. All scans share one time budget. */
export function isTimeLeft(): boolean {
  if (beganMs === null) {
    begin();
    return true;
  }
  return performance.now() - beganMs < TURN_MS;
}

/**
 * Resolves in a later event-loop turn, when the caller may run one step. `hasPriority` jumps the queue. It is for scans
 * that a log entry needs, because all writes wait behind that entry.
 */
export function scanTurn(hasPriority: boolean): Promise<void> {
  return new Promise((resolve) => {
    if (hasPriority) waiting.unshift(resolve);
    else waiting.push(resolve);
    if (isServing) return;
    isServing = true;
    setImmediate(serve);
  });
}

function begin(): void {
  const began = performance.now();
  beganMs = began;
  setImmediate(() => {
    if (beganMs === began) beganMs = null;
  });
}

function serve(): void {
  begin();
  wakeNext();
}

/** Wakes scans one at a time while time is left. A scan runs in microtasks, so `nextTick` fires after its step. */
function wakeNext(): void {
  const first = waiting.shift();
  if (first === undefined) {
    isServing = false;
    return;
  }
  first();
  queueMicrotask(() => {
    nextTick(() => {
      if (isTimeLeft()) wakeNext();
      else setImmediate(serve);
    });
  });
}
