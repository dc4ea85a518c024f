import type { StruckFault } from "../faults/effects.js";
import type { Load } from "../load.js";

export const LOOK_EVERY_MS = 10;
/** A light load has gaps of this length without any fault. */
const UNNOTICED_MS = 100;

/** Measures how long no write was acknowledged, and tells each fault once its cost is known. */
export class Pauses {
  /** The longest time without an acknowledged write throughout which the cluster could have committed one. */
  longestMs = 0;
  readonly #load: Pick<Load, "nowMs" | "writes">;
  readonly #tell: (fault: StruckFault, outcome: string) => void;
  #untold: { readonly fault: StruckFault; readonly struckMs: number }[] = [];
  #seen: number;
  #sinceMs: number;

  constructor(load: Pick<Load, "nowMs" | "writes">, tell: (fault: StruckFault, outcome: string) => void) {
    this.#load = load;
    this.#tell = tell;
    this.#seen = load.writes.length;
    this.#sinceMs = load.nowMs();
  }

  get haveWritesResumed(): boolean {
    return this.#untold.length === 0;
  }

  struck(fault: StruckFault): void {
    this.#untold.push({ fault, struckMs: this.#load.nowMs() });
  }

  look(canCommit: boolean): void {
    const fresh = this.#load.writes.slice(this.#seen);
    this.#seen += fresh.length;
    for (const { endMs } of fresh) {
      this.longestMs = Math.max(this.longestMs, endMs - this.#sinceMs);
      this.#sinceMs = endMs;
    }
    if (canCommit) this.longestMs = Math.max(this.longestMs, this.#load.nowMs() - this.#sinceMs);
    else this.#sinceMs = this.#load.nowMs();
    // An answer may have been on its way when the fault struck, so only a later write proves anything.
    this.#untold = this.#untold.filter(({ fault, struckMs }) => {
      if (!fresh.some(({ startMs }) => startMs > struckMs)) return true;
      const ends = this.#load.writes.flatMap(({ endMs }) => (endMs > fault.start ? [endMs] : []));
      const gapMs = ends.reduce((most, end, at) => Math.max(most, end - (ends[at - 1] ?? fault.start)), 0);
      this.#tell(
        fault,
        gapMs < UNNOTICED_MS ? "writes went on" : `writes resumed after ${Math.round(gapMs)} ms`,
      );
      return false;
    });
  }

  close(): void {
    for (const { fault } of this.#untold.splice(0)) this.#tell(fault, "no later write was acknowledged");
  }
}
