import { invalid } from "../base/invalid.js";
import { compare, del, get, put } from "../model/operations.js";
import { encodeJson, toSchema } from "../model/schema.js";
import type { Schema } from "../model/schema.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { REQUEST_NAMES } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import type { StreamContext } from "../reading/stream-context.js";
import { requestOptionsOf } from "../recipes/recipe-client.js";
import type { Attempt, Stm } from "../recipes/stm-attempt.js";
import { commitEach, removeJob, retryOf, unlessChanged } from "./changes.js";
import { refreshWithin } from "./clock.js";
import { found, queueContext } from "./context.js";
import type { QueueClient, QueueContext } from "./context.js";
import { Folder, itemId, numberIn } from "./items.js";
import { parsed } from "./observation/job-info.js";
import type { JobState } from "./observation/job-info.js";
import { endOf, itemsPrefix } from "./keys.js";
import { toName } from "./queue-options.js";
import type { Job, JobHandler, JobOptions, QueueOptions, WorkerOptions } from "./queue-options.js";
import { Queue, checkedRequestOptions } from "./queue.js";
import { Worker } from "./worker/worker.js";

type Retries = Pick<JobOptions, "attempts" | "backoffMs">;

/** `attempts` and `backoffMs` apply to each item. A key has those of the add that found it empty. */
export interface OrderedQueueOptions<Input = unknown, Output = Input>
  extends QueueOptions<Input, Output>, Retries {}

/** An item as its handler gets it. Its `id` is the same in every attempt, and no other item has it. */
export interface OrderedJob<Data = unknown> extends Job<Data> {
  readonly key: string;
}

export interface KeyBacklog {
  readonly key: string;
  /** The number of items that are not done. */
  readonly items: number;
  /** The state of the first item. It is "stopped" if the key's job was removed or purged. */
  readonly state: JobState | "stopped";
  /** The id and data of the first item. The schema has not checked the data. */
  readonly id: string | null;
  readonly data: unknown;
  readonly failures: number;
  readonly error: string | null;
}

interface SkipOptions extends RequestOptions {
  /** Only the item with this id is skipped, which makes the call safe to repeat. */
  readonly id?: string | undefined;
}

const ADD_FORMS = "add() takes (key, data, options) or (tx, key, data)";
const OPTIONS = new OptionNames<OrderedQueueOptions>({ schema: true, attempts: true, backoffMs: true });
const SKIP_OPTIONS = new OptionNames<SkipOptions>({ id: true, ...REQUEST_NAMES });

/** A queue that runs the items of one key one at a time in commit order, and different keys side by side (C35). */
export class OrderedQueue<Input = unknown, Output = Input> {
  /** The plain queue that has one job for each key with items. Use it to count and pause, but not to add or work. */
  readonly jobs: Queue<string>;
  readonly #context: QueueContext;
  readonly #schema: Schema<Input, Output> | null;
  readonly #retries: Retries;

  /** Use `client.orderedQueue`. */
  constructor(
    client: QueueClient,
    shared: StreamContext,
    name: string,
    options: OrderedQueueOptions<Input, Output>,
  ) {
    OPTIONS.check("orderedQueue", options);
    this.jobs = new Queue(client, shared, name, NO_OPTIONS);
    this.#context = queueContext(client, shared, name);
    this.#schema = toSchema(options.schema);
    this.#retries = { attempts: options.attempts, backoffMs: options.backoffMs };
  }

  /** Adds an item behind the others of its key. @throws {RaftKvError} INVALID_VALUE, and the errors of `stm`. */
  add(key: string, data: Input, options?: RequestOptions): Promise<void>;
  /** Adds the item when the transaction of `stm` or a handler commits. That fails unless the call is awaited. */
  add(tx: Stm, key: string, data: Input): Promise<void>;
  add(first: string | Stm, second: unknown, third?: unknown, surplus?: unknown): Promise<void> {
    if (typeof first !== "object" || typeof first?.enqueue !== "function")
      return this.#addAlone(first as string, second, third, surplus);
    // These errors are thrown at once, so that they end the transaction even if the call is not awaited.
    if (surplus !== undefined) throw invalid(ADD_FORMS);
    const adding = this.#adding(second as string, third);
    const attempt = first as Attempt;
    attempt.unfinishedCalls += 1;
    const added = adding(first).then(() => void (attempt.unfinishedCalls -= 1));
    // The transaction fails unless the call has succeeded, so its rejection need not end the process too. That of
    // another version of the client does not count.
    if (attempt.unfinishedCalls > 0) added.catch(() => undefined);
    return added;
  }

  async #addAlone(key: string, data: unknown, options: unknown, surplus: unknown): Promise<void> {
    if (surplus !== undefined) throw invalid(ADD_FORMS);
    const adding = this.#adding(key, data);
    const request = checkedRequestOptions("add", options ?? NO_OPTIONS);
    // A job that is made without the cluster's time would go to the front of the line.
    if (this.#context.clock.earliestMs === 0) await refreshWithin(this.#context.clock, request);
    return this.#context.client.stm(adding, request);
  }

