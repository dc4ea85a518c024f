import { DEFAULT_LIMITS, RaftKvError } from "@raftkv/protocol";
import type { StreamChange, StreamChangeReply, StreamInfoReply } from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import { appendCall } from "../calls/append-call.js";
import type { AppendResult } from "../calls/append-call.js";
import type { Call } from "../calls/call.js";
import { streamChangeCall, streamInfoCall } from "../calls/stream-calls.js";
import { consume } from "../consumer/consume.js";
import type { StreamConsumeOptions } from "../consumer/consume.js";
import type { RecordHandler } from "../consumer/consumer.js";
import { lagOf } from "./lag.js";
import type { ConsumerLag } from "./lag.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { REQUEST_OPTIONS, isLinearizable, toCount } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { toReadPlan } from "../reading/read-plan.js";
import type { StreamReadOptions } from "../reading/read-plan.js";
import { StreamReading } from "../reading/reading.js";
import { toParts } from "../model/records.js";
import type { NewRecord } from "../model/records.js";
import type { StreamContext } from "../reading/stream-context.js";
import { infoFromReply } from "../reading/stream-info.js";
import type { StreamInfo } from "../reading/stream-info.js";
import {
  APPEND_OPTIONS,
  INFO_OPTIONS,
  NO_FENCE,
  toCreation,
  toFence,
  toMatchSeq,
  toStreamName,
} from "../model/stream-options.js";
import type { StreamAppendOptions, StreamCreateOptions, StreamInfoOptions } from "../model/stream-options.js";
import { StreamWriter } from "./writer.js";
import type { StreamWriterOptions } from "./writer.js";

/**
 * A handle to an ordered list of records with consecutive sequence numbers. Creating the handle costs nothing. Every
 * method can fail like `client.put` or `client.get`, or with NOT_UPGRADED.
 */
export class Stream<K extends Bytes = Bytes> {
  /** The stream's name, as it was given. */
  readonly name: K;
  readonly #name: Uint8Array;
  readonly #context: StreamContext;

  /** @internal Use `client.stream`. */
  constructor(context: StreamContext, name: K) {
    this.#name = toStreamName(name);
    this.#context = context;
    this.name = name;
  }

  /** The cluster's limits for one append. The bytes include headers and a few bytes of framing for each record. */
  get limits(): { readonly records: number; readonly bytes: number } {
    const { bytes, records } = this.#context.limits()?.append ?? DEFAULT_LIMITS.append;
    return { records, bytes };
  }

