import { randomBytes } from "node:crypto";
import { RaftKvError } from "@raftkv/protocol";
import { invalid } from "../../base/invalid.js";
import { encodeJson, toSchema } from "../../model/schema.js";
import type { Schema } from "../../model/schema.js";
import { NO_OPTIONS, OptionNames } from "../../options/option-names.js";
import { REQUEST_NAMES, toCallback } from "../../options/options.js";
import type { RequestOptions } from "../../options/options.js";
import type { StreamContext } from "../../reading/stream-context.js";
import { requestOptionsOf } from "../../recipes/recipe-client.js";
import type { Attempt, Stm } from "../../recipes/stm-attempt.js";
import { retryJob } from "../changes.js";
import { Claims } from "../claims.js";
import { queueContext } from "../context.js";
import type { QueueClient, QueueContext } from "../context.js";
import { currentTrace } from "../observation/diagnostics.js";
import { timeOf } from "../observation/inspect.js";
import { readKey } from "../observation/job-info.js";
import type { JobInfo, JobState } from "../observation/job-info.js";
import { toKeepMs, toName, toOnce, toRetries } from "../queue-options.js";
import type { Job, JobHandler, JobOptions, QueueOptions, WorkerOptions } from "../queue-options.js";
import { Queue, checkedRequestOptions } from "../queue.js";
import { waitForJob } from "../waiting.js";
import { Worker } from "../worker/worker.js";
import { addAtCommit, addInLine } from "./adds.js";
import type { Added, NewItem } from "./adds.js";
import { backlogs } from "./backlogs.js";
import { removeKey, skipItem } from "./drops.js";
import { Folder, keyJob } from "./items.js";

/**
 * The options of `client.orderedQueue`. `attempts` and `backoffMs` apply to each item. A key has those of the add that
 * found it empty.
 */
export interface OrderedQueueOptions<Input = unknown, Output = Input>
  extends QueueOptions<Input, Output>, Pick<JobOptions, "attempts" | "backoffMs"> {}

/**
 * The options of an ordered queue's item, which mean the same as for a job. An id is taken for all keys of the queue.
 */
export type ItemOptions = Pick<JobOptions, "id" | "keepMs" | "once">;

/** An item as its handler gets it. Its `id` is the same in every attempt. */
export interface OrderedJob<Data = unknown> extends Job<Data> {
  /** The key whose items run in order. */
  readonly key: string;
}

/** An item that is done, with what its handler has returned, or dead, with its `error`. */
export type EndedItem<Result = unknown> = Omit<JobInfo, "state" | "result"> &
  (
    | { readonly state: "done"; readonly result: Result }
    | { readonly state: "dead"; readonly result: undefined }
  );

/** The unfinished items of one key in an ordered queue. */
export interface KeyBacklog {
  /** The key. */
  readonly key: string;
  /** The number of items that are not done. */
  readonly items: number;
  /** The state of the first item. It is "stopped" if it has not failed, but needs a `retry` to run. */
  readonly state: JobState | "stopped";
  /** The id of the first item. */
  readonly id: string | null;
  /** The data of the first item. The schema has not checked it. */
  readonly data: unknown;
  /** The number of the first item's attempts that have failed. */
  readonly failures: number;
  /** The error of its last failed attempt, or null. */
  readonly error: string | null;
}

/** The options of an ordered queue's `skip`. */
export interface SkipOptions extends RequestOptions {
  /** Only the item with this id is skipped, which makes the call safe to repeat. */
  readonly id?: string | undefined;
}

/** The options of an ordered queue's `remove`. */
export interface RemoveOptions extends RequestOptions {
  /** Gets the number of items that are removed so far, after each step. */
  readonly onProgress?: ((removed: number) => void) | undefined;
}

const OPTIONS = new OptionNames<OrderedQueueOptions>({ schema: true, attempts: true, backoffMs: true });
const ITEM_NAMES = { id: true, keepMs: true, once: true } as const;
const ADD_OPTIONS = new OptionNames<ItemOptions & RequestOptions>({ ...ITEM_NAMES, ...REQUEST_NAMES });
const SKIP_OPTIONS = new OptionNames<SkipOptions>({ id: true, ...REQUEST_NAMES });
const REMOVE_OPTIONS = new OptionNames<RemoveOptions>({ onProgress: true, ...REQUEST_NAMES });