  /** Starts a worker, as `queue.work` does. @throws {RaftKvError} INVALID_ARGUMENT. */
  work(handler: (job: OrderedJob<Output>, tx: Stm) => unknown, options: WorkerOptions = NO_OPTIONS): Worker {
    return new Worker(this.#context, this.#schema, handler as JobHandler, options, { isOrdered: true });
  }

  /** Returns a key's backlog, or null if it has no items. Fails like `client.get`. */
  async get(key: string, options: RequestOptions = NO_OPTIONS): Promise<KeyBacklog | null> {
    const request = checkedRequestOptions("get", options);
    const { hasJob, item, items } = await this.#front(toName("key", key), request);
    if (items <= 0) return null;
    // The key may end before its job is read, which does not make it a stopped one.
    const job = hasJob
      ? await this.jobs.get(key, request)
      : { state: "stopped" as const, error: null, failures: 0 };
    if (job === null) return null;
    const { error, failures, state } = job;
    const id = item && itemId(this.#context, item);
    return { key, items, state, id, data: parsed(item?.value), failures, error };
  }

  /** Lists the keys that have items. It jumps from key to key, so their backlogs cost nothing. Fails like `get`. */
  async *keys(options: RequestOptions = NO_OPTIONS): AsyncGenerator<KeyBacklog, void, undefined> {
    const request = checkedRequestOptions("keys", options);
    const prefix = itemsPrefix(this.jobs.name);
    for (let start = prefix; ;) {
      const range = { start, end: endOf(prefix) };
      const [first] = (await this.#context.client.getRange(range, { ...request, limit: 1, keysOnly: true }))
        .entries;
      if (first === undefined) return;
      const [folder = "", place] = first.key.slice(prefix.length).split("/");
      const backlog = place === undefined ? null : await this.get(decodeURIComponent(folder), request);
      if (backlog !== null) yield backlog;
      start = place === undefined ? `${first.key}\0` : endOf(`${prefix}${folder}/`);
    }
  }

  /** Makes a dead or stopped key go on with its first item. Returns false for any other key. Fails like `put`. */
  async retry(key: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    const request = checkedRequestOptions("retry", options);
    if (await this.jobs.retry(toName("key", key), request)) return true;
    const hasItems = compare(new Folder(this.jobs.name, key).tail).version.greaterThan(0);
    const restart = this.#context.client.txn().if(hasItems).then(this.#jobOf(key));
    const [result] = (await restart.commit(request)).results;
    return result?.kind === "txn" && result.succeeded;
  }

  /** Drops a dead item, and makes its key go on. Returns the item, or null if none is dead. Fails like `put`. */
  async skip(
    key: string,
    options: SkipOptions = NO_OPTIONS,
  ): Promise<Pick<KeyBacklog, "id" | "data"> | null> {
    SKIP_OPTIONS.check("skip", options);
    const request = requestOptionsOf(options);
    const context = this.#context;
    const dead = await context.client.get(context.layout.dead + toName("key", key), request);
    if (dead === null) return null;
    const { folder, item, items, number } = await this.#front(key, request);
    const id = item && itemId(context, item);
    if ((options.id ?? id) !== id) return null;
    const job = await this.jobs.get(key, request);
    // What has died may be a plain job that has taken the key's id. Then that is dropped, and no item.
    if (job?.state === "dead" && job.data !== key) {
      await this.jobs.remove(key, request);
      await this.retry(key, request);
      return { id: key, data: job.data };
    }
    if (items <= 0) return null;
    await refreshWithin(context.clock, request);
    const writes = [del(folder.item(number)), put(folder.head, String(number)), retryOf(context, dead)];
    const isSkipped = (await commitEach(context, [unlessChanged(dead, writes)], request)) > 0;
    return isSkipped ? { id, data: parsed(item?.value) } : null;
  }

  /** Removes all items of a key. Returns false if it has none. A running item's writes are discarded. Fails like `put`. */
  async remove(key: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    const request = checkedRequestOptions("remove", options);
    const { prefix } = new Folder(this.jobs.name, toName("key", key));
    return removeJob(this.#context, key, request, [del({ prefix })]);
  }

  /** Checks an item, and returns the part of a transaction that adds it. */
  #adding(key: string, data: unknown): (tx: Stm) => Promise<void> {
    const folder = new Folder(this.jobs.name, toName("key", key));
    const json = encodeJson(data, this.#schema);
    return (tx) => {
      // Every add enqueues the job, so that a stopped key goes on. A taken id makes this do nothing.
      tx.enqueue(this.#jobOf(key));
      // The increment comes before the read, so that the adds in one `Promise.all` get different numbers.
      tx.increment(folder.tail);
      return tx.get(folder.tail).then((tail) => tx.put(folder.item(numberIn(tail)), json));
    };
  }

  #jobOf(key: string) {
    return this.jobs.job(key, { ...this.#retries, id: key });
  }

  /** Reads a key's first item and the number of its items, at one revision. */
  async #front(key: string, request: RequestOptions) {
    const { client } = this.#context;
    const folder = new Folder(this.jobs.name, key);
    const reads = [folder.head, folder.tail, this.#context.layout.job + key].map((name) => get(name));
    const { results, revision } = await client
      .txn()
      .then(...reads)
      .commit(request);
    const [head = 0, tail = 0] = results.slice(0, 2).map(found).map(numberIn);
    const item = await client.get(folder.item(head + 1), { ...request, revision });
    return { folder, item, items: tail - head, number: head + 1, hasJob: found(results[2]) !== null };
  }
}