  /**
   * Creates the stream, or updates the given settings if it exists.
   * @throws {RaftKvError} STREAM_EXISTS (only with `ifExists: "refuse"`), STREAM_DELETING, RESERVED_KEY.
   */
  async create(
    options: StreamCreateOptions = NO_OPTIONS,
  ): Promise<StreamInfo<K> & { readonly created: boolean }> {
    const reply = await this.#change(toCreation(options), options);
    return { ...this.#infoAfterChange(reply), created: !reply.existed };
  }

  /**
   * Appends records atomically and exactly once, creating the stream if needed. Resolves when they are durable.
   * @throws {RaftKvError} APPEND_CONDITION (with `nextSeq` and `fence`), STREAM_DELETING, RESERVED_KEY.
   */
  append(records: readonly NewRecord[], options: StreamAppendOptions = NO_OPTIONS): Promise<AppendResult> {
    let call: Call;
    try {
      APPEND_OPTIONS.check("append", options);
      const target = {
        name: this.#name,
        fence: toFence(options.fence),
        matchSeq: toMatchSeq(options.matchSeq),
      };
      call = appendCall(target, toParts(records));
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#context.submit(call, options) as Promise<AppendResult>;
  }

  /** Returns a writer that pipelines appends and keeps them in order. @throws {RaftKvError} INVALID_ARGUMENT. */
  writer(options: StreamWriterOptions = NO_OPTIONS): StreamWriter {
    return new StreamWriter(this.#context, this.#name, options);
  }

  /**
   * Returns the records for a `for await` loop. Throws INVALID_ARGUMENT at once; the loop throws all other errors.
   *
   * Nothing is fetched until the loop starts. The reader then stays one page ahead of it.
   * @example
   * ```ts
   * const events = client.stream("events");
   * for await (const record of events.read({ from: { last: 10 }, follow: true })) console.log(record.text());
   * ```
   */
  read(options: StreamReadOptions = NO_OPTIONS): StreamReading {
    return new StreamReading(this.#context, this.#name, toReadPlan(options, this.#context.timeoutMs));
  }

  // Upholds C12.
  /**
   * Calls `handler` for each record, inside an `stm` transaction that also advances the position stored in the key
   * `position`. The handler's writes through that transaction take effect exactly once per record, however many
   * consumers run or crash. If several consumers share a position, one is active and the others stand by.
   *
   * If the handler throws, `consume` rejects with that error and sets its `recordSeq` to the record's sequence number.
   * It runs until `signal` aborts or the client is closed, unless you pass `end` or `follow: false`.
   * @throws {RaftKvError} the errors of `read`; NOT_A_NUMBER if the key holds no position; with `follow: false`,
   * TIMEOUT if a record's transaction keeps conflicting with other writers.
   * @example
   * ```ts
   * await client.stream("events").consume("positions/counter", (record, tx) => {
   *   tx.increment(`counts/${record.text()}`); // exactly once for each record
   * });
   * ```
   */
  consume(
    position: Bytes,
    handler: RecordHandler,
    options: StreamConsumeOptions = NO_OPTIONS,
  ): Promise<void> {
    return consume({ context: this.#context, name: this.#name }, position, handler, options);
  }

  /** Returns the stream's state and settings, or null if the stream does not exist. */
  async info(options: StreamInfoOptions = NO_OPTIONS): Promise<StreamInfo<K> | null> {
    INFO_OPTIONS.check("info", options);
    const call = streamInfoCall(this.#name, isLinearizable(options.consistency), null);
    const { stream } = (await this.#context.submit(call, options)) as StreamInfoReply;
    return stream === null ? null : (infoFromReply(stream, typeof this.name === "string") as StreamInfo<K>);
  }

  /** Returns the next sequence number and the last record's timestamp. Both are 0 if the stream does not exist. */
  async tail(
    options: StreamInfoOptions = NO_OPTIONS,
  ): Promise<{ readonly next: number; readonly timestampMs: number }> {
    INFO_OPTIONS.check("tail", options);
    const info = await this.info(options);
    return { next: info?.next ?? 0, timestampMs: info?.lastTimestampMs ?? 0 };
  }

  /**
   * Returns how far the consumer with this position key is behind, or null if the stream or the key does not exist.
   * @throws {RaftKvError} NOT_A_NUMBER if the key holds no position.
   */
  async lag(position: Bytes, options: StreamInfoOptions = NO_OPTIONS): Promise<ConsumerLag | null> {
    INFO_OPTIONS.check("lag", options);
    return lagOf(this, this.#context, position, options);
  }

  /**
   * Removes all records with a sequence number below `seq`. Readers that start afterwards no longer see them.
   * @throws {RaftKvError} STREAM_NOT_FOUND.
   */
  async trim(seq: number, options: RequestOptions = NO_OPTIONS): Promise<StreamInfo<K>> {
    REQUEST_OPTIONS.check("trim", options);
    return this.#infoAfterChange(
      await this.#change({ kind: "trim", seq: toCount("seq", seq ?? Number.NaN, 0) }, options),
    );
  }

  /**
   * Sets the fencing token, of up to 256 bytes, or clears it with null. Appends that carry a different token are then
   * rejected.
   */
  async fence(token: string | null, options: RequestOptions = NO_OPTIONS): Promise<StreamInfo<K>> {
    REQUEST_OPTIONS.check("fence", options);
    // An accidental `undefined` must not clear the fence.
    const fence = token === null ? NO_FENCE : toFence(token ?? "");
    return this.#infoAfterChange(await this.#change({ kind: "fence", fence }, options));
  }

  /**
   * Deletes the stream and its records. Until the leader has removed all of them, reusing the name fails with
   * STREAM_DELETING.
   */
  async delete(options: RequestOptions = NO_OPTIONS): Promise<{ readonly deleted: boolean }> {
    REQUEST_OPTIONS.check("delete", options);
    return { deleted: (await this.#change({ kind: "delete" }, options)).existed };
  }

  #change(change: StreamChange, options: RequestOptions): Promise<StreamChangeReply> {
    return this.#context.submit(streamChangeCall(this.#name, change), options) as Promise<StreamChangeReply>;
  }

  #infoAfterChange({ stream }: StreamChangeReply): StreamInfo<K> {
    if (stream === null)
      throw new RaftKvError("PROTOCOL", "the answer to a change of a stream names no stream");
    return infoFromReply(stream, typeof this.name === "string") as StreamInfo<K>;
  }
}