type AddArguments = [key: string, data: unknown, options?: (ItemOptions & RequestOptions) | undefined];

// Upholds C35.
/**
 * A queue that runs the items of one key one at a time in commit order, and different keys in parallel, from
 * `client.orderedQueue`. An item that has used up its attempts is dead, and holds up its key until you call `retry` or
 * `skip`.
 */
export class OrderedQueue<Input = unknown, Output = Input, Result = unknown> {
  /**
   * The queue as a whole, for `counts`, `status`, `pause`, `resume`, `retryAll`, `queueMetrics`, and `get` of an item.
   * Its `get` takes a key or an item's id. Its `list` has each key in the state of its first item. Its `purge("all")`
   * removes all items for good, whereas `remove` of a key and `purge("dead")` are refused.
   */
  readonly jobs: Queue<string>;
  readonly #context: QueueContext;
  readonly #schema: Schema<Input, Output> | null;

  /** @internal Use `client.orderedQueue`. */
  constructor(
    client: QueueClient,
    shared: StreamContext,
    name: string,
    options: OrderedQueueOptions<Input, Output>,
  ) {
    OPTIONS.check("orderedQueue", options);
    this.jobs = new Queue(client, shared, name, NO_OPTIONS);
    this.#context = { ...queueContext(client, shared, name), retries: toRetries(options) };
    this.#schema = toSchema(options.schema);
  }

