import { RaftKvError } from "@raftkv/protocol";
import type { Compare } from "@raftkv/protocol";
import { backoffMs } from "../../base/backoff.js";
import { asBuffer } from "../../base/key-value-forms.js";
import { compare, del, get, put } from "../../model/operations.js";
import type { JobOperation, Operation } from "../../model/operations.js";
import { encodeJson } from "../../model/schema.js";
import { toOperation, txn, withAll } from "../../model/txn.js";
import { commitmentOf, guarded } from "../../recipes/stm-attempt.js";
import type { Changes, Commitment } from "../../recipes/stm-attempt.js";
import { pause, willPass } from "../../base/passing.js";
import { found } from "../context.js";
import { errorText, lostResult, stackOf } from "../failures.js";
import { NO_DATA, damagedJob, decodeJob, encodeJob } from "../layout.js";
import type { Entry, StoredJob } from "../layout.js";
import { nameInLine } from "../lines.js";
import type { RunContext } from "./config.js";

const BACKOFF_MS_MAX = 3_600_000;
/** The longest delays of a job whose step a quota refuses. They grow, so that it leaves the workers to other jobs. */
const QUOTA_BACKOFF_MS = { first: 4_000, last: 60_000 };

/** The result of ending an attempt. It is "gone" if the job's entry has changed. */
export type Ending = Commitment | "gone";

/** What a handler has left to commit, what it has returned, and whether the job is to stay for another run. */
export interface Work {
  readonly changes: Changes;
  readonly result: unknown;
  readonly isToKeep: boolean;
}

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
  /** The context that all jobs under the worker's current lease share. */
  protected readonly epoch: RunContext;
  readonly #key: string;

  constructor(epoch: RunContext, entry: Entry, stored = decodeJob(entry.value)) {
    this.epoch = epoch;
    this.entry = entry;
    this.#key = epoch.context.layout.due + entry.name;
    this.stored = stored;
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

  /** The key that takes the id of an ordered queue's item. Its handler may give that id to a successor. */
  get keyOfItemId(): string | null {
    return null;
  }

  /** Whether the job has nothing for a handler to do. Only a key of an ordered queue can be empty, or kept. */
  get isEmpty(): boolean {
    return false;
  }

  /** Returns whether `finish` should try to keep the job. */
  mayKeep(_handlerMs: number): boolean {
    return false;
  }

  /** What must run next under the same claim, if `finish` has left the entry as it is. */
  get next(): HeldJob | null {
    return null;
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
  finish({ changes, result }: Work): Promise<Ending> {
    const { operations } = changes;
    const { layout } = this.epoch.context;
    const { data, extras, id } = this.stored;
    const ownKeys = [this.#key];
    if (id !== null) ownKeys.push(layout.job + id);
    if (data.length === 0) ownKeys.push(layout.payload + this.id);
    const resultWrites =
      extras === undefined ? [] : this.resultWrites({ ...this.stored, id: this.id }, result);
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
    return this.end([...deletions, ...others, ...successorWrites, ...resultWrites], changes);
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
   * Returns the put that keeps a finished job, if it has a `keepMs`. The handler has done its work, so a result that
   * cannot be stored causes no other attempt. The cause is stored in its place.
   */
  protected resultWrites(job: StoredJob & { readonly id: string }, returned: unknown): Operation[] {
    const keepMs = job.extras?.keepMs;
    if (keepMs === undefined) return [];
    const { context, report } = this.epoch;
    const { valueBytes } = context.limits();
    const done = { ...job, diedAtMs: context.clock.shownMs };
    const store = (value: Uint8Array) => [
      put(context.layout.result + job.id, value, { ttlSeconds: keepMs / 1000 }),
    ];
    try {
      const result: unknown = returned === undefined ? undefined : JSON.parse(encodeJson(returned, null));
      const value = encodeJob({ ...done, extras: { ...done.extras, result } });
      if (value.length <= valueBytes) return store(value);
      throw new RaftKvError("TOO_LARGE", `it does not fit into a value of ${valueBytes} bytes`);
    } catch (cause) {
      const error = errorText(cause instanceof RaftKvError ? cause.message : cause);
      report(lostResult({ id: job.id, error }, cause), null);
      const { key, priority, schedule, scheduledAtMs } = done.extras ?? {};
      const lost = {
        ...done,
        error,
        extras: { key, priority, schedule, scheduledAtMs, isResultLost: true as const },
      };
      const value = encodeJob(lost);
      return store(value.length <= valueBytes ? value : encodeJob({ ...lost, error: null, data: NO_DATA }));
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
   * Commits `writes`, which delete or rewrite the entry, provided that the entry is unchanged (C15), and the conditions of
   * the handler's changes hold. A step that is sent twice finds the entry gone, and does nothing.
   */
  protected async end(writes: readonly Operation[], changes?: Omit<Changes, "operations">): Promise<Ending> {
    const { compares = [], guards = [] } = changes ?? {};
    const end = withAll(txn(), [this.#isUnchanged(), ...compares], guarded(guards, writes));
    // If a compare fails, reading the entry shows whether it was the entry or one of `compares` that changed.
    const operation = toOperation(compares.length === 0 ? end : end.else(get(this.#key, { keysOnly: true })));
    const result = await this.epoch.batcher.commit({ operation, keys: changes?.keys() });
    if (result.kind !== "txn") return "committed";
    const isGone = !result.succeeded && found(result.results[0])?.modRevision !== this.entry.revision;
    return isGone ? "gone" : commitmentOf(guards, result);
  }
}

function ifTooLarge<T>(instead: () => T): (refusal: unknown) => T {
  return (refusal) => {
    if (refusal instanceof RaftKvError && refusal.code === "TOO_LARGE") return instead();
    throw refusal;
  };
}
