import type { StruckFault } from "../faults/effects.js";
import type { Load } from "../load.js";

export const LOOK_EVERY_MS = 10;
/** A write may take this long without any fault. */
const UNNOTICED_MS = 100;

function longest(gaps: readonly { sinceMs: number; endMs: number }[], fromMs: number): number {
  return gaps.reduce((most, { endMs, sinceMs }) => Math.max(most, endMs - Math.max(sinceMs, fromMs)), 0);
}

/** Measures how long writes were tried and none was acknowledged, and tells each fault once its cost is known. */
export class Pauses {
  /** The longest time without an acknowledged write throughout which the cluster could have committed one. */
  longestMs = 0;
  readonly #load: Load;
  readonly #tell: (fault: StruckFault, outcome: string) => void;
  #untold: { readonly fault: StruckFault; readonly actedMs: () => number | null }[] = [];
  #seen: number;
  #ableSinceMs: number;

  constructor(load: Load, tell: (fault: StruckFault, outcome: string) => void) {
    this.#load = load;
    this.#tell = tell;
    this.#seen = load.writes.length;
    this.#ableSinceMs = load.nowMs();
  }

  get haveWritesResumed(): boolean {
    return this.#untold.length === 0;
  }

  struck(fault: StruckFault, isGradual: boolean): void {
    const nowMs = this.#load.nowMs();
    this.#untold.push({ fault, actedMs: () => (isGradual ? fault.end : nowMs) });
  }

  look(canCommit: boolean): void {
    const fresh = this.#load.writes.slice(this.#seen);
    this.#seen += fresh.length;
    const open = { sinceMs: this.#load.waitingSinceMs, endMs: this.#load.nowMs() };
    this.longestMs = Math.max(
      this.longestMs,
      longest(canCommit ? [...fresh, open] : fresh, this.#ableSinceMs),
    );
    if (!canCommit) this.#ableSinceMs = open.endMs;
    // An answer may have been on its way when the fault struck, so only a later write proves anything.
    this.#untold = this.#untold.filter(({ actedMs, fault }) => {
      if (!fresh.some(({ startMs }) => startMs > (actedMs() ?? Infinity))) return true;
      const gapMs = longest(this.#load.writes, fault.start);
      this.#tell(
        fault,
        gapMs < UNNOTICED_MS ? "writes went on" : `writes resumed after ${Math.round(gapMs)} ms`,
      );
      return false;
    });
  }

  close(): void {
    for (const { actedMs, fault } of this.#untold.splice(0))
      this.#tell(fault, actedMs() === null ? "the run ended first" : "no later write was acknowledged");
  }
}
