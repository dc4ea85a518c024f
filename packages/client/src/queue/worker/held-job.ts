import { RaftKvError } from "@raftkv/protocol";
import type { Compare } from "@raftkv/protocol";
import { backoffMs } from "../../base/backoff.js";
import { asBuffer } from "../../base/key-value-forms.js";
import { compare, del, get, put } from "../../model/operations.js";
import type { JobOperation, Operation } from "../../model/operations.js";
import { encodeJson } from "../../model/schema.js";
import { toOperation, txn, withAll } from "../../model/txn.js";
import type { Attempt } from "../../recipes/stm-attempt.js";
import { pause, willPass } from "../../base/passing.js";
import { found } from "../context.js";
import { errorText, stackOf } from "../failures.js";
import { NO_DATA, damagedJob, decodeJob, encodeJob } from "../layout.js";
import type { Entry, StoredJob } from "../layout.js";
import { nameInLine } from "../lines.js";
import type { RunContext } from "./config.js";

const BACKOFF_MS_MAX = 3_600_000;
/** The longest delays of a job whose step a quota refuses. They grow, so that it leaves the workers to other jobs. */
const QUOTA_BACKOFF_MS = { first: 4_000, last: 60_000 };

/** The result of ending an attempt: committed, the job's entry was gone, or a key that the handler read had changed. */
export type Ending = "committed" | "gone" | "conflict";

/**
 * A claimed job, and the transactions that end its attempt: finish, fail, bury, postpone, give back or recover.
 *
 * Each of them deletes or rewrites the job's "entry", its key under `due`, and requires that the entry is still at the
 * claimed revision. At most one of them can therefore take effect (C15).
 *
 * A job may have two more keys. The key under `job` holds the entry's name, and is absent while that name serves as the
 * job's id (`stored.id` is null). The key under `payload` holds large data, in which case `stored.data` is empty.
 */
export class HeldJob {
  readonly entry: Entry;
  readonly stored: StoredJob;
  readonly id: string;
  readonly attempt: number;
  /** Whether the job has nothing for a handler to do. Only a key of an ordered queue can be empty, or kept. */
  isEmpty = false;
  /** Whether `finish` has left the entry as it is, so that another run must follow under the same claim. */
  isKept = false;
  /** The context that all jobs under the worker's current lease share. */
  protected readonly epoch: RunContext;
  readonly #key: string;

  constructor(epoch: RunContext, entry: Entry) {
    this.epoch = epoch;
    this.entry = entry;
    this.#key = epoch.context.layout.due + entry.name;
    this.stored = decodeJob(entry.value);
    this.id = this.stored.id ?? entry.name;
    this.attempt = this.stored.failed + 1;
  }

  /** Whether the data is stored apart from the entry. */
  get hasPayload(): boolean {
    return this.stored.data.length === 0 && this.stored.isDamaged !== true;
  }

  /** The fields by which a handler knows what it runs. */
  get identity(): { readonly id: string; readonly key?: string } {
    return { id: this.id };
  }

  /** Decides whether the coming `finish` tries to keep the job. */
  planToKeep(_handlerMs: number): boolean {
    return false;
  }

