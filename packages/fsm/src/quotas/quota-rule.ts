// Decides whether a log entry fits the quota of a prefix (F19). An ordinary write is refused if it grows the prefix
// beyond its quota. Work queues get more leeway, because a full prefix empties only if its jobs can finish.
//
// A *step* is the transaction that ends an attempt at a job, and a *successor* is a job that it enqueues. A step is
// admitted if it just swaps its job for one successor, does not grow the prefix, or keeps it within twice the quota.
//
// For example, a prefix may hold 100 keys, and holds 100. A put of a new key is refused. A step that ends its job and
// enqueues one successor is admitted. So is a step that also writes 50 new keys, which leaves 150. A further step that
// writes 60 is refused, because 210 is more than twice the quota.
//
// - A step is measured without *queue metadata*: claims, ids, delays, and the errors of jobs to be retried. Adding
//   metadata thus never blocks a retry, and deleting it frees no quota.
// - A step is also measured without the *overdraft*. That is the jobs' data once ever larger successors have taken the
//   prefix beyond twice its quota, and it would block their next steps. The part that the successors have added is
//   *owed*. Deleting it frees no quota, or a loop could turn one large successor after another into keys.
// - A write that enqueues nothing may always grow a queue's own keys, because it cannot loop, and all that it frees
//   counts. A worker can thus always claim a job, keep its result or mark it as dead.
//
// The rule is frozen: it decides what a replica stores, so any change would need a new log format (F1).
import type { QuotaFigures } from "@raftkv/protocol/quotas";
import type { MutationBatch } from "@raftkv/store";
import { nameOf } from "../bytes/bytes.js";
import { OVERDRAFT_FORMAT } from "../command/log-format.js";
import { Use } from "./quota-limits.js";
import type { Figures } from "./quota-limits.js";

/** Matches a queue's keys, and captures the kinds that hold a job's data. A job is under `due/` until done or dead. */
const QUEUE_KEY =
  /queues\/[^/]+\/v1\/(?:(due|payload|dead|result)\/|time\0|(?:claim|claimed|claimer|control|cron|delay|job|progress|quota|rate)\/)/;
const SLASH = 0x2f;

/** A prefix's limits, and the `keys` and `bytes` that it holds. */
export interface PrefixQuota extends Figures {
  readonly name: string;
  limits: QuotaFigures;
  /** The first key that a new quota has not counted yet, or null once it has counted all. */
  uncounted: Uint8Array | null;
  /** The part of the figures that is queue metadata. */
  readonly queueMetadata: Figures;
  /** The part of the bytes that a successor can change: a job's data, and the path of its queue and priority. */
  jobBytes: number;
  /** The part of `jobBytes` that is not counted for a step. */
  overdraftBytes: number;
  /** The part of `overdraftBytes` that successors have added. It counts as freed last. */
  owedBytes: number;
}

export function emptyQuota(name: string): PrefixQuota {
  const queues = { queueMetadata: new Use(), jobBytes: 0, overdraftBytes: 0, owedBytes: 0 };
  return { name, limits: {}, uncounted: null, keys: 0, bytes: 0, ...queues };
}

/** Adds up what one entry does to one prefix, and applies the rule. */
export class Effect {
  readonly net = new Use();
  readonly #withoutMetadata = new Use();
  /** The changes outside queues, and those that shrink a queue's key. */
  readonly #withoutQueueGrowth = new Use();
  readonly #outsideQueues = new Use();
  /** What the entry would leave in an empty prefix, without metadata. */
  readonly #written = new Use();
  /** The net changes of `PrefixQuota.jobBytes`, of the jobs under `due/`, and of the dead or done jobs. */
  #jobBytes = 0;
  #dueJobs = 0;
  #endedJobs = 0;
  /** Whether the entry deletes or rewrites a record under `due/`, as the end of every attempt does. */
  #isStep = false;
  #enqueues = false;

  add(key: Uint8Array, value: Uint8Array | null, batch: MutationBatch | null): void {
    const before = batch?.sizeOf(key) ?? null;
    const after = value && key.length + value.length;
    const addedKeys = Number(after !== null) - Number(before !== null);
    const queueKey = QUEUE_KEY.exec(nameOf(key));
    const part = queueKey?.[1];
    this.net.change(before, after);
    if (queueKey === null || (after ?? 0) < (before ?? 0)) this.#withoutQueueGrowth.change(before, after);
    if (part === "due") {
      const jobBefore = jobSize(key, batch?.get(key)?.value);
      const jobAfter = jobSize(key, value);
      // The record's name stays out of `jobBytes` and the overdraft, so that a loop that multiplies its jobs stops.
      const nameBytes = key.length - key.lastIndexOf(SLASH);
      this.#changeData(jobBefore, jobAfter);
      this.#jobBytes += (jobAfter ?? nameBytes) - (jobBefore ?? nameBytes);
      this.#dueJobs += addedKeys;
      this.#isStep ||= before !== null;
      this.#enqueues ||= addedKeys > 0;
    } else if (part === "payload") {
      // A payload counts without its key, because a job that fails may have to move its data here.
      const growth = (after ?? key.length) - (before ?? key.length);
      this.#withoutMetadata.bytes += growth;
      this.#jobBytes += growth;
      this.#written.bytes += value?.length ?? 0;
    } else if (part !== undefined) {
      this.#changeData(before, after);
      this.#endedJobs += addedKeys;
    } else if (queueKey === null) {
      this.#changeData(before, after);
      this.#outsideQueues.change(before, after);
    }
  }

