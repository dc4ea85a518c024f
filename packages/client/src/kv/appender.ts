import { AsyncLocalStorage } from "node:async_hooks";
import { RaftKvError } from "@raftkv/protocol";
import { queueMicrotask } from "@raftkv/base/timers";
import { invalid } from "../base/invalid.js";
import { TxnCall } from "../calls/txn-call.js";
import { Chain, brokenError } from "../requests/chain.js";
import { checkOperation } from "../model/operations.js";
import type { Operation } from "../model/operations.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { REQUEST_NAMES, toCallback, toMilliseconds, toSignal } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { waitWithin } from "../requests/wait-within.js";
import type { Requests } from "../requests/requests.js";
import type { TxnResult } from "../model/txn.js";
import { inCallersContext } from "../base/callers-context.js";
import { whenAborted } from "../base/when-aborted.js";
import { giveUpAfter } from "../base/give-up.js";

/**
 * Receives the outcome of a batch; exactly one of `result` and `error` is null. If the callback returns a promise, the
 * next callback waits for it. It runs in the `AsyncLocalStorage` context of its own `append`, and may call `append`,
 * `flush` and `close`. An error that it throws becomes an uncaught exception, and does not stop the appender.
 */
export type AppendCallback = (result: TxnResult | null, error: RaftKvError | null) => unknown;

/** The options of `client.appender`. */
export interface AppenderOptions {
  /**
   * The maximum number of batches in flight, clamped to between 1 and 16. Defaults to 2. The longer the round trip, the
   * more a deep pipeline gains.
   */
  readonly pipelineSize?: number | undefined;
  /** Called for every batch that has no callback of its own. */
  readonly defaultCallback?: AppendCallback | undefined;
  /** How long an accepted batch is retried before it fails with OUTCOME_UNKNOWN. Defaults to 30,000 ms. */
  readonly batchTimeoutMs?: number | undefined;
}

export const APPENDER_OPTIONS = new OptionNames<AppenderOptions>({
  pipelineSize: true,
  defaultCallback: true,
  batchTimeoutMs: true,
});

const WAIT_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES, {
  ignores: ["pipelineSize", "defaultCallback", "batchTimeoutMs"],
  mayBeCallback: true,
});

const PIPELINE_SIZE = { default: 2, min: 1, max: 16 };
const NO_TIMEOUT = 0;

/** Lets an appender detect that it is being called from inside one of its own callbacks. */
const callbackScope = new AsyncLocalStorage<CallbackScope>();

interface CallbackScope {
  readonly appender: Appender;
  isOver: boolean;
}

/**
 * A batch passes through four phases:
 * - waiting for capacity in the pipeline, as part of a `Waiter`;
 * - accepted, which means that it has been submitted;
 * - answered, once `answer` holds its outcome;
 * - reported, once its callback has finished.
 */
class Batch {
  readonly call: TxnCall;
  /** Runs the batch's callback within `scope`, in the async context of its own `append`. */
  readonly report: (scope: CallbackScope, result: TxnResult | null, error: RaftKvError | null) => unknown;
  /** Settles an `append` that an earlier batch's callback awaits. It is called as soon as the reply arrives. */
  readonly onAnswer: AppendCallback | null;
  answer: { readonly result: TxnResult | null; readonly error: RaftKvError | null } | null = null;
  /** `flush` and `close` wait in these two lists for the phase of that name. A refusal calls both lists. */
  readonly onAnswered: (() => void)[] = [];
  readonly onReported: (() => void)[] = [];

  constructor(call: TxnCall, callback: AppendCallback, onAnswer: AppendCallback | null) {
    this.call = call;
    this.report = inCallersContext((scope, result, error) =>
      callbackScope.run(scope, callback, result, error),
    );
    this.onAnswer = onAnswer;
  }
}

/** An `append` that found the pipeline full. `accept` and `refuse` settle its wait. */
interface Waiter {
  readonly batch: Batch;
  readonly accept: () => void;
  readonly refuse: (error: unknown) => void;
}

