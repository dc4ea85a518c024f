import { RaftKvError } from "@raftkv/protocol";
import { delay } from "@raftkv/protocol/timers";
import type { Attempt, Stm } from "../recipes/stm-attempt.js";
import { LostTransactionError, transact } from "../recipes/stm.js";
import { Setbacks } from "../requests/setbacks.js";
import type { ReadPlan, Start } from "../stream/read-plan.js";
import { StreamReading } from "../stream/reading.js";
import type { StreamRecord } from "../stream/records.js";
import type { StreamContext } from "../stream/stream-context.js";
import { BatchLimit } from "./batch-limit.js";
import { Claim } from "./claim.js";
import { PositionKey } from "./position-key.js";
import { behind, isSame, parsePosition, stillAt, textOf } from "./position.js";
import type { Position } from "./position.js";

/** Has the effect of one record through `tx`. Like any body of `stm` it may run again, and then its earlier writes are dropped. */
export type RecordHandler = (record: StreamRecord, tx: Stm) => unknown;

/** The arguments of `consume` as they were checked. */
export interface Job {
  readonly context: StreamContext;
  readonly name: Uint8Array;
  readonly key: Uint8Array;
  readonly handler: RecordHandler;
  readonly plan: ReadPlan;
  readonly batchSize: number;
  readonly takeOverMs: number;
}

const AGAIN_MS = 100;
/** A copy that stands by looks this often while records wait. */
const STANDBY_MS = 250;
const FIRST: Start = { by: "first", at: 0 };

/** Carries an error that ends the consumer, whatever its class and code, past the retries. */
class RecordFailure extends Error {
  constructor(cause: unknown, { seq }: StreamRecord) {
    super(`the record ${seq} has failed`, { cause });
    // The program gets the very thing that it threw, and only an object that is not frozen can carry the number.
    if (!(cause === Object(cause) && Reflect.set(Object(cause), "recordSeq", seq)))
      process.emitWarning(`a consumer ends: ${this.message}`, { code: "RAFTKV_CONSUMER_FAILED" });
  }
}

/** One copy of a consumer. It follows the stream from the stored position, and works on a record unless another copy does. */
export class Consumer {
  readonly #job: Job;
  readonly #key: PositionKey;
  readonly #claim: Claim;
  readonly #limit: BatchLimit;
  readonly #setbacks: Setbacks;
  #endSeq: number;
  #hasWarnedOfHandler = false;

  constructor(job: Job) {
    this.#job = job;
    this.#key = new PositionKey(job.context, job.name, job.key, job.plan);
    this.#claim = new Claim(job.context.stm.client, this.#key.options);
    this.#limit = new BatchLimit(job.batchSize);
    this.#setbacks = new Setbacks(job.context.watches, "a consumer");
    this.#endSeq = job.plan.endSeq;
  }

