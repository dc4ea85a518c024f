import { invalid } from "../base/invalid.js";
import { compare, put } from "../model/operations.js";
import type { JobOperation } from "../model/operations.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { REQUEST_OPTIONS } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { refuseOption } from "../options/refusal.js";
import { selectsPart } from "../options/restricting-fields.js";
import { requestOptionsOf } from "../recipes/waiting-line.js";
import type { StreamContext } from "../reading/stream-context.js";
import { toOperation, txn } from "../model/txn.js";
import { encodeJson, toSchema } from "../model/schema.js";
import type { Schema } from "../model/schema.js";
import { queueContext } from "./context.js";
import type { QueueClient, QueueContext } from "./context.js";
import { countJobs, listDeadJobs, purgeJobs, refreshWithin, removeJob, retryJob } from "./inspect.js";
import type { DeadJob, QueueCounts } from "./inspect.js";
import { NO_DATA, encodeJob, isEntryName, isInline } from "./layout.js";
import type { StoredJob } from "./layout.js";
import { ADD_OPTIONS, JOB_OPTIONS, QUEUE_OPTIONS } from "./queue-options.js";
import { toAmount, toDuration, toName, toQueueName } from "./queue-options.js";
import type { JobHandler, JobOptions, QueueOptions, WorkerOptions } from "./queue-options.js";
import { Worker, warnOfMisuse } from "./worker.js";

const DEFAULTS = { attempts: 5, backoffMs: 1_000 };
const ATTEMPTS_MAX = 1_000_000;

interface NewJob extends StoredJob {
  readonly delayMs: number;
}

function isJobOperation(data: unknown): boolean {
  return typeof data === "object" && data !== null && "nested" in data && "asText" in data && "op" in data;
}

/** A durable queue of jobs, which any number of programs may add to and work on (C15). */
export class Queue<Input = unknown, Output = Input> {
  readonly name: string;
  readonly #context: QueueContext;
  readonly #schema: Schema<Input, Output> | null;
  #hasWarned = false;

  /** Use `client.queue`. */
  constructor(
    client: QueueClient,
    shared: StreamContext,
    name: string,
    options: QueueOptions<Input, Output>,
  ) {
    QUEUE_OPTIONS.check("queue", options);
    this.name = toQueueName(name);
    this.#schema = toSchema(options.schema);
    this.#context = queueContext(client, shared, name);
  }

