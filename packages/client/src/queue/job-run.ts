import { RaftKvError } from "@raftkv/protocol";
import type { Compare } from "@raftkv/protocol";
import type { Renewals } from "../base/renewals.js";
import { compare, del, get, put } from "../model/operations.js";
import type { Operation } from "../model/operations.js";
import { pause } from "../recipes/waiting-line.js";
import type { Attempt } from "../recipes/stm-attempt.js";
import { transact } from "../recipes/stm.js";
import { toOperation, txn } from "../model/txn.js";
import { decodeJson } from "../model/schema.js";
import type { Schema } from "../model/schema.js";
import { isOutage } from "./batcher.js";
import type { Batcher } from "./batcher.js";
import { found } from "./context.js";
import type { QueueContext } from "./context.js";
import { NO_DATA, damagedJob, decodeJob, encodeJob, errorText } from "./layout.js";
import type { Entry, StoredJob } from "./layout.js";
import type { Job, JobHandler, WorkerErrorListener } from "./queue-options.js";

const BACKOFF_MS_MAX = 3_600_000;
/** A handler whose reads conflict is run again within the same attempt, for this long after the first conflict. */
const CONFLICTS_MS = 60_000;

export interface WorkerConfig {
  readonly context: QueueContext;
  readonly schema: Schema<unknown, unknown> | null;
  readonly handler: JobHandler;
  readonly concurrency: number;
  readonly report: WorkerErrorListener;
}

/** The things that the runs of one shift share. */
export interface RunContext extends WorkerConfig {
  readonly batcher: Batcher;
  readonly renewals: Renewals;
  /** Aborts when the shift ends. */
  readonly signal: AbortSignal;
  readonly onEnding: () => void;
}

/** One attempt at a job, from its claim until the job is done, dead or put back. */
export class JobRun {
  /** Whether the handler has returned and will not run again. */
  isEnding = false;
  readonly #shift: RunContext;
  readonly #entry: Entry;
  readonly #key: string;
  readonly #job: StoredJob;
  readonly #id: string;
  readonly #attempt: number;
  /** The job's data, or the reason why it is not at hand. */
  #data: Uint8Array | { readonly error: unknown };
  /** A controller is costly, so it is made only when the handler asks for its signal or the run is aborted. */
  #stop: AbortController | null = null;
  /** Whether the end of the job is on its way, or has been committed. */
  #isCommitting = false;
  #isGone = false;

  constructor(shift: RunContext, entry: Entry) {
    this.#shift = shift;
    this.#entry = entry;
    this.#key = shift.context.layout.due + entry.name;
    this.#job = decodeJob(entry.value);
    this.#id = this.#job.id ?? entry.name;
    this.#attempt = this.#job.failed + 1;
    this.#data = this.#job.isDamaged === true ? { error: damagedJob(this.#id) } : this.#job.data;
  }

  /** Whether the data is stored apart from the entry, so that `loadPayload` must come before `run`. */
  get hasPayload(): boolean {
    return this.#job.data.length === 0 && this.#job.isDamaged !== true;
  }

  get isAborted(): boolean {
    return this.#stop?.signal.aborted === true;
  }