// Upholds C3.
/**
 * An ordered pipeline of atomic batches. The cluster applies the batches exactly once and in the order in which they
 * were accepted, even across reconnects and leader changes. A batch is applied only if all earlier ones were, so the
 * first failure ends the appender. After an OUTCOME_UNKNOWN, batches that were already sent may still succeed, and each
 * gets its own outcome.
 *
 * Callbacks run one at a time, in batch order. A batch that is rejected before it is accepted (INVALID_ARGUMENT,
 * TOO_LARGE, TIMEOUT) does not affect the appender. The batches are not ordered relative to the client's other writes.
 */
export class Appender {
  /** The maximum number of batches in flight. */
  readonly pipelineSize: number;
  readonly #requests: Requests;
  readonly #defaultCallback: AppendCallback | null;
  readonly #batchTimeoutMs: number;
  readonly #chain = new Chain();
  /** The accepted batches, in order. A batch is removed when its callback starts. */
  readonly #batches: Batch[] = [];
  /** The batch whose callback is running. */
  #batchInCallback: Batch | null = null;
  #unansweredCount = 0;
  /** The appends that were made outside callbacks and are waiting for capacity in the pipeline. */
  #waiters: Waiter[] = [];
  /**
   * The appends that were made inside a callback and are waiting for capacity in the pipeline. They are admitted before
   * `#waiters`. Queueing them behind `#waiters` could deadlock, because `#waiters` may be waiting for that callback to
   * end.
   */
  #callbackWaiters: Waiter[] = [];
  /** The error of the first batch that failed. Once it is set, no batch is accepted. */
  #failure: RaftKvError | null = null;
  #closed = false;
  #isRunningCallbacks = false;

  /** @internal Use `client.appender`. */
  constructor(requests: Requests, options: AppenderOptions) {
    this.pipelineSize = toPipelineSize(options.pipelineSize ?? PIPELINE_SIZE.default);
    this.#requests = requests;
    this.#defaultCallback = toCallback("defaultCallback", options.defaultCallback);
    this.#batchTimeoutMs = toMilliseconds("batchTimeoutMs", options.batchTimeoutMs, 30_000);
  }

  /**
   * Appends an atomic batch, and resolves with its result after the callbacks of all earlier batches have run. If it is
   * called from one of those callbacks, it resolves as soon as the reply arrives, to avoid a deadlock. Do not modify
   * the batch's Uint8Arrays until then.
   * @throws {RaftKvError} CLOSED if the appender is closed or an earlier batch failed (see `cause`); the errors of
   * `client.put`; SESSION_EXPIRED, which means that neither this batch nor a later one was applied.
   */
  append(operations: readonly Operation[]): Promise<TxnResult>;
  /**
   * Appends an atomic batch, and resolves once it is accepted, which is immediate unless the pipeline is full.
   * `callback` receives the outcome. `options` limit only the wait for acceptance. Do not modify the batch's
   * Uint8Arrays until the callback runs.
   * @throws {RaftKvError} CLOSED if the appender is closed or an earlier batch failed (see `cause`); TIMEOUT, TOO_LARGE
   * or INVALID_ARGUMENT if the batch was not accepted, and so not sent.
   */
  append(operations: readonly Operation[], callback: AppendCallback, options?: RequestOptions): Promise<void>;
  append(
    operations: readonly Operation[],
    callback: AppendCallback | null = null,
    options: RequestOptions = NO_OPTIONS,
  ): Promise<unknown> {
    try {
      WAIT_OPTIONS.check("append", options);
    } catch (error) {
      return Promise.reject(error);
    }
    if (callback !== null) return this.#accept(operations, callback, options);
    return new Promise((resolve, reject) => {
      const defaultCallback = this.#defaultCallback;
      const settle: AppendCallback = (result, error) => (error === null ? resolve(result) : reject(error));
      const onReported: AppendCallback = (result, error) => {
        settle(result, error);
        return defaultCallback?.(result, error);
      };
      const onAnswer = this.#isInCallback ? settle : null;
      this.#accept(operations, onReported, options, onAnswer).catch(reject);
    });
  }

