import { performance, setTimeout } from "@raftkv/protocol/timers";

const PAUSE_MS = 1;
const PAUSE_MAX_MS = 250;
/** `pauseAfterTurn` pauses for this multiple of the turn's duration, which limits the work to about 170 MB/s. */
const AFTER_TURN_FACTOR = 2;
const AFTER_TURN_MAX_MS = 50;

/** Pauses heavy background work between event-loop turns, so that other work gets its share of the time (C5). */
export function pauseFor(ms: number, onOver: () => void): void {
  setTimeout(onOver, Math.min(Math.max(ms, PAUSE_MS), PAUSE_MAX_MS));
}

/** Measures the current event-loop turn, and then pauses for twice as long as it took. */
export function pauseAfterTurn(onOver: () => void): void {
  const beganMs = performance.now();
  setTimeout(() => {
    const ms = AFTER_TURN_FACTOR * (performance.now() - beganMs);
    pauseFor(Math.min(ms, AFTER_TURN_MAX_MS), onOver);
  }, PAUSE_MS);
}
