import { invalid } from "../base/invalid.js";
import type { JobOperation } from "../model/operations.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { REQUEST_OPTIONS, toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { requestOptionsOf } from "../recipes/recipe-client.js";
import type { StreamContext } from "../reading/stream-context.js";
import { encodeJson, toSchema } from "../model/schema.js";
import type { Schema } from "../model/schema.js";
import { NOT_ATTEMPTED, fitsEntry, jobOperation } from "./adding.js";
import type { NewJob } from "./adding.js";
import {
  deleteKey,
  pauseQueue,
  promoteJob,
  purgeJobs,
  removeJob,
  retryAllJobs,
  retryJob,
} from "./changes.js";
import { Claims } from "./claims.js";
import { refreshWithin } from "./clock.js";
import { queueContext } from "./context.js";
import type { QueueClient, QueueContext } from "./context.js";
import { currentTrace } from "./observation/diagnostics.js";
import { isEmpty } from "./extras.js";
import type { Extras } from "./extras.js";
import { countJobs, readStatus, timeOf } from "./observation/inspect.js";
import type { DeadJob, QueueCounts, QueueStatus } from "./observation/inspect.js";
import { JOB_STATES, readJob, readJobs } from "./observation/job-info.js";
import type { JobInfo } from "./observation/job-info.js";
import { encodeJob } from "./layout.js";
import { nameInLine } from "./lines.js";
import { ADD_OPTIONS, JOB_OPTIONS, LIST_OPTIONS, QUEUE_OPTIONS, SCHEDULE_OPTIONS } from "./queue-options.js";
import {
  toChoice,
  toDuration,
  toKeepMs,
  toName,
  toOnce,
  toPriority,
  toQueueName,
  toRetries,
} from "./queue-options.js";
import type {
  JobHandler,
  JobListOptions,
  JobOptions,
  QueueOptions,
  ScheduleOptions,
  WorkerOptions,
} from "./queue-options.js";
import { declareSchedule, doubtAbout, listSchedules } from "./schedules/schedules.js";
import type { Schedule } from "./schedules/schedules.js";
import { removeKeys } from "./ordered/drops.js";
import { waitForJob } from "./waiting.js";
import { Worker } from "./worker/worker.js";

function isJobOperation(data: unknown): boolean {
  return typeof data === "object" && data !== null && "nested" in data && "asText" in data && "op" in data;
}

// Upholds C15.
/**
 * A durable queue of jobs, from `client.queue`, which any number of programs may add to and work on. A job that fails
 * is tried again, and is dead after its last attempt. `timeoutMs` limits each request of a method, except for `wait`.
 */
export class Queue<Input = unknown, Output = Input, Result = unknown> {
  /** The queue's name. */
  readonly name: string;
  /** The prefix of the client's namespace, which is empty outside of one. */
  readonly namespace: string;
  readonly #context: QueueContext;
  readonly #schema: Schema<Input, Output> | null;

  /** @internal Use `client.queue`. */
  constructor(
    client: QueueClient,
    shared: StreamContext,
    name: string,
    options: QueueOptions<Input, Output>,
  ) {
    QUEUE_OPTIONS.check("queue", options);
    this.name = toQueueName(name);
    this.namespace = Buffer.from(shared.stm.prefix, "latin1").toString();
    this.#schema = toSchema(options.schema);
    this.#context = queueContext(client, shared, name);
  }

