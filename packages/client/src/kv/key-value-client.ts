import { RaftKvError } from "@raftkv/protocol";
import { toBytes } from "../base/bytes.js";
import type { Bytes, KindOf } from "../base/bytes.js";
import type { Call } from "../calls/call.js";
import { deleteCall, getCall, incrementCall, putCall, touchCall } from "../calls/checked-calls.js";
import { timeToLiveCall } from "../calls/rare-calls.js";
import { txnCall } from "../calls/txn-call.js";
import { SUBMIT, listExpiringKeys } from "./expiring-keys.js";
import type { ExpiringKey } from "./expiring-keys.js";
import type { Range } from "../model/key-range.js";
import type { KeyValue } from "../model/key-value.js";
import { checkNamespace, compare, increment } from "../model/operations.js";
import type {
  IncrementExistingOptions,
  IncrementOptions,
  PutOptions,
  TouchOptions,
} from "../model/key-options.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { REQUEST_OPTIONS, toMilliseconds, toSignal } from "../options/options.js";
import type { DeleteOptions, GetOptions, RequestOptions, Settings } from "../options/options.js";
import { listLevel } from "./listing.js";
import type { ListOptions, Listing } from "./listing.js";
import { RangeReader } from "./range-query.js";
import type { CountOptions, RangeOptions, RangeResult } from "./range-query.js";
import type { Requests } from "../requests/requests.js";
import type { DeleteResult, IncrementResult, PutResult } from "../model/results.js";
import { refuseArguments, Txn } from "../model/txn.js";
import type { TxnResult } from "../model/txn.js";

/** The methods of {@link Client} that read and write keys. */
export class KeyValueClient {
  readonly #requests: Requests;
  readonly #settings: Settings;
  readonly #ranges: RangeReader;
  readonly #prefix: string;

  /** @internal `prefix` is the namespace's prefix in Latin-1. */
  protected constructor(requests: Requests, settings: Settings, prefix: string) {
    this.#prefix = prefix;
    this.#requests = requests;
    this.#settings = settings;
    this.#ranges = new RangeReader(requests, settings);
  }

