import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { inspect } from "node:util";
import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, delay, performance, setTimeout } from "@raftkv/base/timers";
import { invalid } from "../../base/invalid.js";
import { OptionNames } from "../../options/option-names.js";
import { toCallback, toFunction, toSignal, toTtlMs } from "../../options/options.js";
import { closedError } from "../../requests/outcome.js";
import { endLease } from "../../recipes/leased-keys.js";
import { backoffMs } from "../../base/backoff.js";
import { whenAborted } from "../../base/when-aborted.js";
import type { Schema } from "../../model/schema.js";
import { callListener } from "../../base/listener.js";
import type { QueueContext } from "../context.js";
import { errorText } from "../failures.js";
import { WORKER_OPTIONS, toAmount, toRate, toTimerMs } from "../queue-options.js";
import type { JobHandler, WorkerCloseOptions, WorkerErrorListener, WorkerOptions } from "../queue-options.js";
import type { WorkerConfig } from "./config.js";
import type { JobRun } from "./job-run.js";
import { RETRY_MS, WorkerEpoch } from "./worker-epoch.js";
import { longLivedSignals, willPass } from "../../base/passing.js";
import { WARN_EVERY_MS } from "../../base/outage-warning.js";

const TTL_SECONDS = 10;
const CONCURRENCY_MAX = 1_000;
const CLOSE_OPTIONS = new OptionNames<WorkerCloseOptions>({ graceMs: true });
const UNRETURNED_POSTPONE =
  'postpone() does not end its handler, so whatever follows it is repeated, however few attempts the job has: write "return job.postpone(…)"';

// A worker takes a new lease whenever it loses one. The work under one lease is a `WorkerEpoch`.
/**
 * Runs a handler for the jobs of a queue, from `queue.work`. It keeps working through outages until it or the client is
 * closed.
 */
export class Worker {
  readonly #config: WorkerConfig;
  readonly #closing = new AbortController();
  readonly #runs = new Set<JobRun>();
  readonly #workEnded: Promise<void>;
  #epoch: WorkerEpoch | null = null;
  /** Set while a closing worker waits for its last handlers to end. */
  #onIdle: (() => void) | null = null;
  #isOutOfGrace = false;

