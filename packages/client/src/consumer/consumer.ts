import { RaftKvError } from "@raftkv/protocol";
import { delay } from "@raftkv/base/timers";
import { refuseGenerator } from "../options/options.js";
import type { Attempt, Stm } from "../recipes/stm-attempt.js";
import { LostTransactionError, transact } from "../recipes/stm.js";
import { OutageWarning } from "../base/outage-warning.js";
import type { ReadPlan, Start } from "../reading/read-plan.js";
import { StreamReading } from "../reading/reading.js";
import type { StreamRecord } from "../model/records.js";
import type { StreamContext } from "../reading/stream-context.js";
import { Claim } from "./claim.js";
import { PositionKey } from "./position-key.js";
import { positionAfter, isSame, parsePosition, stillAt, textOf } from "./position.js";
import type { Position } from "./position.js";
import { willPass } from "../base/passing.js";
import { wantedWaitMs } from "../base/backoff.js";

/** A lowered limit doubles after this many commits. Growth is slow because an oversized batch must be redone. */
const COMMITS_UNTIL_GROWTH = 100;

/** Processes one record, writing through `tx`. A retry discards those writes and calls the handler again. */
export type RecordHandler = (record: StreamRecord, tx: Stm) => unknown;

export interface ConsumerConfig {
  readonly context: StreamContext;
  readonly name: Uint8Array;
  readonly key: Uint8Array;
  readonly handler: RecordHandler;
  readonly plan: ReadPlan;
  readonly batchSize: number;
  readonly takeOverMs: number;
}

const RETRY_MS = 100;
/** The interval at which a standby copy polls while records are waiting. */
const STANDBY_MS = 250;
const FIRST: Start = { by: "first", at: 0 };

/** Wraps an error that must stop the consumer, so that the retry logic ignores its class and code. */
class RecordFailure extends Error {
  constructor(cause: unknown, { seq }: StreamRecord) {
    super(`the record ${seq} has failed`, { cause });
    // Tag the error with `recordSeq`, so that the caller can see which record failed. If the error is a primitive or is
    // frozen, it cannot be tagged, so the record is named in a warning instead.
    const isTagged = cause === Object(cause) && Reflect.set(Object(cause), "recordSeq", seq);
    if (!isTagged)
      process.emitWarning(`a consumer ends: ${this.message}`, { code: "RAFTKV_CONSUMER_FAILED" });
  }
}

/**
 * One running copy of a consumer. All copies share a key that stores their position in the stream. One copy, the
 * worker, handles the records after that position, and the others stand by to take over.
 */
export class Consumer {
  readonly #config: ConsumerConfig;
  readonly #positionKey: PositionKey;
  /** The lease that marks this copy as the worker. */
  readonly #claim: Claim;
  readonly #batchLimit: BatchLimit;
  readonly #outageWarning: OutageWarning;
  #endSeq: number;
  #hasWarnedOfHandler = false;

  constructor(config: ConsumerConfig) {
    this.#config = config;
    this.#positionKey = new PositionKey(config.context, config.name, config.key, config.plan);
    this.#claim = new Claim(config.context.stm.client, this.#positionKey.options);
    this.#batchLimit = new BatchLimit(config.batchSize);
    this.#outageWarning = new OutageWarning(config.context.watches, "a consumer");
    this.#endSeq = config.plan.endSeq;
  }

