import { nextTick, performance, queueMicrotask, setImmediate } from "../bytes/timers.js";

/** What all scans together take of one turn of the event loop, but for the last step: a heartbeat that comes meanwhile waits as long (C5). */
const TURN_MS = 2;

/** When the first scan of this turn went on; null: none did. */
let beganMs: number | null = null;
/** Scans that go on when it is their turn, in that order. */
const waiting: (() => void)[] = [];
let isServing = false;

/** Whether a scan may go on in this turn. Eight that did a millisecond each, without knowing of each other, would make it a long one. */
export function isTimeLeft(): boolean {
  if (beganMs === null) {
    begin();
    return true;
  }
  return performance.now() - beganMs < TURN_MS;
}

/**
 * Resolves in a later turn, when there is time in it. One step may be done then without asking. Who `isFirst` waits for no other: everything
 * that is written waits for an entry that reads a range, and must not do so for readers as well.
 */
export function scanTurn(isFirst: boolean): Promise<void> {
  return new Promise((resolve) => {
    if (isFirst) waiting.unshift(resolve);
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

/** One after the other, as long as there is time: what a scan does when it is woken it does in microtasks, and ticks come behind those. */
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
