import { RaftKvError } from "@raftkv/protocol";
import type { Compare } from "@raftkv/protocol";
import { compare, del, get, put } from "../operations.js";
import type { Operation } from "../operations.js";
import { pause } from "../recipes/waiting-line.js";
import type { Attempt } from "../recipes/stm-attempt.js";
import { transact } from "../recipes/stm.js";
import { txn } from "../txn.js";
import { decodeJson } from "../values/schema.js";
import type { Schema } from "../values/schema.js";
import { isOutage } from "./batcher.js";
import type { Batcher } from "./batcher.js";
import type { Claim } from "./claim.js";
import { found } from "./context.js";
import type { QueueContext } from "./context.js";
import { damagedJob, decodeJob, encodeJob, entryOf, errorText } from "./layout.js";
import type { Death, StoredJob } from "./layout.js";
import type { JobHandler, WorkerErrorListener } from "./queue-options.js";

const BACKOFF_MS_MAX = 3_600_000;
/** A handler whose reads conflict is run again within the same attempt, for this long after the first conflict. */
const CONFLICTS_MS = 60_000;
const NO_KEYS: ReadonlyMap<string, boolean> = new Map();

export interface WorkerConfig {
  readonly context: QueueContext;
  readonly schema: Schema<unknown, unknown> | null;
  readonly handler: JobHandler;
  readonly concurrency: number;
  readonly report: WorkerErrorListener;
}

/** One attempt at a job, from its claim until the job is done, dead or put back. */
export class JobRun {
  readonly claim: Claim;
  readonly #config: WorkerConfig;
  readonly #batcher: Batcher;
  readonly #onEnding: () => void;
  readonly #stop = new AbortController();
  /** Whether the handler has returned and will not run again. */
  isEnding = false;
  /** Whether the end of the job is on its way, or has been committed. */
  #isCommitting = false;

  constructor(config: WorkerConfig, batcher: Batcher, claim: Claim, onEnding: () => void) {
    this.#config = config;
    this.#batcher = batcher;
    this.claim = claim;
    this.#onEnding = onEnding;
  }

  get isAborted(): boolean {
    return this.#stop.signal.aborted;
  }

  abort(reason: unknown): void {
    this.#stop.abort(reason);
  }

  /** Reacts to the deletion of the claim's key, which during a commit is probably this run's own doing. */
  claimDeleted(): void {
    if (!this.#isCommitting) this.abort(new RaftKvError("KEY_NOT_FOUND", "the job or its claim was removed"));
  }

  /** Rejects only if the result cannot be stored, in which case the claim may still exist. */
  async run(): Promise<void> {
    const { attempt, entry, id, stored } = this.claim;
    const job = stored === null ? null : decodeJob(stored.value);
    if (stored !== null && job === null) return this.#bury(damagedJob(id), attempt);
    // The entry is a leftover if its job was deleted by hand, and perhaps added again.
    if (job === null || entryOf(job.header.place, id) !== entry) return void (await this.#end([]));
    const { attempts, error: earlier } = job.header;
    if (attempt > attempts) {
      const before = earlier === null ? "" : `; an earlier attempt failed with: ${earlier}`;
      return this.#bury(
        new Error(`the worker died or lost its lease during the last attempt${before}`),
        attempts,
      );
    }
    try {
      await this.#handle(job);
    } catch (error) {
      if (this.isAborted) return;
      await (attempt < attempts ? this.#postpone(job, error) : this.#bury(error, attempt));
    }
  }

  async #handle({ data, header: { attempts } }: StoredJob): Promise<void> {
    const { context, handler, schema } = this.#config;
    const { attempt, id } = this.claim;
    const { signal } = this.#stop;
    // The data is parsed for each run, because a handler may change it.
    const body = (tx: Attempt): unknown =>
      handler({ id, data: decodeJson(data, schema, "the job's data"), attempt, attempts, signal }, tx);
    const commit = (tx: Attempt): Promise<boolean> => this.#finish(tx);
    await transact(context.stm, body, {
      timeoutMs: CONFLICTS_MS,
      requestMsMin: CONFLICTS_MS,
      isTimedFromConflict: true,
      signal,
      commit,
    });
  }

  /** Commits the handler's writes with the end of the job. Resolves with false if the handler must run again. */
  async #finish(tx: Attempt): Promise<boolean> {
    // A handler that returns after the abort may have left its work undone.
    this.#stop.signal.throwIfAborted();
    const { compares, operations } = tx.changes();
    const { job } = this.#config.context.layout;
    return this.#end([del(job + this.claim.id), ...operations], compares, tx.keys(""));
  }

