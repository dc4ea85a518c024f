import { performance } from "@raftkv/protocol/timers";
import type { Logger } from "./logger.js";

const LINE_EVERY_MS = 2_000;

/**
 * How far a node is that opens a long log or a large store: until the log is read nobody can ask it. It says so every two
 * seconds, and nothing when it is through by then. `raftkv cluster start` knows these lines by their field `opening`: while their
 * text changes it waits.
 */
export class OpeningLines {
  readonly #logger: Logger;
  readonly #now: () => number;
  #toldMs: number;
  #records = 0;

  constructor(logger: Logger, now: () => number = () => performance.now()) {
    this.#logger = logger;
    this.#now = now;
    this.#toldMs = now();
  }

  log(segments: number, segmentsTotal: number): void {
    this.#tell({ opening: "log", segments }, `read ${segments} of ${segmentsTotal} segments of the log`);
  }

  /** Of the store, so many more. */
  store(records: number): void {
    this.#records += records;
    this.#tell(
      { opening: "store", records: this.#records },
      `went through ${this.#records} records of the store`,
    );
  }

  #tell(facts: Readonly<Record<string, unknown>>, line: string): void {
    const nowMs = this.#now();
    if (nowMs - this.#toldMs < LINE_EVERY_MS) return;
    this.#toldMs = nowMs;
    this.#logger.info(facts, line);
  }
}
