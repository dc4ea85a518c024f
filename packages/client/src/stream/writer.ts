import { DEFAULT_LIMITS, RaftKvError } from "@raftkv/protocol";
import { clearTimeout, setImmediate, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import { toPipelineSize } from "../kv/appender.js";
import { appendCall } from "../calls/append-call.js";
import type { AppendResult, AppendTarget, RecordsCall } from "../calls/append-call.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { REQUEST_OPTIONS, toCallback, toCount, toMilliseconds, toSize } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { waitWithin } from "../requests/wait-within.js";
import { Chain, brokenError } from "../requests/chain.js";
import { closedError } from "../requests/outcome.js";
import { whenAborted } from "../base/when-aborted.js";
import { inCallersContext } from "../base/callers-context.js";
import { callListener } from "../base/listener.js";
import { toParts } from "../model/records.js";
import type { NewRecord } from "../model/records.js";
import type { StreamContext } from "../reading/stream-context.js";
import { CONDITION_NAMES, toFence, toMatchSeq } from "../model/stream-options.js";
import type { AppendConditions } from "../model/stream-options.js";
import { Unsent } from "./unsent.js";
import type { Batch, BatchSize } from "./unsent.js";

/** Receives the outcome of an append; exactly one of `result` and `error` is null. The return value is not awaited. */
export type WriterCallback = (result: AppendResult | null, error: RaftKvError | null) => unknown;

/**
 * Options for `Stream.writer`. `matchSeq` applies to the first record, and each later record must directly follow the
 * previous one, so the writer fails if another client appends.
 */
export interface StreamWriterOptions extends AppendConditions {
  /** The maximum number of batches in flight, clamped to between 1 and 16. Defaults to 8. */
  readonly pipelineSize?: number | undefined;
  /** How long a partial batch waits for more appends. By default it is sent at the end of the event-loop turn. */
  readonly lingerMs?: number | undefined;
  /**
   * The maximum number of records that are combined into a batch. Defaults to the cluster's limit. One append is never
   * split.
   */
  readonly maxBatchRecords?: number | undefined;
  /** The maximum number of bytes that are combined into a batch. Defaults to 256 KiB. */
  readonly maxBatchBytes?: number | undefined;
  /** How long a batch is retried before its outcome counts as unknown. Defaults to 30,000 ms. */
  readonly batchTimeoutMs?: number | undefined;
}

const WRITER_OPTIONS = new OptionNames<StreamWriterOptions>({
  ...CONDITION_NAMES,
  pipelineSize: true,
  lingerMs: true,
  maxBatchRecords: true,
  maxBatchBytes: true,
  batchTimeoutMs: true,
});

const PIPELINE_SIZE = 8;
const BATCH_BYTES = 256 * 1024;
/** A part is a run of records that have the same explicit timestamp, or none. Most batches have only one. */
const BATCH_PARTS_MAX = 128;
const ACCEPTED = Promise.resolve();

/** The callbacks of one `append` call. */
interface Ticket {
  readonly report: WriterCallback;
  /** Resolves the promise of an append that had to wait for capacity. */
  accept: (() => void) | null;
}

/** A batch's `members` are the `append` calls that were combined into it. */
interface SentBatch extends Pick<Batch<Ticket>, "members"> {
  readonly call: RecordsCall;
  /** Null while the batch is in flight. */
  outcome: AppendResult | RaftKvError | null;
}

// An append waits in `#unsent`, moves to `#sentBatches` as part of a batch, and is finally reported to its caller (F3).
// A full batch is sent once the pipeline has capacity. A partial one first waits for the timer in `#linger`, or without
// `lingerMs` for a `setImmediate` (`#hasImmediate`). The end of that wait sets `#isDue`.
/**
 * Appends to one stream in call order, from `stream.writer`. Each append is atomic and applied exactly once, even
 * across reconnects and leader changes. Appends made in one event-loop turn, or while the pipeline is full, are sent as
 * one batch. An append is applied only if all earlier ones were, so the first failed batch ends the writer.
 */
export class StreamWriter {
  /** The maximum number of batches in flight. */
  readonly pipelineSize: number;
  readonly #context: StreamContext;
  readonly #lingerMs: number;
  readonly #batchTimeoutMs: number;
  readonly #batchMax: BatchSize;
  /** The chain links each batch to the previous one, so that the cluster applies it only if that one succeeded. */
  readonly #chain = new Chain();
  readonly #unsent = new Unsent<Ticket>();
  /** The sent batches whose outcomes have not been reported yet, in order. */
  readonly #sentBatches: SentBatch[] = [];
  /** The pending flushes. Each resolves once `appends` appends have been reported. */
  readonly #flushes: { readonly appends: number; readonly resolve: () => void }[] = [];
  /** The stream and the conditions of the next batch. `matchSeq` advances with every batch that is sent. */
  #target: AppendTarget;
  #appendCount = 0;
  #reportedCount = 0;
  /** Whether the linger time is over, so that unsent appends go out as soon as the pipeline has capacity. */
  #isDue = false;
  #hasImmediate = false;
  #linger: { readonly timer: Timer; readonly forgetClient: () => void } | null = null;
  #failure: RaftKvError | null = null;
  #closed = false;

  /** @internal Use `stream.writer`. */
  constructor(context: StreamContext, name: Uint8Array, options: StreamWriterOptions) {
    WRITER_OPTIONS.check("writer", options);
    this.#context = context;
    this.pipelineSize = toPipelineSize(options.pipelineSize ?? PIPELINE_SIZE);
    this.#target = { name, fence: toFence(options.fence), matchSeq: toMatchSeq(options.matchSeq) };
    this.#lingerMs = options.lingerMs === 0 ? 0 : toMilliseconds("lingerMs", options.lingerMs, 0);
    this.#batchTimeoutMs = toMilliseconds("batchTimeoutMs", options.batchTimeoutMs, 30_000);
    const limits = context.limits() ?? DEFAULT_LIMITS;
    const { bytes, records } = limits.append;
    this.#batchMax = {
      records: Math.min(records, toCount("maxBatchRecords", options.maxBatchRecords, 0) || records),
      bytes: Math.min(bytes, toSize("maxBatchBytes", options.maxBatchBytes, BATCH_BYTES)),
      parts: Math.min(BATCH_PARTS_MAX, limits.operationsInTxn),
    };
  }

  /**
   * Appends records, which are copied immediately, and resolves when they are durable.
   * @throws {RaftKvError} INVALID_ARGUMENT or TOO_LARGE, which reject only these records; CLOSED if the writer is
   * closed or has failed (see `cause`); the errors of `stream.append`.
   */
  append(records: readonly NewRecord[]): Promise<AppendResult>;
  /**
   * Appends records, which are copied immediately, and resolves when the writer has capacity for more. `callback` gets
   * the outcome, in call order.
   * @throws {RaftKvError} INVALID_ARGUMENT or TOO_LARGE, which reject only these records; CLOSED if the writer is
   * closed or has failed (see `cause`).
   */
  append(records: readonly NewRecord[], callback: WriterCallback): Promise<void>;
  append(records: readonly NewRecord[], callback: WriterCallback | null = null): Promise<unknown> {
    if (callback === null) {
      return new Promise((resolve, reject) => {
        this.#enqueue(records, (result, error) => (error === null ? resolve(result) : reject(error)));
      });
    }
    let ticket: Ticket;
    try {
      ticket = this.#enqueue(records, inCallersContext(toCallback("the callback", callback) ?? callback));
    } catch (error) {
      return Promise.reject(error);
    }
    // A full batch stays unsent only if the pipeline is full. In that case the caller has to wait for capacity.
    if (!this.#unsent.fills(this.#batchMax)) return ACCEPTED;
    return new Promise<void>((resolve) => {
      ticket.accept = resolve;
    });
  }

  /**
   * Sends any partial batch now, and resolves when all earlier appends are durable and have been reported.
   * @throws {RaftKvError} the error of the first failed batch, or TIMEOUT if some append is still unanswered.
   */
  async flush(options: RequestOptions = NO_OPTIONS): Promise<void> {
    REQUEST_OPTIONS.check("flush", options);
    await waitWithin(this.#settled(), options, notSettled);
    if (this.#failure !== null) throw this.#failure;
  }

  /**
   * Stops accepting appends, and resolves when every append has been reported as a success or a failure. Unlike
   * `flush`, it does not reject if an append has failed.
   * @throws {RaftKvError} TIMEOUT if some append is still unanswered. The writer is closed anyway.
   */
  async close(options: RequestOptions = NO_OPTIONS): Promise<void> {
    REQUEST_OPTIONS.check("close", options);
    this.#closed = true;
    await waitWithin(this.#settled(), options, notSettled);
  }

  /** Closes the writer at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #enqueue(records: readonly NewRecord[], report: WriterCallback): Ticket {
    if (this.#closed) throw new RaftKvError("CLOSED", "the writer is closed");
    if (this.#failure !== null) throw brokenError(this.#failure);
    if (this.#context.closed.aborted) throw closedError();
    const parts = toParts(records);
    // An oversized append is rejected here, so that it cannot fail a batch that contains other appends.
    this.#context.requests.check(appendCall(this.#target, parts));
    const ticket: Ticket = { report, accept: null };
    this.#unsent.add({ parts, ticket });
    this.#appendCount += 1;
    if (this.#unsent.fills(this.#batchMax)) this.#send();
    this.#schedule();
    return ticket;
  }

  #schedule(): void {
    if (this.#isDue || this.#hasImmediate || this.#linger !== null || this.#unsent.isEmpty) return;
    const onDue = (): void => this.#sendAll();
    if (this.#lingerMs > 0) {
      // Closing the client ends the linger early, so that the timer does not keep the process alive (C4).
      this.#linger = {
        timer: setTimeout(onDue, this.#lingerMs),
        forgetClient: whenAborted(this.#context.closed, onDue),
      };
      return;
    }
    this.#hasImmediate = true;
    setImmediate(() => {
      this.#hasImmediate = false;
      onDue();
    });
  }

  #sendAll(): void {
    this.#isDue = true;
    this.#send();
  }

  #send(): void {
    while (this.#failure === null && this.#sentBatches.length < this.pipelineSize) {
      if (!this.#isDue && !this.#unsent.fills(this.#batchMax)) break;
      const batch = this.#unsent.cut(this.#batchMax);
      if (batch === null) break;
      this.#submit(batch);
    }
    if (!this.#unsent.isEmpty) return;
    this.#isDue = false;
    this.#stopLingering();
  }

  #stopLingering(): void {
    if (this.#linger === null) return;
    clearTimeout(this.#linger.timer);
    this.#linger.forgetClient();
    this.#linger = null;
  }

  #submit({ members, parts }: Batch<Ticket>): void {
    const batch: SentBatch = { members, call: appendCall(this.#target, parts), outcome: null };
    const { matchSeq } = this.#target;
    if (matchSeq !== null)
      this.#target = { ...this.#target, matchSeq: parts.reduce((sum, { count }) => sum + count, matchSeq) };
    this.#sentBatches.push(batch);
    this.#context.requests.submit(batch.call, this.#batchTimeoutMs, null, this.#chain).then(
      (result) => this.#answered(batch, result as AppendResult),
      (error: unknown) => {
        this.#failure ??= error as RaftKvError;
        this.#answered(batch, error as RaftKvError);
      },
    );
    for (const { ticket } of members) ticket.accept?.();
  }

  #answered(batch: SentBatch, outcome: AppendResult | RaftKvError): void {
    batch.outcome = outcome;
    this.#reportAnsweredBatches();
    if (this.#failure !== null && this.#sentBatches.length === 0) {
      const error = brokenError(this.#failure);
      for (const ticket of this.#unsent.drain()) this.#report(ticket, null, error);
    }
    this.#send();
    while (this.#flushes[0] !== undefined && this.#flushes[0].appends <= this.#reportedCount)
      this.#flushes.shift()?.resolve();
  }

  /** Stops at the first batch that is still in flight, so that outcomes are reported in order (C3). */
  #reportAnsweredBatches(): void {
    for (;;) {
      const batch = this.#sentBatches[0];
      if (batch === undefined || batch.outcome === null) return;
      this.#sentBatches.shift();
      if (batch.outcome instanceof RaftKvError)
        for (const { ticket } of batch.members) this.#report(ticket, null, batch.outcome);
      else this.#reportAppended(batch, batch.outcome);
    }
  }

  #reportAppended({ call, members }: SentBatch, result: AppendResult): void {
    const { revision } = result;
    let { first } = result;
    for (const { count, lastPart, ticket } of members) {
      const timestampMs = call.timestampOf(lastPart, result);
      this.#report(ticket, { first, next: first + count, timestampMs, revision }, null);
      first += count;
    }
  }

  #report(ticket: Ticket, result: AppendResult | null, error: RaftKvError | null): void {
    ticket.accept?.();
    callListener(() => void ticket.report(result, error));
    this.#reportedCount += 1;
  }

  #settled(): Promise<void> {
    if (this.#reportedCount === this.#appendCount) return ACCEPTED;
    this.#sendAll();
    return new Promise((resolve) => this.#flushes.push({ appends: this.#appendCount, resolve }));
  }
}

function notSettled(waitMs: number): string {
  return `some appends were not answered within ${waitMs} ms; they are still in progress`;
}
