import { performance } from "@raftkv/base/timers";
import type { Logger } from "./logger.js";

const LINE_EVERY_MS = 2_000;

/**
 * Logs progress every two seconds while a node opens a long log or a large store and cannot answer status requests.
 * `raftkv cluster start` recognizes these lines by their `opening` field, and keeps waiting for the node as long as the
 * lines show progress.
 */
export class OpeningLines {
  readonly #logger: Logger;
  readonly #now: () => number;
  #loggedAtMs: number;
  #records = 0;

  constructor(logger: Logger, now: () => number = () => performance.now()) {
    this.#logger = logger;
    this.#now = now;
    this.#loggedAtMs = now();
  }

  log(segments: number, segmentsTotal: number): void {
    this.#logProgress(
      { opening: "log", segments },
      `read ${segments} of ${segmentsTotal} segments of the log`,
    );
  }

  /** Reports that `records` more records of the store have been scanned. */
  store(records: number): void {
    this.#records += records;
    this.#logProgress(
      { opening: "store", records: this.#records },
      `went through ${this.#records} records of the store`,
    );
  }

  #logProgress(facts: Readonly<Record<string, unknown>>, line: string): void {
    const nowMs = this.#now();
    if (nowMs - this.#loggedAtMs < LINE_EVERY_MS) return;
    this.#loggedAtMs = nowMs;
    this.#logger.info(facts, line);
  }
}