  /** See `Stream.consume`. */
  async run(): Promise<void> {
    const { context, plan } = this.#job;
    try {
      for (;;) {
        try {
          if (await this.#consume()) return;
        } catch (error) {
          plan.signal?.throwIfAborted();
          if (plan.follow && context.closed.aborted && isOfClosing(error)) return;
          if (error instanceof RecordFailure) throw error.cause;
          // The position tells whether a commit of unknown outcome was carried out.
          if (!plan.follow || !mayPass(error)) throw error;
          this.#setbacks.failed(error as RaftKvError);
          await delay(AGAIN_MS, {});
        }
      }
    } finally {
      await this.#claim.release();
    }
  }

  /** Consumes from the stored position on. Resolves with false when that must be read again, and with true at the end. */
  async #consume(): Promise<boolean> {
    const { context, name, plan } = this.#job;
    const found = await this.#key.settle();
    if (found === null) return !(await this.#awaitStream());
    let { position } = found;
    // The end stays where the tail was at first, or a copy that stands by might never reach it.
    if (!plan.follow) this.#endSeq = Math.min(this.#endSeq, found.stream.next);
    if (position.next >= found.stream.next) this.#setbacks.passed();
    const onwards = { ...plan, from: startOf(position), id: found.stream.id, endSeq: this.#endSeq };
    let hasTurn = false;
    for await (const records of new StreamReading(context, name, onwards).batches()) {
      for (let at = 0; at < records.length;) {
        if (!(hasTurn && this.#claim.mayWork) && !(await this.#takeTurn(position))) return false;
        hasTurn = true;
        const batch = records.slice(at, at + this.#limit.records);
        const moved = await this.#commit(batch, position);
        if (moved === null) return false;
        position = moved;
        at += batch.length;
      }
    }
    return true;
  }

  /** Resolves with false if the consumer ends before a stream has a record for it. @throws {RaftKvError} STREAM_NOT_FOUND. */
  async #awaitStream(): Promise<boolean> {
    const { context, name, plan } = this.#job;
    this.#setbacks.passed();
    for await (const _record of new StreamReading(context, name, { ...plan, from: FIRST, limit: 1 }))
      return true;
    return false;
  }

  /** Stands by while another copy works, and then names this one in the position. Resolves with false if that has changed. */
  async #takeTurn(position: Position): Promise<boolean> {
    const claim = this.#claim;
    for (;;) {
      const stored = await this.#key.read();
      if (stored?.isOriginal !== true) return false;
      const isTaken = await claim.isOfAnother(stored.worker);
      if (isTaken) {
        this.#setbacks.passed();
        void claim.release();
        await delay(STANDBY_MS, {});
      }
      if (!isSame(stored, position)) return false;
      if (isTaken) continue;
      await claim.hold();
      return stored.worker === claim.id || this.#key.write(position, claim.id, stored.kv);
    }
  }

  /** Resolves with the position behind the batch, or with null if nothing was written and the batch is to be formed anew. */
  async #commit(batch: readonly StreamRecord[], from: Position): Promise<Position | null> {
    const { context, key, plan } = this.#job;
    const last = batch.at(-1) as StreamRecord;
    const to = behind(last, from.stream);
    // The position is read in the transaction of the effect, so of two copies with the same record one commits (C12).
    const body = async (tx: Attempt): Promise<boolean> => {
      const kv = await tx.get(key);
      const stored = kv === null ? null : parsePosition(kv);
      if (stored === null || !isSame(stored, from) || stored.worker !== this.#claim.id) return false;
      tx.relyOn(key, stillAt(key, from));
      for (const record of batch) await this.#handle(record, tx);
      tx.put(key, textOf(to, this.#claim.id, kv));
      return true;
    };
    try {
      // A slow handler uses up the transaction's time, and its requests must not fail for that.
      const patience = { timeoutMs: plan.timeoutMs, requestMsMin: plan.timeoutMs, signal: plan.signal };
      if (!(await transact(context.stm, body, patience))) return null;
    } catch (error) {
      this.#refused(batch, error);
      return null;
    }
    this.#limit.committed();
    this.#setbacks.passed();
    return to;
  }

  async #handle(record: StreamRecord, tx: Attempt): Promise<void> {
    const { handler, takeOverMs } = this.#job;
    this.#claim.releaseAfter(takeOverMs, () => {
      if (this.#hasWarnedOfHandler) return;
      this.#hasWarnedOfHandler = true;
      const message = `a consumer's handler has taken ${takeOverMs} ms for the record ${record.seq}, so another copy may take over (takeOverMs)`;
      process.emitWarning(message, { code: "RAFTKV_SLOW_HANDLER" });
    });
    try {
      await handler(record, tx);
    } catch (error) {
      // An outage that the handler meets through `tx` is the consumer's to outlast.
      throw tx.hasFailedWith(error) && mayPass(error) ? error : new RecordFailure(error, record);
    } finally {
      this.#claim.idle();
    }
  }

  /** Returns if another try at the batch's records may succeed, and throws otherwise. */
  #refused(batch: readonly StreamRecord[], error: unknown): void {
    const [first] = batch as [StreamRecord];
    const isLost: boolean = error instanceof LostTransactionError;
    if (!(error instanceof RaftKvError) || (!isLost && mayPass(error))) throw error;
    // A refusal does not say which record it is about, so only a single one is blamed.
    if (batch.length > 1) this.#limit.lowerTo(isLost ? 1 : Math.ceil(batch.length / 2));
    else if (isLost && this.#job.plan.follow)
      this.#setbacks.failed(new RaftKvError("TIMEOUT", `at the record ${first.seq}, ${error.message}`));
    else throw new RecordFailure(error, first);
  }
}

function startOf({ fromTimestampMs, next }: Position): Start {
  if (fromTimestampMs === null) return { by: "seq", at: next };
  return fromTimestampMs === 0 ? FIRST : { by: "timestampMs", at: fromTimestampMs };
}

function mayPass(error: unknown): boolean {
  return error instanceof RaftKvError && (error.retryable || !error.outcomeKnown);
}

/** Whether the closing of the client may have caused the error. It ends the calls that a handler makes too. */
function isOfClosing(error: unknown): boolean {
  if (!(error instanceof RecordFailure)) return error instanceof RaftKvError;
  const { cause } = error;
  return cause instanceof RaftKvError && (cause.code === "CLOSED" || !cause.outcomeKnown);
}
