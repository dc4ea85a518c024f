import { nextTick, performance, queueMicrotask, setImmediate } from "@raftkv/base/timers";

/** The time that all scans together may use per event-loop turn. This limits how long a heartbeat is delayed (C5). */
const TURN_MS = 2;

/** The time at which scanning began in this event-loop turn, or null if it has not begun. */
let beganMs: number | null = null;
const waitingScans: (() => void)[] = [];
/** Whether a `serve` is scheduled, or its chain of `wakeNext` calls is under way. */
let isServing = false;

/** Returns true if scans may continue in this event-loop turn. All scans share one time budget. */
export function isTimeLeft(): boolean {
  if (beganMs === null) {
    startBudget();
    return true;
  }
  return performance.now() - beganMs < TURN_MS;
}

/**
 * Resolves in a later event-loop turn, when the caller may run one step of its scan. A scan with `hasPriority` goes to
 * the front of the queue. Scans for a log entry have priority, because all writes wait behind that entry.
 */
export function scanTurn(hasPriority: boolean): Promise<void> {
  return new Promise((resolve) => {
    if (hasPriority) waitingScans.unshift(resolve);
    else waitingScans.push(resolve);
    if (isServing) return;
    isServing = true;
    setImmediate(serve);
  });
}

function startBudget(): void {
  const began = performance.now();
  beganMs = began;
  setImmediate(() => {
    if (beganMs === began) beganMs = null;
  });
}

function serve(): void {
  startBudget();
  wakeNext();
}

/**
 * Wakes the waiting scans one at a time while time is left. A woken scan runs its step in microtasks, and the clock
 * must be checked after that step. The check therefore uses `nextTick`. When a microtask queues such a callback,
 * Node.js runs it only after all other microtasks have finished.
 */
function wakeNext(): void {
  const wake = waitingScans.shift();
  if (wake === undefined) {
    isServing = false;
    return;
  }
  wake();
  queueMicrotask(() => {
    nextTick(() => {
      if (isTimeLeft()) wakeNext();
      else setImmediate(serve);
    });
  });
}
