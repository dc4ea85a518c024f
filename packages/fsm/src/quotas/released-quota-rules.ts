// How log formats 10 to 12 judge an entry under a prefix's quota. Their entries must replay as they first did (F1), so
// nothing here may change. quota-rule.ts has today's rule.
import type { MutationBatch } from "@raftkv/store";
import { nameOf } from "../bytes/bytes.js";
import { LOOPS_FORMAT, SUCCESSORS_FORMAT } from "../command/log-format.js";
import { Use } from "./quota-limits.js";
import type { Figures } from "./quota-limits.js";

const QUEUE_KEY =
  /queues\/[^/]+\/v1\/(?:time\0|(?:(due|dead|result)|claim|claimed|claimer|control|cron|delay|job|payload|progress|quota|rate)\/)/;

/** The growth of a queue's own keys is judged only if the entry adds a job. */
export class LegacyEffect {
  readonly #logFormat: number;
  readonly #net = new Use();
  readonly #withoutQueueGrowth = new Use();
  readonly #outsideQueues = new Use();
  /** These count the keys under `due/`, those of them that are created, and the jobs in any state. */
  readonly #entries = new Use();
  readonly #newEntries = new Use();
  readonly #jobs = new Use();

  constructor(logFormat: number) {
    this.#logFormat = logFormat;
  }

  add(key: Uint8Array, value: Uint8Array | null, batch: MutationBatch): void {
    const before = batch.sizeOf(key);
    const after = value && key.length + value.length;
    const queueKey = QUEUE_KEY.exec(nameOf(key));
    const state = queueKey?.[1];
    this.#net.change(before, after);
    if (state !== undefined) this.#jobs.change(before, after);
    if (state === "due") this.#entries.change(before, after);
    if (state === "due" && before === null) this.#newEntries.change(null, after);
    if (queueKey === null || (after ?? 0) < (before ?? 0)) this.#withoutQueueGrowth.change(before, after);
    if (queueKey === null) this.#outsideQueues.change(before, after);
  }

  exceeds(used: Figures, limit: keyof Figures, max: number): boolean {
    const remaining = max - used[limit];
    const enqueues = this.#newEntries.keys > 0;
    const hasMoreJobs = this.#jobs.keys > 0;
    const addsJob =
      this.#entries.keys > 0 || (this.#logFormat >= SUCCESSORS_FORMAT && enqueues && hasMoreJobs);
    if ((addsJob ? this.#net : this.#withoutQueueGrowth)[limit] > Math.max(remaining, 0)) return true;
    if (this.#logFormat < LOOPS_FORMAT || !enqueues) return false;
    const furtherJobs = limit === "keys" ? this.#jobs.keys : this.#newEntries.bytes;
    return this.#outsideQueues[limit] + (hasMoreJobs ? furtherJobs : 0) > 0 && this.#net[limit] > remaining;
  }
}
