import { RaftKvError } from "@raftkv/protocol";
import { delay, performance } from "@raftkv/protocol/timers";
import { backoffMs } from "../requests/backoff.js";
import { toBytes } from "../bytes.js";
import type { Bytes, KindOf } from "../bytes.js";
import type { RecipeClient } from "./recipe-client.js";
import { KeyValue } from "../key-value.js";
import type { Lease } from "../lease.js";
import { compare, del, get, put, toLeaseId } from "../operations.js";
import type { Operation } from "../operations.js";
import type { RequestOptions } from "../options.js";
import type { TxnResult } from "../txn.js";

/** Pauses between tries, so that those who changed the same keys do not meet again. */
const CONFLICT_MS = { first: 2, last: 200 };
/** What a run asks has so long, also when the deadline is nearer: a commit that is cut off has an unknown outcome. */
const REQUEST_MS_MIN = 100;

/** What the body of `client.stm` reads and writes by. */
export interface Stm {
  /**
   * A key as it stood when the first one was read, or as this transaction has put it: its revisions and its version are 0 then.
   * @throws {RaftKvError} as `client.get`.
   */
  get<K extends Bytes>(key: K): Promise<KeyValue<KindOf<K>> | null>;
  /** Written at the end, if at all. @throws {RaftKvError} INVALID_ARGUMENT. */
  put(key: Bytes, value: Bytes, fields?: { readonly lease?: Lease | number }): void;
  /** The same. */
  delete(key: Bytes): void;
}

export type StmBody<Result> = (tx: Stm) => Promise<Result> | Result;

/** Runs `body`, and writes what it wrote if all that it has read still stands; else once more, until its time is over. Nothing is locked. */
export async function transact<Result>(
  client: RecipeClient,
  body: StmBody<Result>,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | null },
): Promise<Result> {
  if (typeof body !== "function") {
    throw new RaftKvError("INVALID_ARGUMENT", `the body is ${typeof body}: a function is wanted`);
  }
  const endMs = performance.now() + timeoutMs;
  const options = (): RequestOptions => {
    const leftMs = Math.max(endMs - performance.now(), Math.min(timeoutMs, REQUEST_MS_MIN));
    return signal === null ? { timeoutMs: leftMs } : { timeoutMs: leftMs, signal };
  };
  for (let tries = 1; ; tries += 1) {
    signal?.throwIfAborted();
    const done = await new Attempt(client, options).run(body);
    if (done !== null) return done.result;
    const delayMs = backoffMs(tries - 1, CONFLICT_MS);
    if (performance.now() + delayMs >= endMs) {
      const message = `others changed what the transaction had read, ${tries} times within ${timeoutMs} ms: nothing was written`;
      throw new RaftKvError("TIMEOUT", message);
    }
    await delay(delayMs);
  }
}

/** One run of a body. */
class Attempt implements Stm {
  readonly #client: RecipeClient;
  readonly #options: () => RequestOptions;
  /** The first read, at whose revision all others are. */
  #first: Promise<TxnResult> | null = null;
  /** What was read, by the keys' names. The arrays that were passed in may have become something else by the commit. */
  readonly #reads = new Map<string, KeyValue | null>();
  /** The last write of each key; without a value it is deleted. */
  readonly #writes = new Map<string, { readonly operation: Operation; readonly kv: KeyValue | null }>();
  /** Why something could not be read. Whatever the body makes of that, taken for missing it must not decide what is written. */
  #failure: Error | null = null;
  #isOver = false;

  constructor(client: RecipeClient, options: () => RequestOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Null: nothing was written, and another run may come further. */
  async run<Result>(body: StmBody<Result>): Promise<{ readonly result: Awaited<Result> } | null> {
    let result: Awaited<Result>;
    try {
      result = await body(this);
      if (this.#failure !== null) throw this.#failure;
    } catch (error) {
      // The revision that it reads is gone: the next run reads a later one.
      if (this.#failure instanceof RaftKvError && this.#failure.code === "COMPACTED") return null;
      throw error;
    } finally {
      this.#isOver = true;
    }
    return (await this.#commit()) ? { result } : null;
  }

  async get<K extends Bytes>(key: K): Promise<KeyValue<KindOf<K>> | null> {
    const name = this.#nameOf(key);
    const written = this.#writes.get(name);
    let kv = written?.kv ?? null;
    if (written === undefined) {
      const known = this.#reads.get(name);
      kv = known === undefined ? await this.#read(key) : known;
      this.#reads.set(name, kv);
    }
    return kv === null ? null : new KeyValue(key as unknown as KindOf<K>, new Uint8Array(kv.value), kv);
  }

  put(key: Bytes, value: Bytes, fields: { readonly lease?: Lease | number } = {}): void {
    const name = this.#nameOf(key);
    const bytes = new Uint8Array(toBytes("value", value));
    const operation = put(keyOf(name), bytes, fields);
    const facts = { createRevision: 0, modRevision: 0, version: 0, lease: toLeaseId(fields.lease) };
    this.#writes.set(name, { operation, kv: new KeyValue(key, bytes, facts) });
  }

  delete(key: Bytes): void {
    const name = this.#nameOf(key);
    this.#writes.set(name, { operation: del(keyOf(name)), kv: null });
  }

  /** False: something that was read has changed, and nothing was written. */
  async #commit(): Promise<boolean> {
    // All that was read was so at one revision.
    if (this.#writes.size === 0) return true;
    const unchanged = [...this.#reads].map(([name, found]) =>
      compare(keyOf(name)).modRevision.equals(found?.modRevision ?? 0),
    );
    const operations = [...this.#writes.values()].map(({ operation }) => operation);
    const txn = this.#client.txn().if(...unchanged);
    const { succeeded } = await txn.then(...operations).commit(this.#options());
    return succeeded;
  }

  async #read(key: Bytes): Promise<KeyValue | null> {
    try {
      if (this.#first !== null) {
        const { revision } = await this.#first;
        return await this.#client.get(key, { ...this.#options(), revision });
      }
      this.#first = this.#client.txn().then(get(key)).commit(this.#options());
      const [result] = (await this.#first).results;
      return result?.kind === "get" ? result.kv : null;
    } catch (error) {
      this.#failure ??= error as Error;
      throw error;
    }
  }

  /** The same for a key as text and as bytes. */
  #nameOf(key: Bytes): string {
    if (this.#isOver) {
      const message = "the transaction is over: its body has to wait for everything that it begins";
      throw new RaftKvError("INVALID_ARGUMENT", message);
    }
    return Buffer.from(toBytes("key", key)).toString("latin1");
  }
}

function keyOf(name: string): Uint8Array {
  return Buffer.from(name, "latin1");
}
