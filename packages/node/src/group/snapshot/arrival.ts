import { formatSize } from "@raftkv/base";
import { timeLeftText } from "../../base/lag.js";
import type { Logger } from "../../log-lines/logger.js";

const REPORT_EVERY_MS = 10_000;
/** No progress is shown before this time. Reads can wait for so short a transfer, and its rate predicts little. */
const FIRST_REPORT_MS = 1_000;

/** The progress of a snapshot that this member receives. */
export class Arrival {
  /** This is 0 until the sender's estimate arrives. */
  estimatedBytes = 0;
  readonly #logger: Logger;
  readonly #beganMs: number;
  #reportedMs: number;
  #bytes = 0;
  #verifiedRecords = 0;

  constructor(logger: Logger, nowMs: number) {
    this.#logger = logger;
    this.#beganMs = this.#reportedMs = nowMs;
  }

  add(bytes: number, nowMs: number): void {
    this.#bytes += bytes;
    if (nowMs - this.#reportedMs < REPORT_EVERY_MS) return;
    this.#reportedMs = nowMs;
    this.#logger.info({ bytes: this.#bytes }, `this node is ${this.textAt(nowMs)}`);
  }

  verified(records: number, nowMs: number): void {
    this.#verifiedRecords += records;
    this.add(0, nowMs);
  }

  /** Returns a phrase such as "receiving a snapshot: 40% of 330 MiB, about 9s left", or null for the first second. */
  textAt(nowMs: number): string | null {
    const bytes = this.#bytes;
    const total = this.estimatedBytes;
    const tookMs = nowMs - this.#beganMs;
    if (tookMs < FIRST_REPORT_MS) return null;
    if (this.#verifiedRecords > 0)
      return `receiving a snapshot: it has arrived, and ${this.#verifiedRecords} of its records are verified`;
    // Without a usable estimate or rate, only the amount received can be reported.
    if (bytes === 0 || bytes >= total) return `receiving a snapshot: ${formatSize(bytes)} so far`;
    const left = timeLeftText((tookMs * (total - bytes)) / bytes / 1_000);
    return `receiving a snapshot: ${Math.floor((100 * bytes) / total)}% of ${formatSize(total)}, ${left}`;
  }
}