  /**
   * Adds an item behind the others of its key, and behind those of this client's earlier calls, even if you did not
   * await them. An add that fails does not stop the later ones. A key has 1 to 256 bytes without control characters.
   * `added` is false if the id is taken.
   * @throws {RaftKvError} INVALID_VALUE, and the errors of `put`.
   * @example
   * ```ts
   * const hooks = client.orderedQueue<{ event: string }>("hooks");
   * await hooks.add("tenant-7", { event: "created" });
   * ```
   */
  add(key: string, data: Input, options?: ItemOptions & RequestOptions): Promise<Added>;
  /**
   * Adds the item when the transaction of `stm` or a handler commits. If its id is taken, the rest still commits.
   * `txn()` and appenders cannot add items.
   * @example
   * ```ts
   * const hooks = client.orderedQueue<{ event: string }>("hooks");
   * await client.stm(async (tx) => {
   *   tx.put("orders/7", "paid");
   *   await hooks.add(tx, "tenant-7", { event: "paid" });
   * });
   * ```
   */
  add(tx: Stm, key: string, data: Input, options?: ItemOptions): Promise<void>;
  add(...given: AddArguments | [Stm, ...AddArguments]): Promise<Added | void> {
    if (!isInTransaction(given)) return this.#addAlone(given);
    const [tx, ...rest] = given;
    // An error is thrown at once, so that it ends the transaction even if the call is not awaited.
    addAtCommit(tx as Attempt, this.#newItem(rest));
    return Promise.resolve();
  }

  async #addAlone(given: AddArguments): Promise<Added> {
    return addInLine(this.#newItem(given), requestOptionsOf(given[2] ?? NO_OPTIONS));
  }

  /**
   * Starts a worker, as {@link Queue.work} does. `concurrency` is the number of keys that it works on at once. In
   * `onError` and in traces, `id` is the key.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   */
  work(
    handler: (job: OrderedJob<Output>, tx: Stm) => Result | void | Promise<Result | void>,
    options: WorkerOptions = NO_OPTIONS,
  ): Worker {
    return new Worker(this.#context, this.#schema, handler as JobHandler, options, { isOrdered: true });
  }

  /**
   * Waits until an item that was added with `keepMs` is done or dead, and returns it. The wait continues while the
   * item is behind a dead one. Unlike {@link Queue.wait}, it never returns null.
   * @throws {RaftKvError} KEY_NOT_FOUND if the item is removed or unknown, as one with neither `id` nor `keepMs` is,
   * and the errors of `queue.wait`.
   */
  async wait(id: string, options: RequestOptions = NO_OPTIONS): Promise<EndedItem<Result>> {
    const request = checkedRequestOptions("wait", options);
    const item = await waitForJob(this.#context, toName("item's id", id), request, { isItem: true });
    if (item !== null) return item as EndedItem<Result>;
    const message = `the queue has no item ${JSON.stringify(id)}: it was removed, has no keepMs, or its keepMs is over`;
    throw new RaftKvError("KEY_NOT_FOUND", message);
  }

  /** Returns a key's backlog, or null if it has no items. Fails like `client.get`. */
  async get(key: string, options: RequestOptions = NO_OPTIONS): Promise<KeyBacklog | null> {
    const [context, request] = [this.#context, checkedRequestOptions("get", options)];
    toName("key", key);
    const [nowMs, claims] = [await timeOf(context, request), await Claims.read(context, request)];
    const first = await readKey(context, key, { claims, nowMs }, { ...request, revision: claims.revision });
    const { data, error, failures, itemId: id = null, items } = first;
    const state = first.state === "dead" && failures === 0 ? "stopped" : first.state;
    return items === undefined ? null : { key, items, state, id, data, failures, error };
  }

  /** Lists the keys that have items. Fails like `get`. */
  async *keys(options: RequestOptions = NO_OPTIONS): AsyncGenerator<KeyBacklog, void, undefined> {
    const request = checkedRequestOptions("keys", options);
    for await (const page of backlogs(this.#context, request))
      for (const { key } of page) yield* [(await this.get(key, request)) ?? []].flat();
  }

  /** Makes a dead or stopped key continue with its first item. Returns false for any other key. Fails like `put`. */
  async retry(key: string, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    return retryJob(this.#context, toName("key", key), checkedRequestOptions("retry", options));
  }

  /**
   * Drops a dead item, and makes its key continue. Returns the item, or null if none is dead or it has another id than
   * `options.id`. Fails like `put`.
   */
  async skip(
    key: string,
    options: SkipOptions = NO_OPTIONS,
  ): Promise<Pick<KeyBacklog, "id" | "data"> | null> {
    SKIP_OPTIONS.check("skip", options);
    return skipItem(this.#context, toName("key", key), options.id, requestOptionsOf(options));
  }

  /**
   * Removes all items of a key for good, in several transactions if they are many. Returns false if it has none. A
   * running item's signal is aborted and its writes are discarded. If its handler continues, it may overlap with an
   * item that is added later. Fails like `put`.
   */
  async remove(key: string, options: RemoveOptions = NO_OPTIONS): Promise<boolean> {
    REMOVE_OPTIONS.check("remove", options);
    const onProgress = toCallback("onProgress", options.onProgress);
    return removeKey(this.#context, toName("key", key), onProgress, requestOptionsOf(options));
  }

  #newItem(given: AddArguments): NewItem {
    const [key, data] = given;
    const options: ItemOptions = given[2] ?? NO_OPTIONS;
    if ((given as unknown[])[3] !== undefined)
      throw invalid("add() takes (key, data, options), or tx before those");
    ADD_OPTIONS.check("add", options);
    const context = this.#context;
    const [keepMs, json] = [toKeepMs(options.keepMs ?? 0), encodeJson(data, this.#schema)];
    const folder = new Folder(context.layout, toName("key", key));
    // Only an item with a note can be found again, and a note needs its id before the commit.
    const madeId = keepMs === undefined ? undefined : randomBytes(16).toString("hex");
    const id = options.id === undefined ? madeId : toName("item's id", options.id);
    const job = keyJob(key, context.retries, { item: 1, trace: currentTrace(context.name) });
    return { context, folder, job, json, id, keepMs, once: toOnce(options), number: 0 };
  }
}

function isInTransaction(given: readonly unknown[]): given is [Stm, ...AddArguments] {
  return typeof (given[0] as Partial<Attempt> | null)?.atCommit === "function";
}