  /** Commits `operations` and resolves with their results, or with null if the entry is gone. */
  async ifUnchanged(...operations: Operation[]) {
    const step = txn()
      .if(this.#isUnchanged())
      .then(...operations);
    const result = await this.epoch.batcher.commit({ operation: toOperation(step) });
    return result.kind === "txn" && result.succeeded ? result.results : null;
  }

  /** Reads data that is stored apart from the entry. Resolves with null if the entry is gone. */
  async readPayload(): Promise<Uint8Array | null> {
    const { context, signal } = this.epoch;
    const key = context.layout.payload + this.id;
    // Both reads resolve with undefined if the entry is gone, and with null if only the payload is missing.
    const readTogether = async () => (await this.ifUnchanged(get(key)))?.map(found)[0];
    // A value that is too large for a transaction's reply is read alone. It is this job's if the entry is unchanged
    // afterwards.
    const readAlone = async () => {
      const alone = await this.outlastOutage(() => context.client.get(key, { signal }));
      return (await this.ifUnchanged()) === null ? undefined : alone;
    };
    const kv = await readTogether().catch(ifTooLarge(readAlone));
    if (kv === null) throw damagedJob(this.id);
    return kv?.value ?? null;
  }

  /** Commits the handler's writes with the end of the job. */
  finish(
    tx: Pick<Attempt, "keys">,
    { compares, operations }: ReturnType<Attempt["changes"]>,
    result: unknown,
  ): Promise<Ending> {
    const { layout } = this.epoch.context;
    const { data, extras, id } = this.stored;
    const ownKeys = [this.#key];
    if (id !== null) ownKeys.push(layout.job + id);
    if (data.length === 0) ownKeys.push(layout.payload + this.id);
    const resultWrites = extras?.keepMs === undefined ? [] : [this.#resultPut(result, extras.keepMs)];
    if (operations.length === 0) return this.end([...ownKeys.map((key) => del(key)), ...resultWrites]);
    // The handler may have enqueued a successor with this job's id. Its check for a free id would fail, because
    // compares see the state before the transaction. Its writes are therefore applied without that check.
    const successor = operations.find((operation) => this.hasOwnId(operation));
    const successorWrites = successor?.nested?.then ?? [];
    const successorKeys = successorWrites.map(({ op }) =>
      op.kind === "put" ? asBuffer(op.key).toString() : null,
    );
    const deletions = ownKeys.filter((key) => !successorKeys.includes(key)).map((key) => del(key));
    const others = operations.filter((operation) => operation !== successor);
    return this.end([...deletions, ...others, ...successorWrites, ...resultWrites], compares, tx.keys(""));
  }

  /** Counts the attempt, and makes the job wait for its backoff. */
  fail(error: unknown): Promise<Ending> {
    return this.#reschedule(this.#failedWith(error), this.#backoffMs);
  }

  /** Counts the attempt, and moves the job to the dead jobs. */
  async bury(error: unknown): Promise<Ending> {
    const { clock, layout } = this.epoch.context;
    const diedAtMs = (await this.#readClock()) ? Math.floor(clock.earliestMs) : Date.now();
    const pointer = put(layout.job + this.id, "");
    return this.#move(layout.dead + this.id, { ...this.#failedWith(error), diedAtMs }, [pointer]);
  }

  postpone(delayMs: number): Promise<Ending> {
    return this.#reschedule({ ...this.stored, crashes: 0 }, delayMs);
  }

  waitForQuota(): Promise<Ending> {
    const refusals = this.stored.extras?.refusals ?? 0;
    const extras = { ...this.stored.extras, refusals: refusals + 1 };
    return this.#reschedule({ ...this.stored, crashes: 0, extras }, backoffMs(refusals, QUOTA_BACKOFF_MS));
  }

  /** Returns the job to its place without counting the attempt. No claim lists the entry's new version. */
  giveBack(): Promise<Ending> {
    return this.end([put(this.#key, this.entry.value)]);
  }

  /** Counts the attempt of a worker that has died. Several workers may try this at once, and one of them succeeds. */
  async recover(): Promise<void> {
    const { attempts, crashes = 0, error: earlierError } = this.stored;
    const crashedJob = { ...this.stored, failed: this.attempt, crashes: crashes + 1 };
    if (this.attempt < attempts) {
      // After its first attempt the job keeps its entry's name, and so its position. After later crashes, random delays
      // separate the jobs that crashed together.
      if (this.attempt === 1) await this.end([put(this.#key, encodeJob(crashedJob))]);
      else await this.#reschedule(crashedJob, Math.ceil(Math.random() * this.#backoffMs));
      return;
    }
    const suffix = earlierError === null ? "" : `; an earlier attempt failed with: ${earlierError}`;
    const message = `the worker died or lost its lease during the last attempt${suffix}`;
    if ((await this.bury(message)) === "committed")
      this.epoch.report(new Error(message), { id: this.id, attempt: this.attempt, isDead: true });
  }

  get #backoffMs(): number {
    const { backoffMs, failed } = this.stored;
    return Math.max(backoffMs, Math.min(backoffMs * 2 ** Math.min(failed, 32), BACKOFF_MS_MAX));
  }

  #failedWith(error: unknown): StoredJob {
    const extras = { ...this.stored.extras, stack: stackOf(error) };
    return { ...this.stored, failed: this.attempt, error: errorText(error), crashes: 0, extras };
  }

  /** Returns whether the operation enqueues a job with this job's id into this queue. */
  protected hasOwnId(operation: Operation): boolean {
    const { id, namespace, op } = operation as Partial<JobOperation>;
    const { layout, stm } = this.epoch.context;
    if (id !== this.id || namespace !== stm.prefix || op?.kind !== "txn") return false;
    return asBuffer(op.compares[0]?.range.start ?? NO_DATA).toString() === layout.job + id;
  }

  /**
   * Returns the put that keeps the finished job for `keepMs`. The handler has done its work, so a result that cannot be
   * stored is dropped instead of causing another attempt.
   */
  #resultPut(returned: unknown, keepMs: number): Operation {
    const { context, report } = this.epoch;
    const { valueBytes } = context.limits();
    const done = { ...this.stored, id: this.id, diedAtMs: context.clock.shownMs };
    const store = (value: Uint8Array) =>
      put(context.layout.result + this.id, value, { ttlSeconds: keepMs / 1000 });
    const { priority, schedule, scheduledAtMs } = done.extras ?? {};
    try {
      const result: unknown = returned === undefined ? undefined : JSON.parse(encodeJson(returned, null));
      const value = encodeJob({ ...done, extras: { ...done.extras, result } });
      if (value.length <= valueBytes) return store(value);
      throw new RaftKvError("TOO_LARGE", `it does not fit into a value of ${valueBytes} bytes`);
    } catch (cause) {
      report(
        new RaftKvError(
          "INVALID_VALUE",
          `the result of the job ${this.id} is not kept: ${(cause as Error).message}`,
          { cause },
        ),
        null,
      );
      return store(encodeJob({ ...done, error: null, extras: { priority, schedule, scheduledAtMs } }));
    }
  }

  /** Moves the job to a new entry that is due after `delayMs`. */
  async #reschedule(job: StoredJob, delayMs: number): Promise<Ending> {
    const { clock, layout } = this.epoch.context;
    const hasTime = await this.#readClock();
    // Without the cluster's time, the entry gets the due time 0, and an expiring key enforces the delay.
    const name = nameInLine(hasTime ? clock.nameAfter(delayMs) : clock.nameAt(0), job.extras);
    const writes = [put(layout.job + this.id, name)];
    if (!hasTime && delayMs > 0) writes.push(put(layout.delay + name, "", { ttlSeconds: delayMs / 1000 }));
    return this.#move(layout.due + name, job, writes);
  }

  /** Stores the job under another key. */
  #move(key: string, job: StoredJob, writes: readonly Operation[]): Promise<Ending> {
    const store = (changes: Partial<StoredJob>, ...more: Operation[]) =>
      this.end([
        del(this.#key),
        put(key, encodeJob({ ...job, id: this.id, ...changes })),
        ...writes,
        ...more,
      ]);
    // If the cluster's limit for a value is too small, the data moves to a key of its own, and then the error is left
    // out. The remains of a damaged entry are dropped, because they must not overwrite an intact payload.
    const payloadKey = this.epoch.context.layout.payload + this.id;
    const payloadWrites = job.data.length === 0 || job.isDamaged === true ? [] : [put(payloadKey, job.data)];
    const extras = { ...job.extras, refusals: undefined, stack: undefined, trace: undefined };
    return store({})
      .catch(ifTooLarge(() => store({ data: NO_DATA, extras }, ...payloadWrites)))
      .catch(ifTooLarge(() => store({ data: NO_DATA, extras, error: null }, ...payloadWrites)));
  }

  /** Reads the cluster's time. Resolves with false if that is refused, for example at the limit of streams. */
  async #readClock(): Promise<boolean> {
    const { context, report, signal } = this.epoch;
    try {
      await this.outlastOutage(() => context.clock.refresh());
      return true;
    } catch (error) {
      signal.throwIfAborted();
      report(error, null);
      return false;
    }
  }

  protected async outlastOutage<T>(request: () => Promise<T>): Promise<T> {
    for (let tries = 0; ; tries += 1) {
      try {
        return await request();
      } catch (error) {
        if (!willPass(error)) throw error;
        await pause(tries, null, error);
        this.epoch.signal.throwIfAborted();
      }
    }
  }

  #isUnchanged(): Compare {
    return compare(this.#key).modRevision.equals(this.entry.revision);
  }

  /**
   * Commits `writes`, which delete or rewrite the entry, provided that the entry and `reads` are unchanged (C15). A step
   * that is sent twice finds the entry gone, and does nothing.
   */
  protected async end(
    writes: readonly Operation[],
    reads: readonly Compare[] = [],
    keys?: ReadonlyMap<string, boolean>,
  ): Promise<Ending> {
    const end = withAll(txn(), [this.#isUnchanged(), ...reads], writes);
    // If a compare fails, reading the entry shows whether it was the entry or one of `reads` that changed.
    const operation = toOperation(reads.length === 0 ? end : end.else(get(this.#key, { keysOnly: true })));
    const result = await this.epoch.batcher.commit({ operation, keys });
    if (result.kind !== "txn" || result.succeeded) return "committed";
    return found(result.results[0])?.modRevision === this.entry.revision ? "conflict" : "gone";
  }
}

function ifTooLarge<T>(instead: () => T): (refusal: unknown) => T {
  return (refusal) => {
    if (refusal instanceof RaftKvError && refusal.code === "TOO_LARGE") return instead();
    throw refusal;
  };
}
