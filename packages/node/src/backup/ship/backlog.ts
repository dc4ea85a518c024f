/** A step covers this long at least, and a fiftieth of the backlog's age, so an outage of days needs few of them. */
const STEP_MS = 250;
const STEP_SHARE = 50;

/** Remembers since when this member has had changes that the backup cannot restore (B6). */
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

  /** @param changes is a count that moves with every entry that a user would miss, unlike a keep-alive or a hash check. */
  applied(index: number, changes: number, nowMs: number): void {
    if (changes === this.#changes) return;
    this.#changes = changes;
    const last = this.#steps.at(-1);
    const stepMs = Math.max(STEP_MS, (nowMs - (this.sinceMs ?? nowMs)) / STEP_SHARE);
    if (last !== undefined && nowMs - last.sinceMs < stepMs) last.index = index;
    else this.#steps.push({ index, sinceMs: nowMs });
  }

  restorable(index: number): void {
    this.#steps = this.#steps.filter((step) => step.index > index);
  }

  /** Notes that the backup has lost objects, so that the next `applied` counts even on an idle cluster. */
  setBack(): void {
    this.#changes = -1;
  }
}
