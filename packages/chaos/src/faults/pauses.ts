import type { StruckFault } from "./nemesis.js";

/** A load reports its writes through this interface, so that their pauses can be measured. */
export interface Load {
  /** The acknowledged writes, in the order of their answers. Each ended a gap that began at `sinceMs`. */
  readonly writes: { readonly startMs: number; readonly sinceMs: number; readonly endMs: number }[];
  /** The time since which writes have been tried in vain. */
  readonly waitingSinceMs: number;
  nowMs(): number;
}

/** Gets a fault with what it cost, and the time at which writes resumed, or null if they never did. */
type Tell = (fault: StruckFault, outcome: string, resumedMs: number | null) => void;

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
  readonly #tell: Tell;
  #untold: { readonly fault: StruckFault; readonly actedMs: () => number | null }[] = [];
  #seen: number;
  #ableSinceMs: number;

  constructor(load: Load, tell: Tell) {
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
      const proof = fresh.find(({ startMs }) => startMs > (actedMs() ?? Infinity));
      if (proof === undefined) return true;
      const gapMs = longest(this.#load.writes, fault.start);
      this.#tell(
        fault,
        gapMs < UNNOTICED_MS ? "writes went on" : `writes resumed after ${Math.round(gapMs)} ms`,
        proof.endMs,
      );
      return false;
    });
  }

  /** Drops the writes that have been looked at, so that a long run does not grow. No fault may be untold. */
  forget(): void {
    this.#load.writes.splice(0, this.#seen);
    this.#seen = 0;
  }

  close(): void {
    for (const { actedMs, fault } of this.#untold.splice(0))
      this.#tell(fault, actedMs() === null ? "the run ended first" : "no later write was acknowledged", null);
  }
}

/** Formats the time at the start of a line that tells what happened. */
export function at(ms: number): string {
  return `${(ms / 1000).toFixed(1).padStart(6)} s`;
}