  /**
   * Adds a job. `added` is false if the queue already has a job with that id, whether waiting, active or dead.
   * @throws {RaftKvError} INVALID_VALUE, and the errors of `put`.
   */
  async add(
    data: Input,
    options: JobOptions & RequestOptions = NO_OPTIONS,
  ): Promise<{ readonly id: string; readonly added: boolean }> {
    ADD_OPTIONS.check("add", options);
    if (!this.#hasWarned && isJobOperation(data)) {
      this.#hasWarned = true;
      warnOfMisuse(this.name, "add() got the result of job(), and stores it as data: pass the data itself");
    }
    const job = this.#check(data, options);
    const request = requestOptionsOf(options);
    // A stale reading is good enough to order a job that has no delay.
    if (job.delayMs > 0 || this.#context.clock.earliestMs === 0) await refreshWithin(this.#context, request);
    else this.#refreshSoon();
    const { client, clock, layout, limits } = this.#context;
    const id = clock.nameAfter(job.delayMs);
    if (job.id === null && isInline(job.data, limits()) && (job.delayMs === 0 || clock.isFresh)) {
      // The job needs only its entry, whose name is new, so a plain put is enough.
      await client.put(layout.due + id, encodeJob(job), request);
      return { id, added: true };
    }
    const operation = this.#operation(job);
    const { results } = await client.txn().then(operation).commit(request);
    return { id: operation.id, added: results[0]?.kind === "txn" && results[0].succeeded };
  }

  /**
   * Returns an operation that adds a job, for `txn().then()` or `tx.enqueue()`. If the id is taken, the operation does
   * nothing and the rest of the transaction still commits.
   * @throws {RaftKvError} INVALID_ARGUMENT or INVALID_VALUE.
   */
  job(data: Input, options: JobOptions = NO_OPTIONS): JobOperation {
    JOB_OPTIONS.check("job", options);
    const operation = this.#operation(this.#check(data, options));
    this.#refreshSoon();
    return operation;
  }

  /** Starts a worker, which runs until it or the client is closed. @throws {RaftKvError} INVALID_ARGUMENT. */
  work(handler: JobHandler<Output>, options: WorkerOptions = NO_OPTIONS): Worker {
    return new Worker(this.#context, this.#schema, handler as JobHandler, options);
  }

  /** Counts the jobs in each state, at one revision. Fails like `get`. */
  async counts(options: RequestOptions = NO_OPTIONS): Promise<QueueCounts> {
    REQUEST_OPTIONS.check("counts", options);
    return countJobs(this.#context, requestOptionsOf(options));
  }

  /** Lists the jobs that have used up their attempts, in the order of their ids. Fails like `get`. */
  async *dead(options: RequestOptions = NO_OPTIONS): AsyncGenerator<DeadJob, void, undefined> {
    REQUEST_OPTIONS.check("dead", options);
    yield* listDeadJobs(this.#context, requestOptionsOf(options));
  }

  /** Gives a dead job all its attempts again. Returns false if no dead job has this id. Fails like `put`. */
  async retry(id: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    REQUEST_OPTIONS.check("retry", options);
    return retryJob(this.#context, toName("job's id", id), requestOptionsOf(options));
  }

  /** Removes a job in any state. Returns false if there is none. An active job's writes are discarded. */
  async remove(id: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    REQUEST_OPTIONS.check("remove", options);
    return removeJob(this.#context, toName("job's id", id), requestOptionsOf(options));
  }

  /** Removes the dead jobs or all jobs, in several transactions, and returns their number. Fails like `put`. */
  async purge(which: "dead" | "all", options: RequestOptions = NO_OPTIONS): Promise<number> {
    const part = Object.keys(Object(options) as object).find(
      (name) => name !== "prefix" && selectsPart(options, name),
    );
    if (part !== undefined) refuseOption(`purge() has no option "${part}": it removes all such jobs`);
    REQUEST_OPTIONS.check("purge", options);
    if (which !== "dead" && which !== "all")
      throw invalid(`purge() takes "dead" or "all", not ${JSON.stringify(which)}`);
    return purgeJobs(this.#context, which, requestOptionsOf(options));
  }

  /** The reading only helps to place later jobs, which are correct without it. */
  #refreshSoon(): void {
    const { clock } = this.#context;
    if (!clock.isFresh) clock.refresh().catch(() => {});
  }

  #check(data: Input, options: JobOptions): NewJob {
    return {
      id: options.id === undefined ? null : toName("job's id", options.id),
      data: Buffer.from(encodeJson(data, this.#schema)),
      delayMs: toDuration("delayMs", options.delayMs ?? 0),
      attempts: toAmount("attempts", options.attempts ?? DEFAULTS.attempts, ATTEMPTS_MAX),
      backoffMs: toDuration("backoffMs", options.backoffMs ?? DEFAULTS.backoffMs),
      failed: 0,
      error: null,
      diedAtMs: null,
    };
  }

  #operation(job: NewJob): JobOperation {
    const { clock, layout } = this.#context;
    const { data, delayMs } = job;
    const name = clock.nameAfter(delayMs);
    const id = job.id ?? name;
    const isLarge = !isInline(data, this.#context.limits());
    const writes = [put(layout.due + name, encodeJob(isLarge ? { ...job, data: NO_DATA } : job))];
    if (isLarge) writes.push(put(layout.payload + id, data));
    if (job.id !== null) writes.push(put(layout.job + id, name));
    // Without a fresh reading the entry may be due too early, so a key that the cluster expires holds the job back.
    if (delayMs > 0 && !clock.isFresh)
      writes.push(put(layout.delay + name, "", { ttlSeconds: delayMs / 1000 }));
    // A generated id can come back, when the operation is committed again or the program passes the id as its own.
    const holders = isEntryName(id) ? [layout.job, layout.due] : [layout.job];
    const isNew = holders.map((prefix) => compare(prefix + id).version.equals(0));
    const { op, nested } = toOperation(
      txn()
        .if(...isNew)
        .then(...writes),
    );
    return { op, asText: true, nested, id, namespace: this.#context.stm.prefix };
  }
}
