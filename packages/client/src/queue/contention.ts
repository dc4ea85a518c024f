const SPREAD = { min: 64, max: 1_024 };
const LEVEL_MAX = 6;
/** An entry that is won undoes this share of one that is lost, so about one entry in ten is lost. */
const RELIEF = 0.1;
const ROUND_MS_MAX = 50;

/** Keeps workers from all claiming the same jobs. A worker that loses no claims takes the jobs in order, at once. */
export class Contention {
  #level = 0;
  #roundMs = 0;

  /** Returns the number of leading jobs among which to choose `count`. */
  spread(count: number): number {
    if (this.#level === 0) return count;
    return Math.max(count, SPREAD.min, Math.min(SPREAD.max, Math.ceil(2 * count * 2 ** this.#level)));
  }

  /** Returns a time to wait when there are too few jobs to choose among, in which the watch reports others' claims. */
  hesitationMs(): number {
    return Math.random() * this.#level * 4 * this.#roundMs;
  }

  /** Records the outcome of one entry of a claim that listed `claimSize` entries and was sent `roundMs` ago. */
  record(isLost: boolean, claimSize: number, roundMs: number): void {
    this.#level = Math.max(0, Math.min(LEVEL_MAX, this.#level + (isLost ? 1 : -RELIEF) / claimSize));
    this.#roundMs = Math.min(roundMs, ROUND_MS_MAX);
  }
}
