// The rule (F19): a job's step is admitted if it only replaces its job with one successor, does not grow the prefix, or
// leaves it within twice its quota. Any other write that grows the prefix must leave it within the quota itself.
//
// - Queue metadata is not counted for a step: adding it never blocks a retry, and deleting it frees no quota. It consists
//   of claims, ids, delays, and the errors of jobs that will run again.
// - Once successors have taken a prefix beyond twice its quota, its jobs' data is an "overdraft", which is not counted
//   either, because it would block their next steps. What the successors have added is "owed": freeing it makes no room,
//   or a loop could turn one large successor after another into keys.
// - A write that enqueues nothing cannot loop, so what it adds to a queue's own keys is no growth, and all that it frees
//   counts. A worker can thus always claim a job, keep its result or bury it.
//
// For example, a prefix may hold 100 keys, and holds 100. A put of a new key is refused. A step that ends its job and
// enqueues one successor is admitted. So is a step that also writes 50 new keys, which leaves 150. A further step that
// writes 60 is refused, because 210 is more than twice the quota.
//
// The rule is frozen: it decides what a replica stores, so any change would need a new log format (F1).
import type { MutationBatch } from "@raftkv/store";
import { nameOf } from "../bytes/bytes.js";
import { OVERDRAFT_FORMAT } from "../command/log-format.js";
import { Use } from "./quota-limits.js";
import type { Figures } from "./quota-limits.js";

/** These are the keys of a queue's stored format. A job's record is under `due/` until the job is done or dead. */
const QUEUE_KEY =
  /queues\/[^/]+\/v1\/(?:(due|payload|dead|result)\/|time\0|(?:claim|claimed|claimer|control|cron|delay|job|progress|quota|rate)\/)/;
const SLASH = 0x2f;

export interface PrefixUse extends Figures {
  /** The part of the figures that is queue metadata. */
  readonly queueMetadata: Figures;
  /** The part of the bytes that a successor can change: a job's data, and the path of its queue and priority. */
  jobBytes: number;
  /** The part of `jobBytes` that is not counted for a step. */
  overdraftBytes: number;
  /** The part of `overdraftBytes` that successors have added. It counts as freed last. */
  owedBytes: number;
}

/** Adds up what one entry does to one prefix, and applies the rule. */
export class Effect {
  readonly net = new Use();
  readonly #withoutMetadata = new Use();
  readonly #withoutQueueGrowth = new Use();
  readonly #outsideQueues = new Use();
  /** This is what the entry would leave in an empty prefix, without metadata. */
  readonly #written = new Use();
  #jobBytes = 0;
  #dueJobs = 0;
  #endedJobs = 0;
  /** A step ends an attempt, so it deletes or rewrites a record under `due/`. */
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
      // A record's own name is never in the overdraft, so a loop that multiplies its jobs stops.
      const nameBytes = key.length - key.lastIndexOf(SLASH);
      this.#changeData(jobBefore, jobAfter);
      this.#jobBytes += (jobAfter ?? nameBytes) - (jobBefore ?? nameBytes);
      this.#dueJobs += addedKeys;
      this.#isStep ||= before !== null;
      this.#enqueues ||= addedKeys > 0;
    } else if (part === "payload") {
      // Only the value counts, because a job that fails may have to move its data here.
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

  /** The figure may lack metadata of older log formats (see `beginMetadata`), so deleting that could take it below 0. */
  metadataAfter({ queueMetadata }: PrefixUse, limit: keyof Figures): number {
    return Math.max(0, queueMetadata[limit] + this.net[limit] - this.#withoutMetadata[limit]);
  }

  exceeds(use: PrefixUse, limit: keyof Figures, max: number, logFormat: number): boolean {
    const net = this.net[limit];
    const metadata = this.metadataAfter(use, limit);
    const dataGrowth = net - (metadata - use.queueMetadata[limit]);
    const growth = this.#enqueues ? dataGrowth : this.#withoutQueueGrowth[limit];
    if (!this.#isStep) return growth > 0 && use[limit] + net > max;
    if (logFormat >= OVERDRAFT_FORMAT) {
      if (this.#onlyReplaces(limit)) return false;
      // A last step's result is never the reason for refusing writes that fit the quota.
      if (!this.#enqueues && use[limit] + growth <= max) return false;
    }
    const overdraftBefore = limit === "bytes" ? use.overdraftBytes : 0;
    const overdraft = Math.min(overdraftBefore, this.#jobBytesAfter(use));
    const repaid = this.#enqueues && limit === "bytes" ? Math.max(0, use.owedBytes - overdraft) : 0;
    return growth + repaid > 0 && use[limit] + net - metadata - overdraft > 2 * max;
  }

  /** Returns whether a refused entry would not even fit an empty prefix, so that waiting for room is in vain. */
  neverFits(limit: keyof Figures, max: number): boolean {
    if (!this.#isStep) return this.#written[limit] > max;
    return this.#written[limit] > 2 * max && (this.#enqueues || this.#withoutQueueGrowth[limit] > max);
  }

  /** The other figures of `use` must include the entry already. An overdraft ends once the prefix is within its quota. */
  settleOverdraft(use: PrefixUse, bytesMax: number): void {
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

  /** Whether this step adds no job, and nothing outside the queue. It counts jobs, because one entry may hold several steps. */
  #onlyReplaces(limit: keyof Figures): boolean {
    const addsJob = this.#dueJobs > 0 || this.#dueJobs + this.#endedJobs > 0;
    return this.#isStep && !addsJob && this.#outsideQueues[limit] <= 0;
  }

  /** The figure lacks the jobs of older log formats, so deleting those could take it below 0. */
  #jobBytesAfter({ jobBytes }: PrefixUse): number {
    return Math.max(0, jobBytes + this.#jobBytes);
  }

  #changeData(before: number | null, after: number | null): void {
    this.#withoutMetadata.change(before, after);
    this.#written.change(null, after);
  }
}

/** A record has a line of metadata, and then the job's data. */
function jobSize(key: Uint8Array, record: Uint8Array | null | undefined): number | null {
  return record ? key.length + record.length - (record.indexOf(0x0a) + 1) : null;
}