  /**
   * Resolves when all batches appended so far are durable and their callbacks have run. Inside a callback, it waits
   * only for the replies to batches that are already accepted or were appended by a callback. The appender stays open.
   * `options` end the wait, but cancel no batch.
   * @throws {RaftKvError} the error of the first failed batch, or TIMEOUT if some batch is still unanswered.
   */
  async flush(options: RequestOptions = NO_OPTIONS): Promise<void> {
    WAIT_OPTIONS.check("flush", options);
    await waitWithin(this.#settled(), options, notSettled);
    if (this.#failure !== null) throw this.#failure;
  }

  // Upholds C4.
  /**
   * Stops accepting batches, and rejects waiting appends with CLOSED. Resolves when every accepted batch is answered
   * and its callback has run. Inside a callback, it does not wait for callbacks. `options` end the wait, but cancel no
   * batch.
   * @throws {RaftKvError} TIMEOUT if some batch is still unanswered. The appender is closed anyway.
   */
  async close(options: RequestOptions = NO_OPTIONS): Promise<void> {
    WAIT_OPTIONS.check("close", options);
    this.#closed = true;
    this.#refuseWaiters(closedError());
    await waitWithin(this.#settled(), options, notSettled);
  }

  /** Closes the appender at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Whether the current code was called from one of this appender's callbacks. */
  get #isInCallback(): boolean {
    const scope = callbackScope.getStore();
    return scope !== undefined && scope.appender === this && !scope.isOver;
  }

  /** Checks a batch, and sends it now or once the pipeline has capacity. Resolves when the batch is accepted. */
  #accept(
    operations: readonly Operation[],
    callback: AppendCallback,
    { timeoutMs, signal }: RequestOptions,
    onAnswer: AppendCallback | null = null,
  ): Promise<void> {
    const isInCallback = this.#isInCallback;
    try {
      toCallback("the callback", callback);
      toSignal(signal);
      if (this.#closed) throw closedError();
      if (this.#failure !== null) throw brokenError(this.#failure);
      signal?.throwIfAborted();
      const batch = new Batch(toCall(operations, this.#requests), callback, onAnswer);
      const waitList = isInCallback ? this.#callbackWaiters : this.#waiters;
      if (waitList.length > 0 || !this.#hasCapacity(isInCallback))
        return this.#waitForCapacity(
          batch,
          waitList,
          toMilliseconds("timeoutMs", timeoutMs, NO_TIMEOUT),
          signal,
        );
      this.#send(batch);
      return Promise.resolve();
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Queues a batch in `waitList`. The wait can end in three ways: `#admit` sends the batch, `#refuseWaiters` rejects
   * it because the appender has ended, or the caller gives up through the signal or the timeout.
   */
  #waitForCapacity(batch: Batch, waitList: Waiter[], waitMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const forgetSignal = signal ? whenAborted(signal, () => giveUp(signal.reason)) : null;
      const cancelTimer =
        waitMs === NO_TIMEOUT ? null : giveUpAfter(waitMs, () => giveUp(pipelineFullError(waitMs)));
      const stopWaiting = (): void => {
        cancelTimer?.();
        forgetSignal?.();
      };
      const waiter: Waiter = {
        batch,
        accept: () => {
          stopWaiting();
          resolve();
        },
        refuse: (error) => {
          stopWaiting();
          reject(error);
          for (const listener of [...batch.onAnswered, ...batch.onReported]) listener();
        },
      };
      const giveUp = (error: unknown): void => {
        this.#waiters = this.#waiters.filter((one) => one !== waiter);
        this.#callbackWaiters = this.#callbackWaiters.filter((one) => one !== waiter);
        waiter.refuse(error);
      };
      waitList.push(waiter);
    });
  }

  /**
   * Returns whether another batch may be sent. At most `pipelineSize` batches may be unanswered. A caller outside a
   * callback must also wait while `pipelineSize` answered batches are waiting for their callbacks, so that slow
   * callbacks slow down the producer.
   */
  #hasCapacity(isInCallback: boolean): boolean {
    if (this.#unansweredCount >= this.pipelineSize) return false;
    const awaitingCallbackCount = this.#batches.length - this.#unansweredCount;
    return isInCallback || awaitingCallbackCount < this.pipelineSize;
  }

  #send(batch: Batch): void {
    this.#batches.push(batch);
    this.#unansweredCount += 1;
    this.#requests.submit(batch.call, this.#batchTimeoutMs, null, this.#chain).then(
      (result) => this.#answered(batch, result as TxnResult, null),
      (error: unknown) => this.#answered(batch, null, error as RaftKvError),
    );
  }

  /** Frees the batch's pipeline slot before its callback runs (C3). */
  #answered(batch: Batch, result: TxnResult | null, error: RaftKvError | null): void {
    batch.answer = { result, error };
    this.#unansweredCount -= 1;
    batch.onAnswer?.(result, error);
    for (const listener of batch.onAnswered) listener();
    if (error !== null && this.#failure === null) {
      this.#failure = error;
      this.#refuseWaiters(brokenError(error));
    }
    this.#admit();
    if (!this.#isRunningCallbacks) void this.#runCallbacks();
  }

  /** Sends as many waiting batches as the pipeline can take. */
  #admit(): void {
    while (this.#callbackWaiters.length > 0 && this.#hasCapacity(true))
      this.#admitFirst(this.#callbackWaiters);
    while (this.#waiters.length > 0 && this.#hasCapacity(false)) this.#admitFirst(this.#waiters);
  }

  #admitFirst(waiters: Waiter[]): void {
    const waiter = waiters.shift();
    if (waiter === undefined) return;
    this.#send(waiter.batch);
    waiter.accept();
  }

  #refuseWaiters(error: RaftKvError): void {
    const waiters = [...this.#callbackWaiters, ...this.#waiters];
    this.#callbackWaiters = [];
    this.#waiters = [];
    for (const waiter of waiters) waiter.refuse(error);
  }

  async #runCallbacks(): Promise<void> {
    this.#isRunningCallbacks = true;
    for (;;) {
      const batch = this.#batches[0];
      const answer = batch?.answer ?? null;
      if (batch === undefined || answer === null) break;
      this.#batches.shift();
      this.#batchInCallback = batch;
      this.#admit();
      const scope = { appender: this, isOver: false };
      try {
        const returned = batch.report(scope, answer.result, answer.error);
        if (isPromise(returned)) await returned;
      } catch (error) {
        // The error surfaces as an uncaught exception, as it would from an event listener. The appender continues (J).
        queueMicrotask(() => {
          throw error;
        });
      }
      scope.isOver = true;
      this.#batchInCallback = null;
      for (const listener of batch.onReported) listener();
    }
    this.#isRunningCallbacks = false;
  }

  /** Waits until the current batches are reported, or inside a callback only until they are answered. */
  async #settled(): Promise<void> {
    const isInCallback = this.#isInCallback;
    // Inside a callback, `#waiters` are skipped. They may be sent only after the callback has returned, so waiting for
    // them here could deadlock.
    const waiters = isInCallback ? this.#callbackWaiters : [...this.#callbackWaiters, ...this.#waiters];
    const waiting = waiters.map(({ batch }) => batch);
    const reporting = this.#batchInCallback === null ? [] : [this.#batchInCallback];
    const completions = [...reporting, ...this.#batches, ...waiting].map((batch) => {
      if (isInCallback && batch.answer !== null) return Promise.resolve();
      const listeners = isInCallback ? batch.onAnswered : batch.onReported;
      return new Promise<void>((resolve) => listeners.push(resolve));
    });
    await Promise.all(completions);
  }
}

export function toPipelineSize(size: number): number {
  return Math.min(PIPELINE_SIZE.max, Math.max(PIPELINE_SIZE.min, Math.trunc(size) || PIPELINE_SIZE.min));
}

function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | null | undefined)?.then === "function";
}

function toCall(operations: readonly Operation[], requests: Requests): TxnCall {
  if (!Array.isArray(operations) || operations.length === 0) {
    throw invalid("a batch is an array of at least one operation");
  }
  const ops = (operations as readonly Operation[]).map(checkOperation);
  const call = new TxnCall({
    txn: { compares: [], then: ops.map(({ op }) => op), else: [] },
    then: ops,
    else: [],
  });
  requests.check(call);
  return call;
}

function notSettled(waitMs: number): string {
  return `some batches or their callbacks did not finish within ${waitMs} ms; they are still in progress`;
}

function closedError(): RaftKvError {
  return new RaftKvError("CLOSED", "the appender is closed");
}

function pipelineFullError(waitMs: number): RaftKvError {
  return new RaftKvError("TIMEOUT", `the pipeline was full for ${waitMs} ms: the batch was not accepted`);
}
