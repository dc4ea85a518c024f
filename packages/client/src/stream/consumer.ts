import { RaftKvError } from "@raftkv/protocol";
import { delay } from "@raftkv/protocol/timers";
import { toBytes } from "../bytes.js";
import type { Bytes } from "../bytes.js";
import type { KeyValue } from "../key-value.js";
import { OptionNames } from "../options/option-names.js";
import { toCount } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import type { Stm } from "../recipes/stm-attempt.js";
import { closedError } from "../requests/outcome.js";
import { ChunkSource } from "./chunk-source.js";
import { FOLLOW_NAMES, toReadPlan } from "./read-plan.js";
import type { ReadPlan, StreamReadOptions } from "./read-plan.js";
import { StreamReading } from "./reading.js";
import type { StreamRecord } from "./records.js";
import type { StreamContext } from "./stream-context.js";

/** Has the effect of one record through `tx`. Like any body of `stm` it may run again, and then its earlier writes are dropped. */
export type RecordHandler = (record: StreamRecord, tx: Stm) => unknown;

/** `from` counts only while there is no position, and `follow` is on by default. */
export interface StreamConsumeOptions extends Omit<StreamReadOptions, "limit" | "maxBytes" | "order"> {
  /** Most records that share one transaction, if so many are waiting. 1. */
  readonly batchSize?: number;
}

const CONSUME_OPTIONS = new OptionNames<StreamConsumeOptions>({ ...FOLLOW_NAMES, batchSize: true });
const AGAIN_MS = 100;

interface Job {
  readonly context: StreamContext;
  readonly name: Uint8Array;
  readonly position: Bytes;
  readonly handler: RecordHandler;
}

/**
 * What a position's key says. The time is that of the record before `next`, and tells the stream from a later one of its name.
 * The stream's id could not, since an import changes it. A position that was set by hand has no time.
 */
interface Position {
  readonly next: number;
  readonly timestampMs: number | null;
}

/** See `Stream.consume`. */
export async function consume(job: Job, options: StreamConsumeOptions): Promise<void> {
  CONSUME_OPTIONS.check("consume", options);
  if (typeof job.handler !== "function")
    throw new RaftKvError("INVALID_ARGUMENT", `the handler is ${typeof job.handler}: a function is wanted`);
  const { batchSize, follow = true, ...reading } = options;
  const plan = toReadPlan({ ...reading, follow }, job.context.timeoutMs);
  const position = new Uint8Array(toBytes("key", job.position));
  const consumer = new Consumer({ ...job, position }, plan, toCount("batchSize", batchSize, 1) || 1);
  const { closed } = job.context;
  if (closed.aborted) throw closedError();
  for (;;) {
    try {
      if (await consumer.run()) return;
    } catch (error) {
      plan.signal?.throwIfAborted();
      if (!(error instanceof RaftKvError) || !plan.follow) throw error;
      if (closed.aborted) return;
      // The position tells whether a commit of unknown outcome was carried out.
      if (!error.retryable && error.outcomeKnown) throw error;
      await delay(AGAIN_MS, {});
    }
  }
}

class Consumer {
  readonly #job: Job;
  readonly #batchSize: number;
  readonly #options: RequestOptions;
  #plan: ReadPlan;
  /** The text of the position's key as this consumer last read or wrote it; null for none. */
  #stored: string | null = null;

  constructor(job: Job, plan: ReadPlan, batchSize: number) {
    this.#job = job;
    this.#plan = plan;
    this.#batchSize = batchSize;
    this.#options = { timeoutMs: plan.timeoutMs, ...(plan.signal === null ? {} : { signal: plan.signal }) };
  }

  /** Consumes from the stored position on. Resolves with false as soon as somebody else has moved that. */
  async run(): Promise<boolean> {
    const { context, name, position } = this.#job;
    const kv = await context.stm((tx) => tx.get(position), this.#options);
    this.#stored = kv?.text() ?? null;
    const plan = kv === null ? this.#plan : await this.#planAt(positionOf(kv));
    for await (const records of new StreamReading(context, name, plan).batches()) {
      // A start such as { last: 0 } must not move on with the tail if the first commit has to be tried again.
      if (this.#stored === null && plan.from?.by === "last")
        this.#plan = { ...plan, from: { by: "first", at: records[0]?.seq ?? 0 } };
      for (let at = 0; at < records.length; at += this.#batchSize)
        if (!(await this.#commit(records.slice(at, at + this.#batchSize)))) return false;
    }
    return true;
  }

  /** The position is read in the transaction of the effect, so of two consumers with the same record one commits (C12). */
  async #commit(records: readonly StreamRecord[]): Promise<boolean> {
    const { context, handler, position } = this.#job;
    const { seq, timestampMs } = records.at(-1) as StreamRecord;
    const moved = JSON.stringify({ next: seq + 1, timestampMs });
    const isDone = await context.stm(async (tx) => {
      if (((await tx.get(position))?.text() ?? null) !== this.#stored) return false;
      for (const record of records) await handler(record, tx);
      tx.put(position, moved);
      return true;
    }, this.#options);
    if (isDone) this.#stored = moved;
    return isDone;
  }

  /** A position in an earlier stream of this name means that no record of the present one was consumed. */
  async #planAt({ next, timestampMs }: Position): Promise<ReadPlan> {
    const { context, name } = this.#job;
    const onwards: ReadPlan = { ...this.#plan, from: { by: "seq", at: next } };
    if (timestampMs === null || next === 0) return onwards;
    const once = { ...this.#plan, follow: false, linearizable: true };
    const { stream } = await new ChunkSource(context, name, once, this.#plan.signal ?? context.closed).peek(
      null,
    );
    const anew: ReadPlan = { ...this.#plan, from: { by: "first", at: 0 }, id: stream?.id ?? null };
    if (stream === null || stream.next < next) return anew;
    const from = { by: "seq", at: next - 1 } as const;
    const before = { ...once, id: stream.id, from, endSeq: next, endMs: Infinity, skipTrimmed: true };
    for await (const record of new StreamReading(context, name, before))
      if (record.timestampMs !== timestampMs) return anew;
    return { ...onwards, id: stream.id };
  }
}

/** @throws {RaftKvError} NOT_A_NUMBER. */
function positionOf(kv: KeyValue): Position {
  let value: unknown = null;
  try {
    value = JSON.parse(kv.text().trim());
  } catch {
    // It is refused below.
  }
  const { next = -1, timestampMs = null } = (
    typeof value === "number" ? { next: value } : Object(value)
  ) as Partial<Position>;
  if (Number.isSafeInteger(next) && next >= 0) return { next, timestampMs };
  throw new RaftKvError(
    "NOT_A_NUMBER",
    "the position's key holds neither a consumer's position nor a record's number",
  );
}
