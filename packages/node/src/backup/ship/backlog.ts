/**
 * Changes are grouped by time into steps. A step spans at least `STEP_MS`, and at least a fiftieth of the backlog's
 * age, so even an outage of days needs few steps.
 */
const STEP_MS = 250;
const STEP_SHARE = 50;

/** Tracks the age of the applied changes that are not yet in the backup. The oldest gives the backup's lag (B6). */
export class Backlog {
  /** The changes up to `index` were applied at `sinceMs` or later. */
  #steps: { index: number; readonly sinceMs: number }[] = [];
  #changes = -1;

  /** The monotonic time at which the oldest such change was applied, or null if there is none. */
  get sinceMs(): number | null {
    return this.#steps[0]?.sinceMs ?? null;
  }

  get lastIndex(): number {
    return this.#steps.at(-1)?.index ?? 0;
  }

  /**
   * Records that the log is applied up to `index`.
   * @param changes is a counter of the entries that a user would miss. Keep-alives and hash checks do not advance it.
   */
  applied(index: number, changes: number, nowMs: number): void {
    if (changes === this.#changes) return;
    this.#changes = changes;
    const last = this.#steps.at(-1);
    const stepMs = Math.max(STEP_MS, (nowMs - (this.sinceMs ?? nowMs)) / STEP_SHARE);
    if (last !== undefined && nowMs - last.sinceMs < stepMs) last.index = index;
    else this.#steps.push({ index, sinceMs: nowMs });
  }

  /** Forgets the changes up to `index`, which the backup can now restore. */
  restorable(index: number): void {
    this.#steps = this.#steps.filter((step) => step.index > index);
  }

  /** Notes that the backup has lost objects, so that the next `applied` counts even on an idle cluster. */
  setBack(): void {
    this.#changes = -1;
  }
}