  /** Returns the metadata after the entry. It stops at 0, because metadata of older log formats was only estimated. */
  metadataAfter({ queueMetadata }: PrefixQuota, limit: keyof Figures): number {
    return Math.max(0, queueMetadata[limit] + this.net[limit] - this.#withoutMetadata[limit]);
  }

  /** Returns whether the entry must be refused at the limit `max`. `use` does not include the entry yet. */
  exceeds(use: PrefixQuota, limit: keyof Figures, max: number, logFormat: number): boolean {
    const net = this.net[limit];
    const metadata = this.metadataAfter(use, limit);
    const dataGrowth = net - (metadata - use.queueMetadata[limit]);
    const growth = this.#enqueues ? dataGrowth : this.#withoutQueueGrowth[limit];
    if (!this.#isStep) return growth > 0 && use[limit] + net > max;
    if (logFormat >= OVERDRAFT_FORMAT) {
      if (this.#onlyReplaces(limit)) return false;
      // A step without a successor is admitted if its other writes fit the quota, however large its job's result is.
      if (!this.#enqueues && use[limit] + growth <= max) return false;
    }
    const overdraftBefore = limit === "bytes" ? use.overdraftBytes : 0;
    const overdraft = Math.min(overdraftBefore, this.#jobBytesAfter(use));
    // The owed bytes that the step deletes are added back, so that they cannot offset its growth.
    const repaid = this.#enqueues && limit === "bytes" ? Math.max(0, use.owedBytes - overdraft) : 0;
    return growth + repaid > 0 && use[limit] + net - metadata - overdraft > 2 * max;
  }

  /** Returns whether a refused entry would not even fit an empty prefix, so that its job would wait in vain. */
  neverFits(limit: keyof Figures, max: number): boolean {
    if (!this.#isStep) return this.#written[limit] > max;
    return this.#written[limit] > 2 * max && (this.#enqueues || this.#withoutQueueGrowth[limit] > max);
  }

  /** Updates the overdraft, which ends once the prefix is within its quota. `use` must include the entry already. */
  settleOverdraft(use: PrefixQuota, bytesMax: number): void {
    if (this.#jobBytes === 0) return;
    const dataBytes = use.bytes - use.queueMetadata.bytes;
    use.jobBytes = this.#jobBytesAfter(use);
    if (this.#jobBytes > 0 && this.#withoutMetadata.bytes > 0 && this.#onlyReplaces("bytes")) {
      if (use.overdraftBytes > 0) use.overdraftBytes += this.#jobBytes;
      else if (dataBytes > 2 * bytesMax) use.overdraftBytes = use.jobBytes;
      if (use.overdraftBytes > 0) use.owedBytes += this.#jobBytes;
    }
    const overdraft = dataBytes <= bytesMax ? 0 : Math.min(use.overdraftBytes, use.jobBytes);
    use.owedBytes = Math.min(use.owedBytes, overdraft);
    use.overdraftBytes = overdraft;
  }

  /**
   * Whether this is a step that adds no job in total, and nothing outside the queue. An entry may hold several steps.
   */
  #onlyReplaces(limit: keyof Figures): boolean {
    const addsJob = this.#dueJobs > 0 || this.#dueJobs + this.#endedJobs > 0;
    return this.#isStep && !addsJob && this.#outsideQueues[limit] <= 0;
  }

  /** Returns `jobBytes` after the entry. It stops at 0, because jobs of older log formats were never added to it. */
  #jobBytesAfter({ jobBytes }: PrefixQuota): number {
    return Math.max(0, jobBytes + this.#jobBytes);
  }

  #changeData(before: number | null, after: number | null): void {
    this.#withoutMetadata.change(before, after);
    this.#written.change(null, after);
  }
}

/** Returns the bytes of a job's key and data. It leaves out the record's first line, which is metadata. */
function jobSize(key: Uint8Array, record: Uint8Array | null | undefined): number | null {
  return record ? key.length + record.length - (record.indexOf(0x0a) + 1) : null;
}