  async #postpone({ data, header }: StoredJob, error: unknown): Promise<void> {
    const { clock, layout } = this.#config.context;
    const { attempt, id } = this.claim;
    this.#config.report(error, { id, attempt, isDead: false });
    const hasTime = await this.#readClock();
    const doubled = header.backoffMs * 2 ** Math.min(attempt - 1, 32);
    const delayMs = Math.max(header.backoffMs, Math.min(doubled, BACKOFF_MS_MAX));
    // A worker without the cluster's time only knows that place 0 is due, so an expiring key holds the job back.
    const place = hasTime ? clock.placeAfter(delayMs) : clock.placeAt(0);
    const entry = entryOf(place, id);
    const hold =
      hasTime || delayMs === 0 ? [] : [put(layout.delay + entry, "", { ttlSeconds: delayMs / 1000 })];
    const move = (text: string | null): Promise<boolean> =>
      this.#end([
        put(layout.job + id, encodeJob({ header: { ...header, place, error: text }, data })),
        put(layout.due + entry, String(attempt)),
        ...hold,
      ]);
    await move(errorText(error)).catch((refusal: unknown) => {
      // The job's data leaves no room for the error in the same value.
      if (refusal instanceof RaftKvError && refusal.code === "TOO_LARGE") return move(null);
      throw refusal;
    });
  }

  async #bury(error: unknown, attempts: number): Promise<void> {
    const { clock, layout } = this.#config.context;
    const { id } = this.claim;
    this.#config.report(error, { id, attempt: attempts, isDead: true });
    const diedAtMs = (await this.#readClock()) ? Math.floor(clock.earliestMs) : Date.now();
    const death: Death = { attempts, error: errorText(error), diedAtMs };
    await this.#end([put(layout.dead + id, JSON.stringify(death))]);
  }

  /** Resolves with false if the cluster refuses the reading, for example because it has no room for another stream. */
  async #readClock(): Promise<boolean> {
    for (let tries = 0; ; tries += 1) {
      try {
        await this.#config.context.clock.refresh();
        return true;
      } catch (error) {
        if (!isOutage(error)) {
          this.#config.report(error, null);
          return false;
        }
        await pause(tries, this.#stop.signal);
      }
    }
  }

  /**
   * Deletes the claim and its entry together with `writes`, provided that the claim still holds (C15). Resolves with
   * false if only `reads` have failed. A step that is sent twice finds the claim gone, and does nothing.
   */
  async #end(writes: readonly Operation[], reads: readonly Compare[] = [], keys = NO_KEYS): Promise<boolean> {
    const { layout } = this.#config.context;
    const { entry, revision } = this.claim;
    const claimKey = layout.claim + entry;
    if (reads.length === 0 && !this.isEnding) {
      this.isEnding = true;
      this.#onEnding();
    }
    const end = txn()
      .if(compare(claimKey).modRevision.equals(revision), ...reads)
      .then(del(claimKey), del(layout.due + entry), ...writes);
    this.#isCommitting = true;
    let isOver = false;
    try {
      const build = () => (reads.length === 0 ? end : end.else(get(claimKey)));
      const { results, succeeded } = await this.#batcher.commit({ build, keys });
      isOver = succeeded || found(results[0])?.modRevision !== revision;
      return isOver;
    } finally {
      this.#isCommitting = isOver;
    }
  }
}
