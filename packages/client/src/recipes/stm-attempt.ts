import { RaftKvError } from "@raftkv/protocol";
import { refuseGenerator } from "../options/options.js";
import type { Compare } from "@raftkv/protocol";
import { delay } from "@raftkv/base/timers";
import { wantedWaitMs } from "../base/backoff.js";
import { willPass } from "../base/passing.js";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import type { Bytes, KindOf } from "../base/bytes.js";
import type { RecipeClient } from "./recipe-client.js";
import { toOperation, txn, withAll } from "../model/txn.js";
import type { TxnResult } from "../model/txn.js";
import { KeyValue } from "../model/key-value.js";
import type { Lease } from "../model/lease.js";
import { append, compare, del, get, increment, put, toLeaseId } from "../model/operations.js";
import type { IncrementFields, JobOperation, Operation } from "../model/operations.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import type { RequestOptions } from "../options/options.js";
import type { NewRecord } from "../model/records.js";
import type { AppendConditions } from "../model/stream-options.js";
import { combine, dependsOnKey, entryAfter } from "./stm-writes.js";

type StmPutFields = NonNullable<Parameters<Stm["put"]>[2]>;

const PUT_FIELDS = new OptionNames<StmPutFields>(
  { lease: true, ttlSeconds: true, keepTtl: true },
  { ignores: ["previous"] },
);
/** These calls take no options, but plain JavaScript may pass those of the client's call of the same name. */
const NO_FIELDS = new OptionNames<object>({}, { mayBeCallback: true });

/**
 * The transaction through which the body of `client.stm`, a job's handler or a stream's consumer reads and writes.
 * Writes are collected, and applied at the commit. If you write a key twice, the last write wins, except that an
 * increment adds to the earlier write. A key that you write without reading it never causes a conflict.
 */
export interface Stm {
  /**
   * Reads a key at the revision of the transaction's first read. A key that this transaction has put is returned with
   * its new value, and with 0 as its revisions and version. Fails like `client.get`.
   */
  get<K extends Bytes>(key: K): Promise<KeyValue<KindOf<K>> | null>;
  /** Sets a key when the transaction commits. @throws {RaftKvError} INVALID_ARGUMENT. */
  put(
    key: Bytes,
    value: Bytes,
    fields?: {
      readonly lease?: Lease | number | undefined;
      readonly ttlSeconds?: number | undefined;
      readonly keepTtl?: boolean | undefined;
    },
  ): void;
  /** Adds to a counter when the transaction commits. This does not read the key, so it causes no conflict. */
  increment(key: Bytes, by?: number | IncrementFields): void;
  /** Deletes a key when the transaction commits. */
  delete(key: Bytes): void;
  /** Appends records when the transaction commits. If a condition fails, `stm` rejects with APPEND_CONDITION. */
  append(stream: Bytes, records: readonly NewRecord[], conditions?: AppendConditions): void;
  /**
   * Adds a job from `queue.job()` when the transaction commits, unless the queue already has its id.
   * @example
   * ```ts
   * const receipts = client.queue<{ order: number }>("receipts");
   * await client.stm((tx) => {
   *   tx.put("orders/7", "paid");
   *   tx.enqueue(receipts.job({ order: 7 })); // both happen, or neither
   * });
   * ```
   */
  enqueue(job: JobOperation): void;
}

/** The function that `client.stm` runs. It runs again after a conflict, so it must be safe to repeat. */
export type StmBody<Result> = (tx: Stm) => Promise<Result> | Result;

/** An internal body, which may use all of `Attempt` and not only `Stm`. */
export type AttemptBody<Result> = (tx: Attempt) => Promise<Result> | Result;

export type QuotaListener = (refusal: RaftKvError) => void;

/**
 * Writes all the things of one kind that a body has left for the commit (see `Attempt.atCommit`). `tries` counts the
 * earlier calls. It may resolve with false, to be called again without a commit.
 */
export type LateWriter<Thing> = (
  tx: Attempt,
  things: readonly Thing[],
  call: { readonly tries: number; readonly options: RequestOptions },
) => Promise<boolean>;

/** What a commit writes, and on which conditions. */
export interface Changes {
  /** The body must run again if one of these fails. */
  readonly compares: readonly Compare[];
  /** Only the late writes must be worked out again if one of these fails. See `guarded`. */
  readonly guards: readonly Compare[];
  readonly operations: readonly Operation[];
  /** Returns the keys of all reads and writes, as `Attempt.keys` does. */
  keys(): Map<string, boolean>;
}