  abort(reason: unknown): void {
    (this.#stop ??= new AbortController()).abort(reason);
  }

  /** Reacts to the end of the entry, which during a commit is probably this run's own doing. */
  entryGone(): void {
    this.#isGone = true;
    if (!this.#isCommitting) this.abort(new RaftKvError("KEY_NOT_FOUND", "the job was removed"));
  }

  /** Never rejects. A failure counts as the attempt's error. */
  async loadPayload(): Promise<void> {
    this.#data = await this.#readPayload().catch((error: unknown) => ({ error }));
  }

  /** Rejects only if the result cannot be stored, in which case the entry may still exist. */
  async run(): Promise<void> {
    try {
      if ("error" in this.#data) throw this.#data.error;
      await this.#handle(this.#data);
    } catch (error) {
      this.#shift.renewals.keepUp();
      if (this.isAborted) return;
      const isDead = this.#attempt >= this.#job.attempts;
      this.#shift.report(error, { id: this.#id, attempt: this.#attempt, isDead });
      await (isDead ? this.#bury(error) : this.#postpone({ error: errorText(error), crashes: 0 }, 1));
    }
  }

  /** Counts the attempt of a worker that has died. Several workers may try this at once, and one of them succeeds. */
  async recover(): Promise<void> {
    const { attempts, crashes = 0, error: earlier } = this.#job;
    // Random pauses part the jobs of one batch, also for the workers of 0.3.0, which do not keep suspects apart.
    if (this.#attempt < attempts && this.#attempt > 1)
      return this.#postpone({ error: earlier, crashes: crashes + 1 }, Math.random());
    if (this.#attempt < attempts) {
      // The entry keeps its name, and with it the job's position in the queue.
      await this.#end([put(this.#key, encodeJob({ ...this.#job, failed: this.#attempt }))]);
      return;
    }
    const before = earlier === null ? "" : `; an earlier attempt failed with: ${earlier}`;
    const error = new Error(`the worker died or lost its lease during the last attempt${before}`);
    if (await this.#bury(error))
      this.#shift.report(error, { id: this.#id, attempt: this.#attempt, isDead: true });
  }

  async #readPayload(): Promise<Uint8Array> {
    const { batcher, context, signal } = this.#shift;
    const key = context.layout.payload + this.#id;
    const ifUnchanged = async (...reads: Operation[]) => {
      const read = txn()
        .if(this.#isUnchanged())
        .then(...reads);
      const result = await batcher.commit({ operation: toOperation(read) });
      if (result.kind === "txn" && !result.succeeded) this.entryGone();
      return result.kind === "txn" ? found(result.results[0]) : null;
    };
    // A value may be larger than a transaction's answer. It belongs to this job if the entry has outlasted the read.
    const readAlone = async () => {
      const alone = await this.#outlastOutage(() => context.client.get(key, { signal }));
      await ifUnchanged();
      return alone;
    };
    const kv = await ifUnchanged(get(key)).catch(ifTooLarge(readAlone));
    if (kv === null) throw damagedJob(this.#id);
    return kv.value;
  }

  #handle(data: Uint8Array): Promise<unknown> {
    const { context, handler, renewals, schema, signal } = this.#shift;
    const signalOf = (): AbortSignal => (this.#stop ??= new AbortController()).signal;
    const body = (tx: Attempt): unknown => {
      this.#stop?.signal.throwIfAborted();
      const job: Job = {
        id: this.#id,
        // The data is parsed for each run, because a handler may change it.
        data: decodeJson(data, schema, "the job's data"),
        attempt: this.#attempt,
        attempts: this.#job.attempts,
        get signal() {
          return signalOf();
        },
      };
      renewals.keepUp();
      return handler(job, tx);
    };
    return transact(context.stm, body, {
      timeoutMs: CONFLICTS_MS,
      requestMsMin: CONFLICTS_MS,
      isTimedFromConflict: true,
      signal,
      commit: (tx) => this.#finish(tx),
    });
  }

  /** Commits the handler's writes with the end of the job. Resolves with false if the handler must run again. */
  async #finish(tx: Attempt): Promise<boolean> {
    this.#shift.renewals.keepUp();
    // A handler that returns after the abort may have left its work undone.
    this.#stop?.signal.throwIfAborted();
    const { layout } = this.#shift.context;
    const { compares, operations } = tx.changes();
    const hasWrites = operations.length > 0;
    const writes = [del(this.#key), ...operations];
    // If the handler enqueues the id of its own job, this deletion makes the cluster refuse the writes.
    if (this.#job.id !== null || hasWrites) writes.push(del(layout.job + this.#id));
    if (this.#job.data.length === 0) writes.push(del(layout.payload + this.#id));
    return (await this.#end(writes, compares, hasWrites ? tx.keys("") : undefined)) !== "conflict";
  }

  /** Moves the job to a later entry. `share` is the part of the backoff that it has to wait. */
  async #postpone(outcome: Pick<StoredJob, "error" | "crashes">, share: number): Promise<void> {
    const { clock, layout } = this.#shift.context;
    const { backoffMs, failed } = this.#job;
    const hasTime = await this.#readClock();
    const wholeMs = Math.max(backoffMs, Math.min(backoffMs * 2 ** Math.min(failed, 32), BACKOFF_MS_MAX));
    const delayMs = Math.ceil(share * wholeMs);
    // A worker without the cluster's time only knows that the time 0 is due, so an expiring key holds the job back.
    const name = hasTime ? clock.nameAfter(delayMs) : clock.nameAt(0);
    const writes = [put(layout.job + this.#id, name)];
    if (!hasTime && delayMs > 0) writes.push(put(layout.delay + name, "", { ttlSeconds: delayMs / 1000 }));
    await this.#move(layout.due + name, { ...outcome, diedAtMs: null }, writes);
  }

  async #bury(error: unknown): Promise<boolean> {
    const { clock, layout } = this.#shift.context;
    const diedAtMs = (await this.#readClock()) ? Math.floor(clock.earliestMs) : Date.now();
    const pointer = put(layout.job + this.#id, "");
    return this.#move(layout.dead + this.#id, { error: errorText(error), diedAtMs, crashes: 0 }, [pointer]);
  }

  /** Stores the job under another key, with this attempt counted. Resolves with false if the entry was gone. */
  async #move(
    key: string,
    outcome: Pick<StoredJob, "error" | "diedAtMs" | "crashes">,
    writes: readonly Operation[],
  ): Promise<boolean> {
    const moved = { ...this.#job, ...outcome, id: this.#id, failed: this.#attempt };
    const store = (job: StoredJob, ...more: Operation[]) =>
      this.#end([del(this.#key), put(key, encodeJob(job)), ...writes, ...more]);
    // If the cluster's limit for a value is too small, the data moves to a key of its own, and then the error is left
    // out. The remains of a damaged entry are dropped, because they must not overwrite an intact payload.
    const payloadKey = this.#shift.context.layout.payload + this.#id;
    const apart = moved.data.length === 0 || moved.isDamaged === true ? [] : [put(payloadKey, moved.data)];
    const result = await store(moved)
      .catch(ifTooLarge(() => store({ ...moved, data: NO_DATA }, ...apart)))
      .catch(ifTooLarge(() => store({ ...moved, data: NO_DATA, error: null }, ...apart)));
    return result === "committed";
  }

  /** Resolves with false if the cluster refuses the reading, for example because it has no room for another stream. */
  async #readClock(): Promise<boolean> {
    const { context, report, signal } = this.#shift;
    try {
      await this.#outlastOutage(() => context.clock.refresh());
      return true;
    } catch (error) {
      signal.throwIfAborted();
      report(error, null);
      return false;
    }
  }

  async #outlastOutage<T>(request: () => Promise<T>): Promise<T> {
    for (let tries = 0; ; tries += 1) {
      try {
        return await request();
      } catch (error) {
        if (!isOutage(error)) throw error;
        await pause(tries, null);
        this.#shift.signal.throwIfAborted();
      }
    }
  }

  #isUnchanged(): Compare {
    return compare(this.#key).modRevision.equals(this.#entry.revision);
  }

  /**
   * Commits `writes`, which delete or rewrite the entry, provided that the entry and `reads` are unchanged (C15). A step
   * that is sent twice finds the entry gone, and does nothing.
   */
  async #end(
    writes: readonly Operation[],
    reads: readonly Compare[] = [],
    keys?: ReadonlyMap<string, boolean>,
  ): Promise<"committed" | "gone" | "conflict"> {
    if (reads.length === 0 && !this.isEnding) {
      this.isEnding = true;
      this.#shift.onEnding();
    }
    const end = txn()
      .if(this.#isUnchanged(), ...reads)
      .then(...writes);
    const operation = toOperation(reads.length === 0 ? end : end.else(get(this.#key, { keysOnly: true })));
    this.#isCommitting = true;
    try {
      const result = await this.#shift.batcher.commit({ operation, keys });
      if (result.kind !== "txn" || result.succeeded) return "committed";
      if (found(result.results[0])?.modRevision !== this.#entry.revision) return "gone";
      this.#resume();
      return "conflict";
    } catch (error) {
      this.#resume();
      throw error;
    }
  }

  /** The commit has failed, so an end of the entry in the meantime was not this run's doing. */
  #resume(): void {
    this.#isCommitting = false;
    if (this.#isGone) this.entryGone();
  }
}

function ifTooLarge<T>(instead: () => T): (refusal: unknown) => T {
  return (refusal) => {
    if (refusal instanceof RaftKvError && refusal.code === "TOO_LARGE") return instead();
    throw refusal;
  };
}
