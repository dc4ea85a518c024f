import { RaftKvError } from "@raftkv/protocol";
import type { StreamChange, StreamChangeReply, StreamInfoReply } from "@raftkv/protocol";
import type { Bytes } from "../bytes.js";
import { appendCall } from "../calls/append-call.js";
import type { AppendResult } from "../calls/append-call.js";
import type { Call } from "../calls/call.js";
import { streamChangeCall, streamInfoCall } from "../calls/stream-calls.js";
import { consume } from "../consumer/consume.js";
import type { StreamConsumeOptions } from "../consumer/consume.js";
import type { RecordHandler } from "../consumer/consumer.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { REQUEST_OPTIONS, isLinearizable, toCount } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { toReadPlan } from "./read-plan.js";
import type { StreamReadOptions } from "./read-plan.js";
import { StreamReading } from "./reading.js";
import { toParts } from "./records.js";
import type { NewRecord } from "./records.js";
import type { StreamContext } from "./stream-context.js";
import { infoFromReply } from "./stream-info.js";
import type { StreamInfo } from "./stream-info.js";
import {
  APPEND_OPTIONS,
  INFO_OPTIONS,
  NO_FENCE,
  toCreation,
  toFence,
  toMatchSeq,
  toStreamName,
} from "./stream-options.js";
import type { StreamAppendOptions, StreamCreateOptions, StreamInfoOptions } from "./stream-options.js";
import { StreamWriter } from "./writer.js";
import type { StreamWriterOptions } from "./writer.js";

/**
 * An ordered list of records, numbered without gaps. This object is only its name, and costs nothing to make.
 * Every method may end as `client.put` or `client.get` does, and with NOT_UPGRADED.
 */
export class Stream<K extends Bytes = Bytes> {
  readonly name: K;
  readonly #name: Uint8Array;
  readonly #context: StreamContext;

  /** Use `client.stream`. */
  constructor(context: StreamContext, name: K) {
    this.#name = toStreamName(name);
    this.#context = context;
    this.name = name;
  }

  /**
   * Creates the stream, or changes the settings that are given.
   * @throws {RaftKvError} STREAM_EXISTS, with `ifExists: "refuse"`; STREAM_DELETING; RESERVED_KEY.
   */
  async create(
    options: StreamCreateOptions = NO_OPTIONS,
  ): Promise<StreamInfo<K> & { readonly created: boolean }> {
    const reply = await this.#change(toCreation(options), options);
    return { ...this.#changed(reply), created: !reply.existed };
  }

  /**
   * Appends all records or none, exactly once, and resolves when they are durable. It creates a stream that is not there.
   * @throws {RaftKvError} APPEND_CONDITION, with `nextSeq` and `fence`; STREAM_DELETING; RESERVED_KEY.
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

  /** Gives a writer that appends in order, without waiting for each answer. @throws {RaftKvError} INVALID_ARGUMENT. */
  writer(options: StreamWriterOptions = NO_OPTIONS): StreamWriter {
    return new StreamWriter(this.#context, this.#name, options);
  }

  /** Gives records for a loop, and begins when the loop does. @throws {RaftKvError} INVALID_ARGUMENT; the rest where it is iterated. */
  read(options: StreamReadOptions = NO_OPTIONS): StreamReading {
    return new StreamReading(this.#context, this.#name, toReadPlan(options, this.#context.timeoutMs));
  }

  /**
   * Hands each record to `handler` in an `stm` that also moves the position in the key `position`. What the handler writes
   * through that transaction is written exactly once for each record, however many consumers run or crash (C12).
   * Of the consumers with one position, one works and the others stand by.
   * @throws what the handler throws, with the record's number as `recordSeq`; as `read`; {RaftKvError} NOT_A_NUMBER: the key
   *   holds no position; TIMEOUT, unless it follows: a record's transaction has lost to other writers.
   */
  consume(
    position: Bytes,
    handler: RecordHandler,
    options: StreamConsumeOptions = NO_OPTIONS,
  ): Promise<void> {
    return consume({ context: this.#context, name: this.#name }, position, handler, options);
  }

  /** Resolves with null when there is no such stream. */
  async info(options: StreamInfoOptions = NO_OPTIONS): Promise<StreamInfo<K> | null> {
    INFO_OPTIONS.check("info", options);
    const call = streamInfoCall(this.#name, isLinearizable(options.consistency), null);
    const { stream } = (await this.#context.submit(call, options)) as StreamInfoReply;
    return stream === null ? null : (infoFromReply(stream, typeof this.name === "string") as StreamInfo<K>);
  }

  /** Gives the number of the next record and the time of the last. Both are 0 for a stream that is not there. */
  async tail(
    options: StreamInfoOptions = NO_OPTIONS,
  ): Promise<{ readonly next: number; readonly timestampMs: number }> {
    INFO_OPTIONS.check("tail", options);
    const info = await this.info(options);
    return { next: info?.next ?? 0, timestampMs: info?.lastTimestampMs ?? 0 };
  }

  /** Removes the records below `seq`, or all if there are fewer. @throws {RaftKvError} STREAM_NOT_FOUND. */
  async trim(seq: number, options: RequestOptions = NO_OPTIONS): Promise<StreamInfo<K>> {
    REQUEST_OPTIONS.check("trim", options);
    return this.#changed(
      await this.#change({ kind: "trim", seq: toCount("seq", seq ?? Number.NaN, 0) }, options),
    );
  }

  /** Sets the fence, or clears it with null. Appends that carry another token are refused from then on. */
  async fence(token: string | null, options: RequestOptions = NO_OPTIONS): Promise<StreamInfo<K>> {
    REQUEST_OPTIONS.check("fence", options);
    // A token that is undefined by mistake must not clear the fence.
    const fence = token === null ? NO_FENCE : toFence(token ?? "");
    return this.#changed(await this.#change({ kind: "fence", fence }, options));
  }

  /** Deletes the stream with its records. Its name is free again once the leader has removed them. */
  async delete(options: RequestOptions = NO_OPTIONS): Promise<{ readonly deleted: boolean }> {
    REQUEST_OPTIONS.check("delete", options);
    return { deleted: (await this.#change({ kind: "delete" }, options)).existed };
  }

  #change(change: StreamChange, options: RequestOptions): Promise<StreamChangeReply> {
    return this.#context.submit(streamChangeCall(this.#name, change), options) as Promise<StreamChangeReply>;
  }

  #changed({ stream }: StreamChangeReply): StreamInfo<K> {
    if (stream === null)
      throw new RaftKvError("PROTOCOL", "the answer to a change of a stream names no stream");
    return infoFromReply(stream, typeof this.name === "string") as StreamInfo<K>;
  }
}