/** How a commit has ended. Nothing is written after a "conflict" of its compares, or if its guards are "outdated". */
export type Commitment = "committed" | "conflict" | "outdated";

type Snapshot = Promise<{ readonly revision: number }>;

/** The number of times that a read may be retried at a newer revision because its revision was compacted. */
const SNAPSHOT_ADVANCES_MAX = 3;

/**
 * One run of a transaction's body. It reads at one revision and buffers the writes, which `commit` applies if the keys
 * that were read are unchanged. A key's "name" is its bytes as a Latin-1 string, which can index a Map.
 */
export class Attempt implements Stm {
  /** The prefix of the client's namespace, as Latin-1. */
  readonly namespace: string;
  /** The prefixed names of what the late writes contend for, in the format of `keys`. */
  readonly lateNames = new Map<string, boolean>();
  /** A key that the commit frees for the late writes: the one that takes the id of the handler's own item. */
  freedKey: string | null = null;
  /** The revision that the commit has made, or 0. */
  revision = 0;
  readonly #lateThings = new Map<LateWriter<never>, unknown[]>();
  readonly #client: RecipeClient;
  readonly #options: () => RequestOptions;
  readonly #onQuota: QuotaListener | undefined;
  /**
   * The snapshot is the revision at which all keys are read, and the first read sets it. If that revision is compacted,
   * the snapshot advances to the current revision, provided that every key read so far is unchanged.
   */
  #snapshot: Snapshot | null = null;
  /**
   * The entries that were read, by key name. Null means that the key did not exist.
   * Keys are copied to strings, because the caller may reuse a key's array.
   */
  readonly #reads = new Map<string, KeyValue | null>();
  /** For each key name, the conditions that the commit checks instead of the default one, that the key is unchanged. */
  readonly #customConditions = new Map<string, readonly Compare[]>();
  /** The last write of each key. */
  readonly #writes = new Map<string, Operation>();
  readonly #appends: Operation[] = [];
  /** The jobs to add, by the name of the key that makes each one unique. */
  readonly #jobs = new Map<string, Operation>();
  /** The error of a failed read. Once it is set, the attempt cannot commit, even if the body caught the error. */
  #readFailure: Error | null = null;
  #isOver = false;

  constructor(
    client: RecipeClient,
    namespace: string,
    options: () => RequestOptions,
    onQuota?: QuotaListener,
  ) {
    this.namespace = namespace;
    this.#client = client;
    this.#options = options;
    this.#onQuota = onQuota;
  }