  // Upholds C1.
  /**
   * Sets a key. Resolves once a majority of the nodes has the write on disk.
   * @throws {RaftKvError} TOO_LARGE, INVALID_ARGUMENT, LEASE_NOT_FOUND, UNAVAILABLE, OVERLOADED, NO_SPACE, TIMEOUT or
   * CLOSED if the put had no effect; OUTCOME_UNKNOWN if it was sent but never answered.
   * @example
   * ```ts
   * await client.put("greeting", "hello");
   * await client.put("codes/ada", "4711", { ttlSeconds: 300 }); // deleted after five minutes
   * ```
   */
  put<K extends Bytes>(
    key: K,
    value: Bytes,
    options: PutOptions = NO_OPTIONS,
  ): Promise<PutResult<KindOf<K>>> {
    let call: Call;
    try {
      call = putCall(key, value, options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#submit(call, options) as Promise<PutResult<KindOf<K>>>;
  }

  /**
   * Reads a key, or returns null if it does not exist. The read is retried until the timeout.
   * @throws {RaftKvError} TOO_LARGE, INVALID_ARGUMENT, UNAVAILABLE, OVERLOADED, TIMEOUT, CLOSED. With the `revision`
   * option, also COMPACTED and FUTURE_REVISION.
   * @example
   * ```ts
   * const kv = await client.get("greeting");
   * console.log(kv === null ? "missing" : kv.text());
   * ```
   */
  get<K extends Bytes>(key: K, options: GetOptions = NO_OPTIONS): Promise<KeyValue<KindOf<K>> | null> {
    let call: Call;
    try {
      call = getCall(key, options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#submit(call, options) as Promise<KeyValue<KindOf<K>> | null>;
  }

  /**
   * Atomically adds to a counter. With `onlyIfExists`, a missing key stays missing and the result is null. Fails like
   * `put`, or with NOT_A_NUMBER or COUNTER_OVERFLOW.
   */
  increment(key: Bytes, by: IncrementExistingOptions): Promise<IncrementResult | null>;
  /**
   * Atomically adds to a counter, by default 1. A missing key counts as 0. A counter is a safe integer, stored as
   * decimal text without leading zeros.
   * @throws {RaftKvError} NOT_A_NUMBER for any other value, such as `007`; COUNTER_OVERFLOW if the sum is not a safe
   * integer; the errors of `put`.
   * @example
   * ```ts
   * const { value } = await client.increment("logins/ada", { by: 1, ttlSeconds: 60 });
   * if (value > 5) console.log("too many logins in this minute");
   * ```
   */
  increment(key: Bytes, by?: number | IncrementOptions, ...surplus: []): Promise<IncrementResult>;
  increment(
    key: Bytes,
    by: number | IncrementOptions | IncrementExistingOptions = 1,
    ...surplus: []
  ): Promise<IncrementResult | null> {
    let call: Call;
    try {
      call = incrementCall(key, by, surplus);
    } catch (error) {
      return Promise.reject(error);
    }
    if (typeof by === "number") return this.#submit(call, NO_OPTIONS) as Promise<IncrementResult>;
    if ("onlyIfExists" in by && by.onlyIfExists) return this.#incrementExisting(key, by);
    return this.#submit(call, by) as Promise<IncrementResult>;
  }

  async #incrementExisting(key: Bytes, options: IncrementExistingOptions): Promise<IncrementResult | null> {
    const txn = new Txn(null).if(compare(key).version.greaterThan(0)).then(increment(key, options.by ?? 1));
    const { results, revision } = (await this.#submit(txnCall(txn.build()), options)) as TxnResult;
    return results[0]?.kind === "increment" ? { value: results[0].value, revision } : null;
  }

  /**
   * Replaces a key's TTL or lease with a new TTL, without sending the value. It counts as a put: the key gets a new
   * version, and watches see an event. Resolves with false if the key does not exist. Fails like `put`.
   */
  async touch(key: Bytes, options: TouchOptions): Promise<boolean> {
    try {
      await this.#submit(touchCall(key, options), options);
      return true;
    } catch (error) {
      if (error instanceof RaftKvError && error.code === "KEY_NOT_FOUND") return false;
      throw error;
    }
  }

  /**
   * Returns the time until a key expires through its TTL or its lease, or null if the key does not exist. `remainingMs`
   * is null for a key that does not expire. While the nodes' clocks disagree or their disks are full, it leaves out the
   * latest downtime. Fails like `get`, or with NOT_UPGRADED.
   */
  async timeToLive(
    key: Bytes,
    options: RequestOptions = NO_OPTIONS,
  ): Promise<{ readonly remainingMs: number | null } | null> {
    REQUEST_OPTIONS.check("timeToLive", options);
    return (await this.#submit(timeToLiveCall(toBytes("key", key)), options)) as {
      remainingMs: number | null;
    } | null;
  }

  /** Lists the keys that have a TTL, soonest to expire first. Fails like `get`. */
  expiringKeys(options: RequestOptions = NO_OPTIONS): AsyncGenerator<ExpiringKey, void, undefined> {
    return listExpiringKeys((call, given) => this.#submit(call, given), options);
  }

  /**
   * Deletes a key, or all keys of a range in one revision. Fails like `put`.
   * @example
   * ```ts
   * await client.delete("greeting");
   * const { deleted } = await client.delete({ prefix: "codes/" });
   * ```
   */
  delete<K extends Bytes>(
    keys: K | Range<K>,
    options: DeleteOptions = NO_OPTIONS,
  ): Promise<DeleteResult<KindOf<K>>> {
    let call: Call;
    try {
      call = deleteCall(keys, options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#submit(call, options) as Promise<DeleteResult<KindOf<K>>>;
  }

  /**
   * Iterates over a range in key order. All pages are read at one revision, and `timeoutMs` applies to each page. From
   * the second page on, each read protects that revision from compaction for one minute.
   * @throws {RaftKvError} the errors of `get`, and COMPACTED if the revision is compacted during the iteration.
   * @example
   * ```ts
   * for await (const kv of client.range({ prefix: "users/" }, { limit: 100 })) console.log(kv.key, kv.text());
   * ```
   */
  async *range<K extends Bytes>(
    keys: Range<K>,
    options: RangeOptions = NO_OPTIONS,
  ): AsyncGenerator<KeyValue<KindOf<K>>, void, undefined> {
    for await (const { entries } of this.#ranges.pages("range", keys, options)) {
      yield* entries as KeyValue<KindOf<K>>[];
    }
  }

  /** Reads a range one page at a time. Each page carries the revision and says whether more pages follow. */
  async *rangePages<K extends Bytes>(
    keys: Range<K>,
    options: RangeOptions = NO_OPTIONS,
  ): AsyncGenerator<RangeResult<KindOf<K>>, void, undefined> {
    for await (const { entries, more, revision } of this.#ranges.pages("rangePages", keys, options)) {
      yield { revision, entries: entries as KeyValue<KindOf<K>>[], more };
    }
  }

  /**
   * Reads a whole range into memory. Use `range` if the range may be large. Fails like `range`.
   * @example
   * ```ts
   * const { entries, more } = await client.getRange({ prefix: "users/" }, { limit: 100 });
   * ```
   */
  async getRange<K extends Bytes>(
    keys: Range<K>,
    options: RangeOptions = NO_OPTIONS,
  ): Promise<RangeResult<KindOf<K>>> {
    let entries: KeyValue[] = [];
    let revision = 0;
    let more = false;
    for await (const page of this.#ranges.pages("getRange", keys, options)) {
      if (entries.length === 0) entries = page.entries.slice();
      else for (const kv of page.entries) entries.push(kv);
      ({ revision, more } = page);
    }
    return { revision, entries: entries as KeyValue<KindOf<K>>[], more };
  }

  /**
   * Lists the keys and folders directly below a prefix, in key order and at one revision. A folder is a longer prefix
   * that ends at the next slash. The records of streams are left out. Fails like `range`.
   *
   * A stream's folder is listed. The keys of a large folder are skipped instead of read. Pass the prefix as bytes if
   * keys may not be UTF-8.
   */
  list<K extends Bytes>(prefix: K, options: ListOptions = NO_OPTIONS): Promise<Listing<KindOf<K>>> {
    return listLevel(this.#ranges, prefix, options) as Promise<Listing<KindOf<K>>>;
  }

  /** Counts the keys in a range. Fails like `get`. */
  count(keys: Range, options: CountOptions = NO_OPTIONS): Promise<number> {
    return this.#ranges.count(keys, options);
  }

  /**
   * Starts a transaction, which tests conditions and runs one of two lists of operations atomically. Nothing is sent
   * until `commit()`. `txn<string>()` types the keys in its results as strings.
   *
   * A transaction with no write in either branch is a linearizable read at one revision. It never fails with
   * OUTCOME_UNKNOWN.
   * @example
   * ```ts
   * import { compare, get, put } from "raftkv";
   *
   * const { succeeded, results } = await client
   *   .txn()
   *   .if(compare("names/ada").version.equals(0)) // the key does not exist
   *   .then(put("names/ada", "user-7"))
   *   .else(get("names/ada"))
   *   .commit();
   * if (!succeeded && results[0]?.kind === "get") console.log("taken by", results[0].kv?.text());
   * ```
   */
  txn<K extends Bytes = Bytes>(...none: readonly never[]): Txn<K> {
    refuseArguments(none);
    return new Txn<K>((transaction, options) => {
      try {
        checkNamespace(transaction, this.#prefix);
      } catch (error) {
        return Promise.reject(error);
      }
      return this.#submit(txnCall(transaction), options);
    });
  }

  /** @internal Only raftkv's own packages use this. */
  [SUBMIT](call: Call, options: RequestOptions): Promise<unknown> {
    return this.#submit(call, options);
  }

  #submit(call: Call, options: RequestOptions): Promise<unknown> {
    return submitCall(this.#requests, this.#settings, call, options);
  }
}

/** This function is not `async` and creates no closure, so a request costs one promise and few objects. */
export function submitCall(
  requests: Requests,
  settings: Settings,
  call: Call,
  options: RequestOptions,
): Promise<unknown> {
  let timeoutMs: number;
  let signal: AbortSignal | null;
  try {
    timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, settings.timeoutMs);
    signal = toSignal(options.signal);
  } catch (error) {
    return Promise.reject(error);
  }
  return requests.submit(call, timeoutMs, signal);
}
