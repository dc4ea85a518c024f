import { RaftKvError } from "@raftkv/protocol";
import type { Compare } from "@raftkv/protocol";
import { toBytes } from "../bytes.js";
import type { Bytes, KindOf } from "../bytes.js";
import type { RecipeClient } from "./recipe-client.js";
import { KeyValue } from "../key-value.js";
import type { Lease } from "../lease.js";
import { append, compare, del, get, put, toLeaseId } from "../operations.js";
import type { Operation } from "../operations.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import type { RequestOptions } from "../options/options.js";
import { warnIfOfHolder } from "../options/shared-ttl.js";
import type { NewRecord } from "../stream/records.js";
import type { AppendConditions } from "../stream/stream-options.js";

type StmPutFields = NonNullable<Parameters<Stm["put"]>[2]>;

const PUT_FIELDS = new OptionNames<StmPutFields>(
  { lease: true, ttlSeconds: true },
  { ignores: ["previous"] },
);

/** The body of `client.stm` reads and writes through this. */
export interface Stm {
  /**
   * Gives a key as it stood at the first read. A key that this transaction has put has 0 for its revisions and version.
   * @throws {RaftKvError} as `client.get`.
   */
  get<K extends Bytes>(key: K): Promise<KeyValue<KindOf<K>> | null>;
  /** Takes effect at the commit. @throws {RaftKvError} INVALID_ARGUMENT. */
  put(
    key: Bytes,
    value: Bytes,
    fields?: { readonly lease?: Lease | number; readonly ttlSeconds?: number | undefined },
  ): void;
  /** Takes effect at the commit. */
  delete(key: Bytes): void;
  /** Appends at the commit. A condition that fails then ends `stm` with APPEND_CONDITION. @throws {RaftKvError} INVALID_ARGUMENT. */
  append(stream: Bytes, records: readonly NewRecord[], conditions?: AppendConditions): void;
}

export type StmBody<Result> = (tx: Stm) => Promise<Result> | Result;

/** The library's own bodies may use all that a run has. */
export type AttemptBody<Result> = (tx: Attempt) => Promise<Result> | Result;

/** A read gives up when the revision of its transaction was compacted so many times under it. */
const RENEWALS_MAX = 3;

/** One run of a body. */
export class Attempt implements Stm {
  readonly #client: RecipeClient;
  readonly #options: () => RequestOptions;
  /** The revision of all reads. The first read fixes it, and it moves on only to one at which all reads are the same. */
  #snapshot: Promise<{ readonly revision: number }> | null = null;
  /** What was read, by the keys' names. Names are copies, since the caller may reuse its arrays before the commit. */
  readonly #reads = new Map<string, KeyValue | null>();
  /** These compares stand for "the key is unchanged", by the keys' names. */
  readonly #reliedOn = new Map<string, readonly Compare[]>();
  /** The last write of each key; without a value it is deleted. */
  readonly #writes = new Map<string, { readonly operation: Operation; readonly kv: KeyValue | null }>();
  readonly #appends: Operation[] = [];
  /** The error of a failed read. It forbids the commit even if the body catches it, and takes the key for missing. */
  #failure: Error | null = null;
  #isOver = false;