  async run(): Promise<void> {
    const { context, plan } = this.#config;
    try {
      for (;;) {
        try {
          if ((await this.#consume()) === "finished") return;
        } catch (error) {
          plan.signal?.throwIfAborted();
          if (plan.follow && context.closed.aborted && isCausedByClose(error)) return;
          if (error instanceof RecordFailure) throw error.cause;
          // A consumer that follows the stream retries after an outage. If the outcome of a commit was unknown, the
          // retry rereads the position, which shows whether the commit was applied.
          if (!plan.follow || !willPass(error)) throw error;
          this.#outageWarning.failed(error);
          // An abort or the client's close only cuts the pause short, and the next try reports it.
          const signal = plan.signal ?? context.closed;
          await delay(wantedWaitMs(error) ?? RETRY_MS, { signal }).catch(() => {});
        }
      }
    } finally {
      await this.#claim.release();
    }
  }

  /** Consumes from the stored position. "again" means that the position must be reread. */
  async #consume(): Promise<"finished" | "again"> {
    const { context, name, plan } = this.#config;
    const start = await this.#positionKey.settle();
    if (start === null) return (await this.#awaitStream()) ? "again" : "finished";
    let { position } = start;
    // Without `follow`, stop where the stream ended when it was first read. If the end moved with the stream, a standby
    // copy might never reach it.
    if (!plan.follow) this.#endSeq = Math.min(this.#endSeq, start.stream.next);
    if (position.next >= start.stream.next) this.#outageWarning.passed();
    const resumePlan = { ...plan, from: startOf(position), id: start.stream.id, endSeq: this.#endSeq };
    let isWorker = false;
    for await (const records of new StreamReading(context, name, resumePlan).batches()) {
      for (let at = 0; at < records.length;) {
        // The worker's role is claimed before the first batch, and again whenever the lease has lapsed.
        const mustClaim: boolean = !isWorker || !this.#claim.mayWork;
        if (mustClaim && !(await this.#becomeWorker(position))) return "again";
        isWorker = true;
        const batch = records.slice(at, at + this.#batchLimit.records);
        const nextPosition = await this.#commit(batch, position);
        if (nextPosition === null) return "again";
        position = nextPosition;
        at += batch.length;
      }
    }
    return "finished";
  }

  /** Waits for the stream's first record. Returns false if the read ends before one arrives. */
  async #awaitStream(): Promise<boolean> {
    const { context, name, plan } = this.#config;
    this.#outageWarning.passed();
    for await (const _record of new StreamReading(context, name, { ...plan, from: FIRST, limit: 1 }))
      return true;
    return false;
  }

  /** Waits until no other copy is active, then records this copy as the worker. Returns false if the position moved. */
  async #becomeWorker(position: Position): Promise<boolean> {
    const claim = this.#claim;
    for (;;) {
      const stored = await this.#positionKey.read();
      // A key that is missing, or was not written by a consumer, must go through `settle` again.
      if (stored?.isOriginal !== true) return false;
      const isOtherWorking = await claim.isHeldByOther(stored.worker);
      if (isOtherWorking) {
        this.#outageWarning.passed();
        void claim.release();
        await delay(STANDBY_MS, {});
      }
      if (!isSame(stored, position)) return false;
      if (isOtherWorking) continue;
      await claim.hold();
      return stored.worker === claim.id || this.#positionKey.write(position, claim.id, stored.kv);
    }
  }

  /** Returns the position after the batch, or null if nothing was written and the batch must be rebuilt. */
  async #commit(batch: readonly StreamRecord[], from: Position): Promise<Position | null> {
    const { context, key, plan } = this.#config;
    const last = batch.at(-1) as StreamRecord;
    const to = positionAfter(last, from.stream);
    // The position is read in the handler's transaction, so only one copy can commit a given record (C12).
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
      // A slow handler may use up the transaction's timeout. With `requestMsMin`, each read and the commit still get
      // the full `timeoutMs`.
      const { signal = null } = this.#positionKey.options;
      const options = { timeoutMs: plan.timeoutMs, requestMsMin: plan.timeoutMs, signal };
      const onQuota = plan.follow ? (refusal: RaftKvError) => this.#outageWarning.failed(refusal) : undefined;
      if (!(await transact(context.stm, body, { ...options, onQuota }))) return null;
    } catch (error) {
      this.#handleFailedCommit(batch, error);
      return null;
    }
    this.#batchLimit.committed();
    this.#outageWarning.passed();
    return to;
  }

  /** Runs the handler. If that outlasts `takeOverMs`, the lease is released, so that another copy can take over. */
  async #handle(record: StreamRecord, tx: Attempt): Promise<void> {
    const { handler, takeOverMs } = this.#config;
    await this.#claim.pace();
    this.#claim.releaseAfter(takeOverMs, () => {
      if (this.#hasWarnedOfHandler) return;
      this.#hasWarnedOfHandler = true;
      const message = `a consumer's handler has taken ${takeOverMs} ms for the record ${record.seq}, so another copy may take over (takeOverMs)`;
      process.emitWarning(message, { code: "RAFTKV_SLOW_HANDLER" });
    });
    try {
      refuseGenerator("what the handler has returned", await handler(record, tx));
    } catch (error) {
      // If a request made through `tx` fails because of an outage, the consumer retries instead of stopping.
      throw tx.hasFailedWith(error) && willPass(error) ? error : new RecordFailure(error, record);
    } finally {
      this.#claim.idle();
    }
  }

  /** Handles a failed commit. Returns if retrying the records may succeed, and throws otherwise. */
  #handleFailedCommit(batch: readonly StreamRecord[], error: unknown): void {
    const [first] = batch as [StreamRecord];
    const isLost: boolean = error instanceof LostTransactionError;
    const isPassing: boolean = !isLost && willPass(error);
    if (!(error instanceof RaftKvError) || isPassing) throw error;
    // A commit that is rejected or keeps conflicting (`isLost`) does not reveal which record is at fault. The batch is
    // therefore made smaller until that record is committed alone.
    if (batch.length > 1) this.#batchLimit.lowerTo(isLost ? 1 : Math.ceil(batch.length / 2));
    else if (isLost && this.#config.plan.follow)
      this.#outageWarning.failed(new RaftKvError("TIMEOUT", `at the record ${first.seq}, ${error.message}`));
    else throw new RecordFailure(error, first);
  }
}

function startOf({ fromTimestampMs, next }: Position): Start {
  if (fromTimestampMs === null) return { by: "seq", at: next };
  return fromTimestampMs === 0 ? FIRST : { by: "timestampMs", at: fromTimestampMs };
}

/** Returns whether closing the client may have caused the error. Closing also fails the handler's own calls. */
function isCausedByClose(error: unknown): boolean {
  if (!(error instanceof RecordFailure)) return error instanceof RaftKvError;
  const { cause } = error;
  return cause instanceof RaftKvError && (cause.code === "CLOSED" || !cause.outcomeKnown);
}

/** The number of records that a consumer puts in one transaction: `batchSize`, or fewer after a batch has failed. */
class BatchLimit {
  readonly #max: number;
  #commits = 0;
  records: number;

  constructor(batchSize: number) {
    this.#max = batchSize;
    this.records = batchSize;
  }

  lowerTo(records: number): void {
    this.records = records;
    this.#commits = 0;
  }

  committed(): void {
    this.#commits += 1;
    if (this.#commits % COMMITS_UNTIL_GROWTH === 0) this.records = Math.min(this.#max, 2 * this.records);
  }
}