  /** @internal Use `queue.work`. */
  constructor(
    context: QueueContext,
    schema: Schema<unknown, unknown> | null,
    handler: JobHandler,
    options: WorkerOptions,
    { isOrdered = false } = {},
  ) {
    WORKER_OPTIONS.check("work", options);
    toFunction("the handler", handler);
    if (context.stm.closed.aborted) throw closedError();
    const concurrency = toAmount("concurrency", options.concurrency ?? 1, CONCURRENCY_MAX);
    const ttlSeconds = toTtlMs(options.ttlSeconds ?? TTL_SECONDS) / 1000;
    const timeLimitMs = timeLimitOf(context.name, options);
    const rate = options.rate === undefined || options.rate === null ? null : toRate(options.rate);
    const signal = toSignal(options.signal);
    const listener = toCallback("onError", options.onError) ?? warningListener(context.name);
    const report: WorkerErrorListener = (error, job) => {
      // Closing the client fails every request, which is no news to the program that closed it.
      if (!context.stm.closed.aborted) callListener(() => listener(error, job));
    };
    let hasWarned = false;
    const warnOfPostpone = (): void => {
      if (!hasWarned) warnOfMisuse(context.name, UNRETURNED_POSTPONE);
      hasWarned = true;
    };
    this.#config = {
      context,
      schema,
      handler,
      isOrdered,
      concurrency,
      timeLimitMs,
      rate,
      report,
      warnOfPostpone,
    };
    if (signal?.aborted === true) this.#closing.abort();
    this.#workEnded = this.#work(ttlSeconds);
    if (signal !== null) void this.#workEnded.then(whenAborted(signal, () => void this.close()));
  }

  /**
   * Claims no more jobs, and resolves when the claimed ones have ended. A handler must not await this call. It does not
   * wait for the queue to become empty.
   */
  async close(options: WorkerCloseOptions = {}): Promise<void> {
    if (typeof options === "number" || typeof options === "boolean")
      throw invalid(`the options of close() are ${String(options)}: { graceMs } is expected`);
    // A program may use this method as a listener, which gets a signal's name or an event.
    const given = typeof options === "object" && options !== null && !("timeStamp" in options) ? options : {};
    CLOSE_OPTIONS.check("worker.close", given);
    const graceMs = given.graceMs ?? null;
    if (graceMs !== null) toTimerMs("graceMs", graceMs, 0);
    this.#closing.abort();
    this.#epoch?.drain({ isOutOfGrace: false });
    if (graceMs !== null) {
      const timer = setTimeout(() => this.#endGrace(), graceMs);
      void this.#workEnded.then(() => clearTimeout(timer));
    }
    return this.#workEnded;
  }

  /** Closes the worker at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #endGrace(): void {
    this.#isOutOfGrace = true;
    this.#epoch?.drain({ isOutOfGrace: true });
    const reason = new RaftKvError("CLOSED", "the worker is closed, and its grace is over");
    for (const run of this.#runs) run.cutShort(reason, { isFailure: false });
  }

  async #work(ttlSeconds: number): Promise<void> {
    const { closed } = this.#config.context.stm;
    const { signal } = this.#closing;
    longLivedSignals.add(signal);
    const stopListening = whenAborted(closed, () => this.#closing.abort());
    for (let failures = 0; !signal.aborted && !closed.aborted;) {
      try {
        await this.#workEpoch(ttlSeconds);
        failures = 0;
      } catch (error) {
        if (!signal.aborted) this.#config.report(error, null);
        failures += 1;
      }
      await delay(backoffMs(failures, RETRY_MS), { signal }).catch(() => {});
    }
    stopListening();
    if (this.#runs.size > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }

  /** Takes a lease, registers the worker under it, and works until the epoch ends. `endLease` revokes the lease. */
  async #workEpoch(ttlSeconds: number): Promise<void> {
    const { signal } = this.#closing;
    const { client, layout } = this.#config.context;
    const lease = await client.lease({ ttlSeconds, signal });
    const name = randomBytes(8).toString("hex");
    try {
      await client.put(layout.claimer + name, `${hostname()}:${process.pid}`, { lease, signal });
      const { isOrdered, rate } = this.#config;
      if (isOrdered) await client.put(layout.ordered, "", { signal });
      if (rate !== null)
        await client.put(layout.quota + name, `${rate.max}/${rate.perMs}`, { lease, signal });
    } catch (error) {
      // The lease expires if it cannot be revoked.
      await endLease(lease, {}).catch(() => {});
      throw error;
    }
    const running = { runs: this.#runs, onEnded: () => this.#runEnded() };
    const epoch = new WorkerEpoch(this.#config, name, lease, running);
    this.#epoch = epoch;
    if (signal.aborted) epoch.drain({ isOutOfGrace: this.#isOutOfGrace });
    await epoch.ended;
    // The epoch holds no job any more, so it does no harm if the revocation fails.
    if (epoch.isDrained) await endLease(lease, {}).catch(() => {});
  }

  #runEnded(): void {
    this.#epoch?.wake();
    if (this.#runs.size === 0) this.#onIdle?.();
  }
}

/** Reports what may be a mistake, but is also found in correct programs. */
function warnOfMisuse(queue: string, mistake: string): void {
  process.emitWarning(`in the queue ${queue}, ${mistake}`, { code: "RAFTKV_QUEUE_MISUSE" });
}

function timeLimitOf(queue: string, options: WorkerOptions): number | null {
  if (options.timeLimitMs !== undefined && options.timeLimitMs !== null)
    return toTimerMs("timeLimitMs", options.timeLimitMs, 1);
  if (Reflect.get(Object(options), "timeoutMs") !== undefined)
    warnOfMisuse(queue, 'work() ignores "timeoutMs": a job\'s time limit is "timeLimitMs"');
  return null;
}

function warningListener(queue: string): WorkerErrorListener {
  const warnedAtMs = new Map<string, number>();
  return (error, job) => {
    if (job === null && willPass(error, "quota")) {
      if (performance.now() - (warnedAtMs.get(error.code) ?? -Infinity) < WARN_EVERY_MS) return;
      warnedAtMs.set(error.code, performance.now());
    }
    const subject =
      job === null ? "a worker had an error" : `attempt ${job.attempt} of the job ${job.id} failed`;
    const message = `in the queue ${queue}, ${subject}${job?.isDead === true ? ", and the job is dead" : ""}`;
    const code = job === null ? "RAFTKV_WORKER_ERROR" : "RAFTKV_JOB_FAILED";
    // A handler's own error comes with its stack and its cause.
    const detail = job === null ? {} : { detail: inspect(error) };
    process.emitWarning(`${message}: ${errorText(error)}`, { code, ...detail });
  };
}