  constructor(client: RecipeClient, options: () => RequestOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Runs the body, and writes nothing yet. Resolves with null when the run must be repeated. */
  async run<Result>(body: AttemptBody<Result>): Promise<{ readonly result: Awaited<Result> } | null> {
    let result: Awaited<Result>;
    try {
      result = await body(this);
      if (this.#failure !== null) throw this.#failure;
    } catch (error) {
      // The revision that it reads is gone, and a key has changed since: the next run reads a later one.
      if (isCompacted(this.#failure)) return null;
      throw error;
    } finally {
      this.#isOver = true;
    }
    return { result };
  }

  get hasRead(): boolean {
    return this.#reads.size > 0;
  }

  /** Whether `error` is that of a read, and not the body's own. */
  hasFailedWith(error: unknown): boolean {
    return this.#failure !== null && this.#failure === error;
  }

  /** Lets a key that was read change before the commit, as long as `compares` hold. */
  relyOn(key: Bytes, compares: readonly Compare[]): void {
    this.#reliedOn.set(this.#nameOf(key), compares);
  }

  /** Gives the names of all keys that were touched, behind `prefix`, each with whether it is written. */
  keys(prefix: string): Map<string, boolean> {
    const names = [...this.#reads.keys(), ...this.#writes.keys()];
    return new Map(names.map((name) => [prefix + name, this.#writes.has(name)]));
  }

  /** Gives the names of the keys that were both read and written, behind `prefix`. */
  updatedKeys(prefix: string): string[] {
    return [...this.#writes.keys()].filter((name) => this.#reads.has(name)).map((name) => prefix + name);
  }

  async get<K extends Bytes>(key: K): Promise<KeyValue<KindOf<K>> | null> {
    const name = this.#nameOf(key);
    const written = this.#writes.get(name);
    let kv = written?.kv ?? null;
    if (written === undefined) {
      const known = this.#reads.get(name);
      kv = known === undefined ? await this.#read(name) : known;
    }
    return kv === null ? null : new KeyValue(key as unknown as KindOf<K>, new Uint8Array(kv.value), kv);
  }

  put(key: Bytes, value: Bytes, fields: StmPutFields = NO_OPTIONS): void {
    PUT_FIELDS.check("tx.put", fields, key);
    const name = this.#nameOf(key);
    const bytes = new Uint8Array(toBytes("value", value));
    const lease = toLeaseId(fields.lease);
    const { ttlSeconds } = fields;
    if (ttlSeconds !== undefined && lease === 0) warnIfOfHolder(fields);
    const operation = put(keyOf(name), bytes, { lease, ttlSeconds });
    const facts = { createRevision: 0, modRevision: 0, version: 0, lease };
    this.#writes.set(name, { operation, kv: new KeyValue(key, bytes, facts) });
  }

  delete(key: Bytes): void {
    const name = this.#nameOf(key);
    this.#writes.set(name, { operation: del(keyOf(name)), kv: null });
  }

  append(stream: Bytes, records: readonly NewRecord[], conditions: AppendConditions = NO_OPTIONS): void {
    this.#refuseIfOver();
    this.#appends.push(append(stream, records, conditions));
  }

  /** Resolves with false when something that was read has changed, and nothing was written. */
  async commit(options: RequestOptions): Promise<boolean> {
    // All reads were of one revision, so without writes there is nothing to check.
    if (this.#writes.size === 0 && this.#appends.length === 0) return true;
    const operations = [...this.#writes.values()].map(({ operation }) => operation);
    const txn = this.#client.txn().if(...this.#unchanged());
    const { succeeded } = await txn.then(...operations, ...this.#appends).commit(options);
    return succeeded;
  }

  #unchanged(): Compare[] {
    return [...this.#reads].flatMap(
      ([name, found]) =>
        this.#reliedOn.get(name) ?? [compare(keyOf(name)).modRevision.equals(found?.modRevision ?? 0)],
    );
  }

  async #read(name: string): Promise<KeyValue | null> {
    try {
      if (this.#snapshot !== null) return await this.#readLater(name, this.#snapshot);
      const first = this.#client
        .txn()
        .then(get(keyOf(name)))
        .commit(this.#options());
      this.#snapshot = first;
      const [result] = (await first).results;
      const kv = result?.kind === "get" ? result.kv : null;
      this.#reads.set(name, kv);
      return kv;
    } catch (error) {
      this.#failure ??= error as Error;
      throw error;
    }
  }

  /** Reads at the transaction's revision. A body that is slower than history is kept would never end without a new one. */
  async #readLater(name: string, from: Promise<{ readonly revision: number }>): Promise<KeyValue | null> {
    for (let snapshot = from, renewals = 0; ; snapshot = this.#snapshot ?? from, renewals += 1) {
      const { revision } = await snapshot;
      try {
        const kv = await this.#client.get(keyOf(name), { ...this.#options(), revision });
        // Another read has moved the revision meanwhile, without comparing this key.
        if (snapshot !== this.#snapshot) continue;
        this.#reads.set(name, kv);
        return kv;
      } catch (error) {
        if (!isCompacted(error) || renewals >= RENEWALS_MAX) throw error;
        if (snapshot === this.#snapshot) this.#snapshot = this.#renew(error);
      }
    }
  }

  /** Gives the present revision if nothing that was read has changed, and throws `compacted` otherwise. */
  async #renew(compacted: RaftKvError): Promise<{ readonly revision: number }> {
    const check = this.#client.txn().if(...this.#unchanged());
    const found = await check.commit(this.#options()).catch(() => null);
    if (found?.succeeded !== true) throw compacted;
    return found;
  }

  /** A key has the same name whether it is given as text or as bytes. */
  #nameOf(key: Bytes): string {
    this.#refuseIfOver();
    return Buffer.from(toBytes("key", key)).toString("latin1");
  }

  #refuseIfOver(): void {
    if (!this.#isOver) return;
    const message = "the transaction is over: its body has to wait for everything that it begins";
    throw new RaftKvError("INVALID_ARGUMENT", message);
  }
}

function isCompacted(error: unknown): error is RaftKvError {
  return error instanceof RaftKvError && error.code === "COMPACTED";
}

function keyOf(name: string): Uint8Array {
  return Buffer.from(name, "latin1");
}
