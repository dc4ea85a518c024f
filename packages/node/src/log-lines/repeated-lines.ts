import { clearTimeout, setTimeout, type Timer } from "@raftkv/base/timers";
import type { Logger } from "./logger.js";

const LINES_MAX = 10;

/** The counts for one kind of warning in the current interval. */
interface Kind {
  written: number;
  counted: number;
  readonly timer: Timer;
}

/**
 * Rate-limits warnings that unauthenticated clients can trigger at will (C7). In each interval of `everyMs`, the first
 * ten warnings of a kind are logged, followed by one line with the number of suppressed warnings.
 */
export class RepeatedLines {
  readonly #logger: Logger;
  readonly #everyMs: number;
  readonly #kinds = new Map<string, Kind>();

  constructor(logger: Logger, everyMs: number) {
    this.#logger = logger;
    this.#everyMs = everyMs;
  }

  /** @param kind must come from a small fixed set, because each kind is kept in memory for `everyMs`. */
  warn(kind: string, facts: Readonly<Record<string, unknown>>, line: string): void {
    let found = this.#kinds.get(kind);
    if (found === undefined) {
      const timer = setTimeout(() => this.#end(kind), this.#everyMs).unref();
      found = { written: 0, counted: 0, timer };
      this.#kinds.set(kind, found);
    }
    if (found.written < LINES_MAX) {
      found.written += 1;
      this.#logger.warn(facts, line);
    } else found.counted += 1;
  }

  /** Logs the counts of suppressed warnings that have not been reported yet. */
  close(): void {
    for (const kind of this.#kinds.keys()) this.#end(kind);
  }

  #end(kind: string): void {
    const found = this.#kinds.get(kind);
    if (found === undefined) return;
    clearTimeout(found.timer);
    this.#kinds.delete(kind);
    if (found.counted === 0) return;
    this.#logger.warn({ kind, count: found.counted }, `${found.counted} more of these: ${kind}`);
  }
}
