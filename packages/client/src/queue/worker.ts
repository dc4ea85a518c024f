import { randomBytes } from "node:crypto";
import { inspect } from "node:util";
import { delay } from "@raftkv/protocol/timers";
import { invalid } from "../base/invalid.js";
import { toCallback, toTtlMs } from "../options/options.js";
import { leaveLine } from "../recipes/waiting-line.js";
import { backoffMs } from "../base/backoff.js";
import { whenAborted } from "../base/when-aborted.js";
import type { Schema } from "../model/schema.js";
import { callListener } from "../base/listener.js";
import type { QueueContext } from "./context.js";
import type { JobRun, WorkerConfig } from "./job-run.js";
import { errorText } from "./layout.js";
import { WORKER_OPTIONS, toAmount } from "./queue-options.js";
import type { JobHandler, WorkerErrorListener, WorkerOptions } from "./queue-options.js";
import { RETRY_MS, Shift } from "./shift.js";

const TTL_SECONDS = 10;
const CONCURRENCY_MAX = 1_000;

/** Runs a handler for the jobs of a queue. It outlasts outages, and takes a new lease whenever it loses one. */
export class Worker {
  readonly #config: WorkerConfig;
  readonly #closing = new AbortController();
  readonly #runs = new Set<JobRun>();
  readonly #closed: Promise<void>;
  #shift: Shift | null = null;
  #onIdle: (() => void) | null = null;

  /** Use `queue.work`. */
  constructor(
    context: QueueContext,
    schema: Schema<unknown, unknown> | null,
    handler: JobHandler,
    options: WorkerOptions,
  ) {
    WORKER_OPTIONS.check("work", options);
    if (typeof handler !== "function")
      throw invalid(`the handler is ${typeof handler}: a function is expected`);
    const concurrency = toAmount("concurrency", options.concurrency ?? 1, CONCURRENCY_MAX);
    const ttlSeconds = toTtlMs(options.ttlSeconds ?? TTL_SECONDS) / 1000;
    const listener = toCallback("onError", options.onError) ?? warnOf(context.name);
    const report: WorkerErrorListener = (error, job) => {
      // Closing the client fails every request, which is no news to the program that closed it.
      if (!context.stm.closed.aborted) callListener(() => listener(error, job));
    };
    if (context.stm.closed.aborted)
      warnOfMisuse(context.name, "work() does nothing, because the client is closed");
    if (Object.prototype.toString.call(handler).endsWith("GeneratorFunction]"))
      warnOfMisuse(
        context.name,
        "the handler is a generator, so jobs end without running its body: remove the *",
      );
    this.#config = { context, schema, handler, concurrency, report };
    this.#closed = this.#work(ttlSeconds);
  }

  /** Claims no more jobs, and resolves when the claimed ones have ended. A handler must not await this call. */
  close(): Promise<void> {
    this.#closing.abort();
    this.#shift?.drain();
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #work(ttlSeconds: number): Promise<void> {
    const { closed } = this.#config.context.stm;
    const { signal } = this.#closing;
    const forget = whenAborted(closed, () => this.#closing.abort());
    for (let failures = 0; !signal.aborted && !closed.aborted;) {
      try {
        await this.#workShift(ttlSeconds);
        failures = 0;
      } catch (error) {
        if (!signal.aborted) this.#config.report(error, null);
        failures += 1;
      }
      await delay(backoffMs(failures, RETRY_MS), { signal }).catch(() => {});
    }
    forget();
    if (this.#runs.size > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }

  async #workShift(ttlSeconds: number): Promise<void> {
    const { signal } = this.#closing;
    const { client, layout } = this.#config.context;
    const lease = await client.lease({ ttlSeconds, signal });
    const name = randomBytes(8).toString("hex");
    try {
      await client.put(layout.claimer + name, "", { lease, signal });
    } catch (error) {
      await leaveLine(lease, {}).catch(() => {});
      throw error;
    }
    const running = { runs: this.#runs, onEnded: () => this.#runEnded() };
    const shift = new Shift(this.#config, name, lease, running);
    this.#shift = shift;
    if (signal.aborted) shift.drain();
    await shift.ended;
    // The shift holds no job any more, so it does no harm if the revocation fails.
    if (shift.isDrained) await leaveLine(lease, {}).catch(() => {});
  }

  #runEnded(): void {
    this.#shift?.wake();
    if (this.#runs.size === 0) this.#onIdle?.();
  }
}

/** Programs of 0.3.0 must keep running, so these mistakes are not refused. */
export function warnOfMisuse(queue: string, mistake: string): void {
  process.emitWarning(`in the queue ${queue}, ${mistake}`, { code: "RAFTKV_QUEUE_MISUSE" });
}

function warnOf(queue: string): WorkerErrorListener {
  return (error, job) => {
    const subject =
      job === null ? "a worker had an error" : `attempt ${job.attempt} of the job ${job.id} failed`;
    const message = `in the queue ${queue}, ${subject}${job?.isDead === true ? ", and the job is dead" : ""}`;
    const code = job === null ? "RAFTKV_WORKER_ERROR" : "RAFTKV_JOB_FAILED";
    // A handler's own error comes with its stack and its cause.
    const detail = job === null ? {} : { detail: inspect(error) };
    process.emitWarning(`${message}: ${errorText(error)}`, { code, ...detail });
  };
}
