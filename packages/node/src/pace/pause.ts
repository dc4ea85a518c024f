import { performance, setTimeout } from "@raftkv/protocol/timers";

/** The shortest pause. */
const PAUSE_MS = 1;
/** However long a turn took, the next one begins after this. */
const PAUSE_MAX_MS = 250;
/** A turn of unknown length gets a third of the time, which lets some 170 MB/s through at most. */
const UNKNOWN_FACTOR = 2;
const UNKNOWN_MAX_MS = 50;

/** Pauses after a turn of heavy work that is not urgent, so that everything else gets its part of the time (C5). */
export function pauseFor(ms: number, onOver: () => void): void {
  setTimeout(onOver, Math.min(Math.max(ms, PAUSE_MS), PAUSE_MAX_MS));
}

/** Pauses after the turn that has just begun, for twice as long as that turn takes with everything else in it. */
export function pauseAfterTurn(onOver: () => void): void {
  const beganMs = performance.now();
  setTimeout(() => {
    const ms = UNKNOWN_FACTOR * (performance.now() - beganMs);
    pauseFor(Math.min(ms, UNKNOWN_MAX_MS), onOver);
  }, PAUSE_MS);
}
