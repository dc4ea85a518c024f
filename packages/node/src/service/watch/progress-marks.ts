import type { Watcher } from "./watcher.js";

const PER_TICK = 500;

/**
 * Periodically sends the current revision (a progress mark) to each watch that asked for marks and has had no event for
 * an interval. After a reconnect, the client can resume from that revision, rather than from its last event, which may
 * have been compacted (F6).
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
