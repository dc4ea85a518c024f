import type { Watcher } from "./watcher.js";

const PER_TICK = 500;

/**
 * Periodically sends the current revision (a progress mark) to idle watches that asked for marks. A client that
 * reconnects can then resume from the mark. Without marks it would resume from its last event, whose revision may have
 * been compacted by then (F6).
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