  /**
   * Adds a job, and resolves once it is stored. `added` is false if the queue already has a job with that id, whether
   * waiting, active or dead, or with `once`, if it keeps a result under that id.
   * @throws {RaftKvError} INVALID_VALUE if the data is not JSON or fails the schema, and the errors of `put`.
   * @example
   * ```ts
   * const mails = client.queue<{ to: string }>("mails");
   * await mails.add({ to: "ada@example.org" });
   * await mails.add({ to: "bob@example.org" }, { id: "reminder-bob", delayMs: 3_600_000, attempts: 10 });
   * ```
   */
  async add(
    data: Input,
    options: JobOptions & RequestOptions = NO_OPTIONS,
    ...surplus: []
  ): Promise<{ readonly id: string; readonly added: boolean }> {
    // BullMQ and pg-boss take a name first, so the data would pass for the options.
    if ((surplus as unknown[])[0] !== undefined)
      throw invalid("add() takes two arguments: the data and the options");
    ADD_OPTIONS.check("add", options, options === data ? data : undefined);
    if (isJobOperation(data)) throw invalid("add() got the result of job(): pass the data itself");
    const job = this.#newJob(data, options);
    const request = requestOptionsOf(options);
    // A job's key contains its due time in the cluster's clock. Without a delay, a stale reading of that clock is
    // enough. An `earliestMs` of 0 means that there is no reading yet.
    if (job.delayMs > 0 || this.#context.clock.earliestMs === 0)
      await refreshWithin(this.#context.clock, request);
    else this.#context.clock.refreshSoon();
    const { client, clock, layout } = this.#context;
    const id = clock.nameAfter(job.delayMs);
    const isPlain = job.id === null && nameInLine(id, job.extras) === id;
    if (isPlain && fitsEntry(this.#context, job) && (job.delayMs === 0 || clock.isFresh)) {
      // The job needs only its entry, the key under `due`. That key's name is new, so a plain put is enough.
      await client.put(layout.due + id, encodeJob(job), request);
      return { id, added: true };
    }
    const operation = jobOperation(this.#context, job);
    const { results } = await client.txn().then(operation).commit(request);
    return { id: operation.id, added: results[0]?.kind === "txn" && results[0].succeeded };
  }

  /**
   * Returns an operation that adds a job, for `txn().then()`, `tx.enqueue()` or an appender. If the id is taken, the
   * operation does nothing and the rest of the transaction still commits. The queue and the transaction must come from
   * the same namespace.
   * @throws {RaftKvError} INVALID_ARGUMENT or INVALID_VALUE.
   * @example
   * ```ts
   * import { put } from "raftkv";
   *
   * const receipts = client.queue<{ order: number }>("receipts");
   * await client.txn().then(put("orders/7", "paid"), receipts.job({ order: 7 })).commit(); // both, or neither
   * ```
   */
  job(data: Input, options: JobOptions = NO_OPTIONS): JobOperation {
    JOB_OPTIONS.check("job", options, options === data ? data : undefined);
    const operation = jobOperation(this.#context, this.#newJob(data, options));
    this.#context.clock.refreshSoon();
    return operation;
  }

  /**
   * Starts a worker in the background, which runs until it or the client is closed. A job is done when the handler
   * returns, and its attempt fails if the handler throws. A handler may run more than once for a job, but its writes to
   * `tx` happen exactly once.
   * @throws {RaftKvError} INVALID_ARGUMENT; CLOSED if the client is closed.
   * @example
   * ```ts
   * const worker = client.queue<{ to: string }>("mails").work(
   *   async (job, tx) => {
   *     await fetch("http://localhost:8080/send", { method: "POST", body: job.data.to, signal: job.signal });
   *     tx.increment("mails-sent"); // committed with the end of the job
   *   },
   *   { concurrency: 8 },
   * );
   * process.once("SIGTERM", () => void worker.close({ graceMs: 10_000 }).then(() => client.close()));
   * ```
   */
  work(handler: JobHandler<Output, Result>, options: WorkerOptions = NO_OPTIONS): Worker {
    return new Worker(this.#context, this.#schema, handler as JobHandler, options);
  }

  /** Counts the jobs in each state, at one revision. Fails like `get`. */
  async counts(options: RequestOptions = NO_OPTIONS): Promise<QueueCounts> {
    REQUEST_OPTIONS.check("counts", options);
    const request = requestOptionsOf(options);
    const nowMs = await timeOf(this.#context, request);
    return (await countJobs(this.#context, await Claims.read(this.#context, request), nowMs, request)).counts;
  }

  /** Returns the counts, the age of the oldest waiting job, the pause and the workers, at one revision. Fails like `get`. */
  async status(options: RequestOptions = NO_OPTIONS): Promise<QueueStatus> {
    const request = checkedRequestOptions("status", options);
    return readStatus(this.#context, await timeOf(this.#context, request), request);
  }

  /**
   * Returns a job, or null if the queue has none with this id, which is so for a finished one without `keepMs`. A job
   * in the queue hides a done one with the same id. Fails like `client.get`.
   */
  async get(id: string, options: RequestOptions = NO_OPTIONS): Promise<JobInfo | null> {
    const name = toName("job's id", id);
    const request = checkedRequestOptions("get", options);
    return readJob(this.#context, name, await timeOf(this.#context, request), request);
  }

  // Upholds C34.
  /**
   * Waits until a job that was added with `keepMs` is done or dead, and returns it. Returns null if the job is removed
   * or unknown. `timeoutMs` limits the whole wait, which otherwise outlasts every outage. The job continues either way.
   * @throws {RaftKvError} INVALID_ARGUMENT if the job is unfinished and has no `keepMs`, INVALID_VALUE if its result
   * could not be stored, or TIMEOUT.
   */
  async wait(id: string, options: RequestOptions = NO_OPTIONS): Promise<JobInfo<Result> | null> {
    const job = await waitForJob(
      this.#context,
      toName("job's id", id),
      checkedRequestOptions("wait", options),
    );
    return job as JobInfo<Result> | null;
  }

  /**
   * Lists the jobs of one state: waiting and delayed ones by priority and then by time, and dead and done ones by id.
   * Each page has its own revision, so a job that changes its state meanwhile may be missed or listed twice. Fails like
   * `get`.
   */
  async *list(options: JobListOptions): AsyncGenerator<JobInfo, void, undefined> {
    LIST_OPTIONS.check("list", options);
    const state = toChoice("state", options?.state, JOB_STATES);
    const request = requestOptionsOf(options);
    const nowMs = await timeOf(this.#context, request);
    for await (const { jobs } of readJobs(this.#context, { state, nowMs }, request)) yield* jobs;
  }

  /** Lists the jobs that have used up their attempts, in the order of their ids. Fails like `get`. */
  async *dead(options: RequestOptions = NO_OPTIONS): AsyncGenerator<DeadJob, void, undefined> {
    REQUEST_OPTIONS.check("dead", options);
    const pages = readJobs(this.#context, { state: "dead", nowMs: 0 }, requestOptionsOf(options));
    for await (const { jobs } of pages)
      yield* jobs.map(({ data, error, failures, id, sinceMs }) => ({
        id,
        data,
        attempts: failures,
        error: error ?? "the error is not known",
        diedAtMs: sinceMs ?? 0,
      }));
  }

  /** Gives a dead job all its attempts again. Returns false if no dead job has this id. Fails like `put`. */
  async retry(id: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    REQUEST_OPTIONS.check("retry", options);
    return retryJob(this.#context, toName("job's id", id), requestOptionsOf(options));
  }

  /**
   * Retries every dead job whose data is intact, in several transactions, and returns their number. Fails like `put`.
   */
  async retryAll(options: RequestOptions = NO_OPTIONS): Promise<number> {
    return retryAllJobs(this.#context, checkedRequestOptions("retryAll", options));
  }

  /**
   * Ends the delay or backoff of a job. Returns false if no delayed job has this id. A job that begins meanwhile is
   * left alone. Fails like `put`.
   */
  async promote(id: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    return promoteJob(this.#context, toName("job's id", id), checkedRequestOptions("promote", options));
  }

  /**
   * Removes a job in any state, and a done one with the same id. Returns false if there is none. An active job's signal
   * is aborted, and its writes are discarded.
   * @throws {RaftKvError} INVALID_ARGUMENT for a key of an ordered queue, and the errors of `put`.
   */
  async remove(id: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    REQUEST_OPTIONS.check("remove", options);
    return removeJob(this.#context, toName("job's id", id), requestOptionsOf(options));
  }

  /**
   * Removes the dead, the done or all jobs and items, in several transactions, and returns their number. It may miss
   * jobs that are added meanwhile. Schedules and a pause stay.
   * @throws {RaftKvError} INVALID_ARGUMENT for dead items, which others may wait behind, and the errors of `put`.
   */
  async purge(which: "dead" | "done" | "all", options: RequestOptions = NO_OPTIONS): Promise<number> {
    REQUEST_OPTIONS.check("purge", options);
    if (which !== "dead" && which !== "done" && which !== "all")
      throw invalid(`purge() takes "dead", "done" or "all", not ${JSON.stringify(which)}`);
    const [context, request] = [this.#context, requestOptionsOf(options)];
    return purgeJobs(context, which, request, () => removeKeys(context, request));
  }

  // Upholds C18.
  /**
   * Keeps all workers from beginning jobs until `resume`. Running jobs continue, and jobs can still be added.
   * @throws {RaftKvError} the errors of `put`.
   */
  async pause(options: RequestOptions = NO_OPTIONS): Promise<void> {
    await pauseQueue(this.#context, checkedRequestOptions("pause", options));
  }

  /** Ends a pause. Fails like `put`. */
  async resume(options: RequestOptions = NO_OPTIONS): Promise<void> {
    await deleteKey(this.#context, this.#context.layout.paused, checkedRequestOptions("resume", options));
  }

  // Upholds C19.
  /**
   * Makes the workers add a job at each time of a cron expression. Every copy of a service may call this at its start:
   * it returns false, and writes nothing, if the schedule exists as it is given.
   * @throws {RaftKvError} INVALID_ARGUMENT, INVALID_VALUE, and the errors of `put`.
   * @example
   * ```ts
   * const reports = client.queue<{ kind: string }>("reports");
   * await reports.schedule("nightly", { cron: "0 3 * * *", timeZone: "Europe/Oslo", data: { kind: "sales" } });
   * reports.work(async (job) => console.log(job.data.kind, job.scheduledAtMs));
   * ```
   */
  async schedule(name: string, options: ScheduleOptions<Input> & RequestOptions): Promise<boolean> {
    SCHEDULE_OPTIONS.check("schedule", options);
    const cron = toText("cron", options?.cron);
    const { attempts, backoffMs, data = null, keepMs = 0, priority = "normal", timeZone = "UTC" } = options;
    const mayOverlap = toChoice("overlap", options.overlap ?? true, [true, false]);
    // The default, true, is not stored.
    const overlap = mayOverlap ? undefined : false;
    const extras: Extras = { priority: toPriority(priority), keepMs: toKeepMs(keepMs), overlap };
    const job = encodeJob(this.#checkedJob(data, { attempts, backoffMs }, extras));
    const declaration = { cron, timeZone: toText("timeZone", timeZone), job };
    const { declarations } = this.#context.calendar;
    const doubt = doubtAbout(cron);
    if (doubt !== null) throw invalid(`the cron expression ${JSON.stringify(cron)} ${doubt}`);
    const key = toName("schedule's name", name);
    const request = requestOptionsOf(options);
    return declarations.run(() => declareSchedule(this.#context, key, declaration, request), request);
  }

  /** Removes a schedule, but not the jobs that it has added. Returns false if there is none. Fails like `put`. */
  async unschedule(name: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    const key = this.#context.layout.cron + toName("schedule's name", name);
    return deleteKey(this.#context, key, checkedRequestOptions("unschedule", options));
  }

  /** Lists the schedules in the order of their names. Fails like `get`. */
  async *schedules(options: RequestOptions = NO_OPTIONS): AsyncGenerator<Schedule, void, undefined> {
    yield* listSchedules(this.#context, checkedRequestOptions("schedules", options));
  }

  #newJob(data: Input, options: JobOptions): NewJob {
    return this.#checkedJob(data, options, {
      priority: toPriority(options.priority ?? "normal"),
      keepMs: toKeepMs(options.keepMs ?? 0),
      once: toOnce(options),
      trace: currentTrace(this.name),
    });
  }

  #checkedJob(data: unknown, options: JobOptions, extras: Extras): NewJob {
    return {
      id: options.id === undefined ? null : toName("job's id", options.id),
      data: Buffer.from(encodeJson(data, this.#schema)),
      delayMs: toDuration("delayMs", options.delayMs ?? 0),
      ...toRetries(options),
      ...NOT_ATTEMPTED,
      extras: isEmpty(extras) ? undefined : extras,
    };
  }
}

export function checkedRequestOptions(call: string, options: RequestOptions): RequestOptions {
  REQUEST_OPTIONS.check(call, options);
  return requestOptionsOf(options);
}