  /** Runs the body without committing. Resolves with null if the body must run again. */
  async run<Result>(body: AttemptBody<Result>): Promise<{ readonly result: Awaited<Result> } | null> {
    let result: Awaited<Result>;
    try {
      result = await body(this);
      refuseGenerator("what the function returns", result);
      if (this.#readFailure !== null) throw this.#readFailure;
    } catch (error) {
      // A read failed because the snapshot was compacted and could not advance. Run the body again at a newer revision.
      if (isCompacted(this.#readFailure)) return null;
      throw error;
    } finally {
      this.#isOver = true;
    }
    return { result };
  }

  get reads(): ReadonlyMap<string, KeyValue | null> {
    return this.#reads;
  }

  /** Whether the commit depends on what the body has read. */
  get mayConflict(): boolean {
    return this.#reads.size > 0 && (this.lateNames.size > 0 || this.changes(null).operations.length > 0);
  }

  /** Returns whether `error` came from a read rather than from the body's own code. */
  hasFailedWith(error: unknown): boolean {
    return this.#readFailure !== null && this.#readFailure === error;
  }

  /** Allows a key that was read to change before the commit, as long as `compares` hold. */
  relyOn(key: Bytes, compares: readonly Compare[]): void {
    this.#customConditions.set(this.#nameOf(key), compares);
  }

  /** Returns the accessed keys, with `prefix` in front. A key's value in the map is true if the attempt writes it. */
  keys(prefix: string): Map<string, boolean> {
    const names = [...this.#reads.keys(), ...this.#writes.keys(), ...this.#jobs.keys()];
    return new Map(names.map((name) => [prefix + name, this.#writes.has(name) || this.#jobs.has(name)]));
  }

  /** Returns the prefixed names of the keys that were both read and written. */
  updatedKeys(prefix: string): string[] {
    return [...this.#writes.keys()].filter((name) => this.#reads.has(name)).map((name) => prefix + name);
  }

  async get<K extends Bytes>(key: K, surplus = NO_OPTIONS): Promise<KeyValue<KindOf<K>> | null> {
    NO_FIELDS.check("tx.get", surplus, key);
    const name = this.#nameOf(key);
    const pendingWrite = this.#writes.get(name);
    let kv: KeyValue | null = null;
    if (pendingWrite === undefined || dependsOnKey(pendingWrite.op)) {
      const earlierRead = this.#reads.get(name);
      kv = earlierRead === undefined ? await this.#read(name) : earlierRead;
    }
    if (pendingWrite !== undefined) kv = entryAfter(pendingWrite.op, kv);
    return kv === null ? null : new KeyValue(key as unknown as KindOf<K>, new Uint8Array(kv.value), kv);
  }

  put(key: Bytes, value: Bytes, fields: StmPutFields = NO_OPTIONS): void {
    PUT_FIELDS.check("tx.put", fields, key);
    const name = this.#nameOf(key);
    const bytes = new Uint8Array(toBytes("value", value));
    const lease = toLeaseId(fields.lease);
    const { keepTtl = false, ttlSeconds } = fields;
    this.#write(name, put(keyOf(name), bytes, { lease, ttlSeconds, keepTtl }));
  }

  increment(key: Bytes, by: number | IncrementFields = 1, ...surplus: []): void {
    const name = this.#nameOf(key);
    this.#write(name, increment(keyOf(name), by, ...surplus));
  }

  delete(key: Bytes, surplus = NO_OPTIONS): void {
    NO_FIELDS.check("tx.delete", surplus, key);
    const name = this.#nameOf(key);
    this.#write(name, del(keyOf(name)));
  }

  #write(name: string, operation: Operation): void {
    const earlier = this.#writes.get(name);
    this.#writes.set(
      name,
      earlier === undefined ? operation : { ...operation, op: combine(earlier.op, operation.op) },
    );
  }

  append(stream: Bytes, records: readonly NewRecord[], conditions: AppendConditions = NO_OPTIONS): void {
    this.#refuseIfOver();
    this.#appends.push(append(stream, records, conditions));
  }

  enqueue(job: JobOperation, surplus = NO_OPTIONS): void {
    NO_FIELDS.check("tx.enqueue", surplus);
    const { id, op } = Object(job) as Partial<JobOperation>;
    // A job operation is a nested transaction whose first compare tests the key that makes the job unique.
    const key = typeof id === "string" && op?.kind === "txn" ? op.compares[0]?.range.start : undefined;
    if (key === undefined) throw invalid("tx.enqueue() takes the result of queue.job()");
    const name = this.#nameOf(key);
    if (!this.#jobs.has(name)) this.#jobs.set(name, job);
  }

  /**
   * Leaves a thing for `write`, whose reads are no concern of the body, such as the number of a queue's next item. These
   * "late writes" are worked out at the commit. If their reads are outdated, only they and the commit are repeated.
   * @param name what the thing contends for. A client's commits with the same name take turns.
   */
  atCommit<Thing>(write: LateWriter<Thing>, thing: Thing, name: string): void {
    this.#refuseIfOver();
    if (!this.#lateThings.get(write)?.push(thing)) this.#lateThings.set(write, [thing]);
    this.lateNames.set(this.namespace + name, true);
  }

  /** Works out the late writes in an attempt of their own. Resolves with null if that must be repeated. */
  async runLate(tries: number): Promise<Attempt | null> {
    const late = new Attempt(this.#client, this.namespace, this.#options, this.#onQuota);
    late.freedKey = this.freedKey;
    for (const [write, things] of this.#lateThings) {
      const isReady = write(late, things as never[], { tries, options: this.#options() });
      if (!(await isReady.catch((error: unknown) => (isCompacted(error) ? false : Promise.reject(error)))))
        return null;
    }
    return late;
  }

  /** Returns the writes and their conditions. All reads came from one revision, so without writes nothing is checked. */
  changes(late: Attempt | null): Changes {
    const operations = [...this.#writes.values(), ...this.#appends, ...this.#jobs.values()];
    for (const operation of late?.changes(null).operations ?? []) operations.push(operation);
    return {
      compares: operations.length === 0 ? [] : this.#readConditions(),
      guards: late === null ? [] : late.#readConditions(),
      operations,
      keys: () => (late === null ? this.keys("") : new Map([...this.keys(""), ...late.keys("")])),
    };
  }

  async commit({ compares, guards, operations }: Changes, options: RequestOptions): Promise<Commitment> {
    if (operations.length === 0) return "committed";
    const result = await withAll(this.#client.txn(), compares, guarded(guards, operations)).commit(options);
    this.revision = result.revision;
    return commitmentOf(guards, result);
  }

  #readConditions(): Compare[] {
    return [...this.#reads].flatMap(
      ([name, kv]) =>
        this.#customConditions.get(name) ?? [compare(keyOf(name)).modRevision.equals(kv?.modRevision ?? 0)],
    );
  }

  /** Takes the place of a read. The commit fails if the key is not as assumed. */
  assume(key: Bytes, kv: KeyValue | null): void {
    this.#reads.set(this.#nameOf(key), kv);
  }

  /** Reads keys in one request, which sets the snapshot. It must come before any other read. */
  async readFirst(keys: readonly Bytes[]): Promise<void> {
    const names = keys.map((key) => this.#nameOf(key));
    const firstRead = withAll(
      this.#client.txn(),
      [],
      keys.map((key) => get(key)),
    ).commit(this.#options());
    this.#snapshot = firstRead;
    for (const [at, result] of (await firstRead).results.entries())
      this.#reads.set(names[at] as string, result.kind === "get" ? result.kv : null);
  }

  async #read(name: string): Promise<KeyValue | null> {
    try {
      if (this.#snapshot !== null) return await this.#readAtSnapshot(name, this.#snapshot);
      await this.readFirst([keyOf(name)]);
      return this.#reads.get(name) ?? null;
    } catch (error) {
      this.#readFailure ??= error as Error;
      throw error;
    }
  }

  /** Reads at the snapshot's revision. After a compaction the snapshot advances, so that a slow body can finish. */
  async #readAtSnapshot(name: string, from: Snapshot): Promise<KeyValue | null> {
    for (let advances = 0; ; advances += 1) {
      const snapshot: Snapshot = this.#snapshot ?? from;
      const { revision } = await snapshot;
      try {
        const kv = await this.#getAt(name, revision);
        // A concurrent read has moved the snapshot to a newer revision. This key may have changed since, so read it
        // again.
        if (snapshot !== this.#snapshot) continue;
        this.#reads.set(name, kv);
        return kv;
      } catch (error) {
        if (!isCompacted(error) || advances >= SNAPSHOT_ADVANCES_MAX) throw error;
        if (snapshot === this.#snapshot) this.#snapshot = this.#advanceSnapshot(error);
      }
    }
  }

  /** Repeats only the refused read, because a body that exceeds the rate by itself would do so in every run. */
  async #getAt(name: string, revision: number): Promise<KeyValue | null> {
    for (;;) {
      try {
        return await this.#client.get(keyOf(name), { ...this.#options(), revision });
      } catch (error) {
        if (!this.#onQuota || this.#isOver || !willPass(error) || error.code !== "QUOTA_EXCEEDED")
          throw error;
        this.#onQuota(error);
        await delay(wantedWaitMs(error) ?? 0);
      }
    }
  }

  /** Returns the current revision if every key that was read is unchanged, and throws `compacted` otherwise. */
  async #advanceSnapshot(compacted: RaftKvError): Promise<{ readonly revision: number }> {
    const check = withAll(this.#client.txn(), this.#readConditions(), []);
    const result = await check.commit(this.#options()).catch(() => null);
    if (result?.succeeded !== true) throw compacted;
    return result;
  }

  /** Returns the same name for a key whether it is given as a string or as bytes. */
  #nameOf(key: Bytes): string {
    this.#refuseIfOver();
    return Buffer.from(toBytes("key", key)).toString("latin1");
  }

  #refuseIfOver(): void {
    if (!this.#isOver) return;
    const message = "the transaction has ended: its body must await every call that it makes";
    throw invalid(message);
  }
}

/** Nests the writes in a transaction of their own, whose result tells failed guards from a conflict. */
export function guarded(guards: readonly Compare[], writes: readonly Operation[]): readonly Operation[] {
  return guards.length === 0 ? writes : [toOperation(withAll(txn(), guards, writes))];
}

export function commitmentOf(
  guards: readonly Compare[],
  { results: [first], succeeded }: Pick<TxnResult, "results" | "succeeded">,
): Commitment {
  if (!succeeded) return "conflict";
  return guards.length > 0 && first?.kind === "txn" && !first.succeeded ? "outdated" : "committed";
}

function isCompacted(error: unknown): error is RaftKvError {
  return error instanceof RaftKvError && error.code === "COMPACTED";
}

function keyOf(name: string): Uint8Array {
  return Buffer.from(name, "latin1");
}
