import type { Watcher } from "./watcher.js";

const PER_TICK = 500;

/**
 * Sends a progress mark to each watch that requested them and had no event for an interval. The client of a quiet watch
 * can then resume from a revision that has not been compacted (F6).
 */
export class ProgressMarks {
  readonly #intervalMs: number;
  /** The time of each watcher's next check, earliest first. */
  readonly #due = new Map<Watcher, number>();

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  add(watcher: Watcher, nowMs: number): void {
    if (watcher.wantsProgress) this.#due.set(watcher, nowMs + this.#intervalMs);
  }

  remove(watcher: Watcher): void {
    this.#due.delete(watcher);
  }

  /** @param seen returns the revision up to which a watcher has received every event. */
  tick(nowMs: number, seen: (watcher: Watcher) => number): void {
    let looks = 0;
    for (const [watcher, dueMs] of this.#due) {
      if (dueMs > nowMs || looks === PER_TICK) return;
      looks += 1;
      this.#due.delete(watcher);
      this.#due.set(watcher, nowMs + this.#intervalMs);
      if (!watcher.takeHasSent()) watcher.sendProgress(seen(watcher));
    }
  }
}
