import { RaftKvError } from "@raftkv/protocol";
import type { KeyValueClient } from "../kv/key-value-client.js";
import type { RecipeClient } from "../recipes/recipe-client.js";
import { checkKeysAndOptions, ownRange, refuseSingleKey, toKeyRange } from "../model/key-range.js";
import type { Range } from "../model/key-range.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import {
  REQUEST_NAMES,
  REQUEST_OPTIONS,
  toCallback,
  toCount,
  toMilliseconds,
  toSize,
} from "../options/options.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import { patiently, pause, willPass } from "../base/passing.js";
import { OutageWarning } from "../base/outage-warning.js";
import { INNER } from "../watch/open-watch.js";
import { closedError } from "../requests/outcome.js";
import { waitWithin } from "../requests/wait-within.js";
import { whenAborted } from "../base/when-aborted.js";
import { toSchema } from "../model/schema.js";
import type { Schema } from "../model/schema.js";
import type { WatchEvent } from "../watch/event-batch.js";
import { callListener } from "../base/listener.js";
import { Contents } from "./contents.js";
import type { Applied, MirrorChange, Write } from "./contents.js";

/** The options of `client.mirror`. `timeoutMs` and `signal` apply to each request of the first read. */
export interface MirrorOptions<Value = string> extends RequestOptions {
  /** Parses the values as JSON and checks them. Without a schema, the values are strings. */
  readonly schema?: Schema<unknown, Value> | undefined;
  /**
   * Called once for each transaction that changes a value, after the mirror has applied it. The first read causes no
   * call.
   */
  readonly onChange?: ((changes: readonly MirrorChange<Value>[], revision: number) => void) | undefined;
  /**
   * Called for a key or value that is not UTF-8 or does not match `schema`. The key keeps its last valid value. If it
   * has had none, `get` throws INVALID_VALUE, `has` is true, and `size` and loops leave it out. The default emits the
   * process warning `RAFTKV_INVALID_VALUE`.
   */
  readonly onInvalid?: ((key: string, error: RaftKvError) => void) | undefined;
  /**
   * The limit on the total size of the keys and values. Defaults to 64 MiB. Beyond it, the mirror fails with TOO_LARGE.
   * The mirror needs a few times as much memory.
   */
  readonly maxBytes?: number | undefined;
  /**
   * With `serializable`, the first read needs no majority, and may be stale. The mirror catches up once the cluster is
   * back, and never goes backwards. `reach` still needs a majority.
   */
  readonly consistency?: "linearizable" | "serializable" | undefined;
}

interface MirrorContext {
  readonly client: KeyValueClient & RecipeClient;
  /** Aborted when the client closes. */
  readonly closed: AbortSignal;
  readonly timeoutMs: number;
}

const MIRROR_OPTIONS = new OptionNames<MirrorOptions<unknown>>({
  ...REQUEST_NAMES,
  schema: true,
  onChange: true,
  onInvalid: true,
  maxBytes: true,
  consistency: true,
});
const MAX_BYTES = 64 * 1024 * 1024;
const SHOWS_TYPES = Symbol("shows types");
/** This option makes a mirror show the keys that hold the types of settings. */
export const WITH_TYPES = { [SHOWS_TYPES]: true };

// The mirror reads the range once and then applies the events of a watch. If compaction overtakes the watch, it reads
// the range again. `close` and an error both abort `#end`. An error also sets `#hasFailed`, which makes reads throw.
/**
 * A copy of a range in memory, from `client.mirror`, which follows every change. Read it like a Map, with whole keys,
 * and do not modify its values. It equals the range at `revision`, apart from invalid values and the records of
 * streams.
 *
 * After an error that will not pass, such as PERMISSION_DENIED, the mirror emits a process warning, and every read
 * throws that error.
 */
export class Mirror<Value = string> implements Iterable<[key: string, value: Value]> {
  readonly #client: KeyValueClient & RecipeClient;
  readonly #timeoutMs: number;
  readonly #range: Range<Uint8Array>;
  readonly #contents: Contents<Value>;
  readonly #onChange: MirrorOptions<Value>["onChange"] | null;
  readonly #onInvalid: NonNullable<MirrorOptions<Value>["onInvalid"]>;
  readonly #end = new AbortController();
  readonly #forgetClient: () => void;
  /** The callbacks of `reach` that wait for the next revision or for the end. */
  readonly #revisionWaiters = new Set<() => void>();
  #revision = 0;
  /** The number of keys in the range at `#revision`, including invalid keys and the chunks of streams. */
  #keyCount = 0;
  #isConnected = true;
  #hasFailed = false;

  private constructor(
    { client, closed, timeoutMs }: MirrorContext,
    keys: Range<string>,
    options: MirrorOptions<Value>,
  ) {
    refuseSingleKey("mirror", keys);
    checkKeysAndOptions("mirror", keys, MIRROR_OPTIONS, options as MirrorOptions<unknown>);
    this.#client = client;
    this.#timeoutMs = timeoutMs;
    this.#range = ownRange(toKeyRange(keys).range);
    const maxBytes = toSize("maxBytes", options.maxBytes, MAX_BYTES);
    this.#contents = new Contents(toSchema(options.schema), maxBytes, SHOWS_TYPES in options);
    this.#onChange = toCallback("onChange", options.onChange);
    this.#onInvalid = toCallback("onInvalid", options.onInvalid) ?? ((_key, error) => warn(error));
    this.#forgetClient = whenAborted(closed, () => this.close());
  }

  /** @internal Use `client.mirror`. */
  static async open<Value>(
    context: MirrorContext,
    keys: Range<string>,
    options: MirrorOptions<Value>,
  ): Promise<Mirror<Value>> {
    const mirror = new Mirror(context, keys, options);
    const { signal, timeoutMs = context.timeoutMs } = options;
    try {
      await mirror.#load({ timeoutMs, consistency: options.consistency, ...(signal && { signal }) });
    } catch (error) {
      mirror.close();
      throw error;
    }
    mirror.#follow().catch((error: unknown) => mirror.#fail(error as RaftKvError));
    return mirror;
  }

  /** The revision of the cluster that the mirror shows. */
  get revision(): number {
    return this.#revision;
  }

  /** False once the mirror has ended, and after an outage has lasted for the client's `timeoutMs`. */
  get connected(): boolean {
    return this.#isConnected && !this.signal.aborted;
  }

  /** Aborted when the mirror ends. The reason is CLOSED, or the error that ended it. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** The number of keys that have a valid value. */
  get size(): number {
    return this.#values.size;
  }

  /**
   * Returns the key's last valid value, or undefined if the key is missing.
   * @throws {RaftKvError} INVALID_VALUE if the key has had no valid value, and the error that ended the mirror.
   */
  get(key: string): Value | undefined {
    const value = this.#values.get(key);
    if (value === undefined && this.#contents.errors.has(key)) throw this.#contents.errors.get(key);
    return value;
  }

  /** Returns whether the key exists, even with an invalid value. */
  has(key: string): boolean {
    return this.#values.has(key) || this.#contents.errors.has(key);
  }

  /** Iterates over a copy, so that a loop sees a single revision even if it awaits. The order is unspecified. */
  [Symbol.iterator](): IterableIterator<[key: string, value: Value]> {
    return [...this.#values].values();
  }

  /**
   * Resolves once the mirror shows `revision` or a later one, even if that revision changed no key in the range.
   * @throws {RaftKvError} TIMEOUT, FUTURE_REVISION, the errors of `get`, and the reason for which the mirror ended.
   */
  async reach(revision: number, options: RequestOptions = NO_OPTIONS): Promise<void> {
    REQUEST_OPTIONS.check("reach", options);
    const target = toCount("revision", revision ?? Number.NaN, 0);
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#timeoutMs);
    const cancellation = new AbortController();
    const reaching = this.#reach(target, { timeoutMs, signal: cancellation.signal });
    reaching.catch(() => {});
    try {
      const message = (): string => `the mirror has not reached revision ${target} within ${timeoutMs} ms`;
      await waitWithin(reaching, { ...options, timeoutMs }, message);
    } finally {
      cancellation.abort();
    }
  }

  /** Stops following the cluster, as closing the client does. The last contents remain readable. */
  close(): void {
    this.#stop(new RaftKvError("CLOSED", "the mirror was closed"));
  }

  /** Closes the mirror at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  get #values(): ReadonlyMap<string, Value> {
    if (this.#hasFailed) throw this.signal.reason;
    return this.#contents.values;
  }

  /**
   * Reads the whole range. The read starts again after a compaction between two of its requests, or if a serializable
   * one has moved to a member that lags behind.
   */
  async #load(options: GetOptions): Promise<void> {
    for (;;) {
      try {
        return await this.#loadOnce(options);
      } catch (error) {
        const hasMoved = options.consistency === "serializable" && hasCode(error, "FUTURE_REVISION");
        if (!isCompacted(error) && !hasMoved) throw error;
      }
    }
  }

  async #loadOnce(options: GetOptions): Promise<void> {
    const writes: Write[] = [];
    let revision = 0;
    let size = 0;
    for await (const page of this.#client.rangePages(this.#range, { ...options, skipStreams: true })) {
      ({ revision } = page);
      for (const { key, value } of page.entries) {
        this.#contents.checkSize((size += key.length + value.length));
        writes.push({ key, bytes: value });
      }
    }
    const keyCount = await this.#client.count(this.#range, { ...options, revision });
    this.signal.throwIfAborted();
    if (revision > this.#revision) this.#advance(revision, keyCount, this.#contents.replace(writes));
  }

  async #follow(): Promise<void> {
    const { signal } = this;
    while (!signal.aborted) {
      const watch = this.#client.watch(this.#range, {
        fromRevision: this.#revision + 1,
        signal,
        ...INNER,
        onDisconnected: () => (this.#isConnected = false),
        onConnected: () => (this.#isConnected = true),
      });
      try {
        for await (const events of watch.transactions()) this.#apply(events);
        throw closedError();
      } catch (error) {
        if (!isCompacted(error)) throw error;
      }
      await this.#loadThroughOutages();
    }
  }

  async #loadThroughOutages(): Promise<void> {
    const signal = patiently(this.signal);
    const outageWarning = new OutageWarning(this.#client, "a watch");
    for (let tries = 0; ; tries += 1) {
      try {
        await this.#load({ signal });
        this.#isConnected = true;
        return;
      } catch (error) {
        if (!willPass(error)) throw error;
        outageWarning.failed(error);
        this.#isConnected = false;
        await pause(tries, signal, error);
      }
    }
  }

  #apply(events: readonly WatchEvent<Uint8Array>[]): void {
    const revision = events[0]?.revision ?? 0;
    // `reach` may have skipped revisions whose changes cancel each other out.
    if (revision <= this.#revision || this.signal.aborted) return;
    let keyCount = this.#keyCount;
    // A deletion removes a key, and a put with version 1 creates one.
    for (const { kv } of events) keyCount += kv === null ? -1 : Number(kv.version === 1);
    const writes = events.map(({ key, kv }) => ({ key, bytes: kv?.value ?? null }));
    this.#advance(revision, keyCount, this.#contents.apply(writes));
  }

  #advance(revision: number, keyCount: number, { changes, invalid }: Applied<Value>): void {
    const isFirstLoad = this.#revision === 0;
    this.#revision = revision;
    this.#keyCount = keyCount;
    for (const { error, key } of invalid) callListener(() => this.#onInvalid(key, error));
    if (!isFirstLoad && changes.length > 0) callListener(() => this.#onChange?.(changes, revision));
    for (const wake of this.#revisionWaiters) wake();
  }

  /**
   * The watch reports only changes within the range, so it may never deliver `target`. This method therefore asks
   * whether the range has changed. If so, it waits for the watch, and otherwise it advances the revision itself.
   */
  async #reach(target: number, options: { timeoutMs: number; signal: AbortSignal }): Promise<void> {
    while (this.#revision < target) {
      this.signal.throwIfAborted();
      const startRevision = this.#revision;
      const unchangedRevision = await this.#unchangedUntil(target, options).catch((error: unknown) => {
        if (this.#revision < target && !isCompacted(error)) throw error;
        // The watch has reached the target anyway, or a compaction interfered. Leave the decision to the next round.
        return startRevision;
      });
      if (this.#revision !== startRevision || this.signal.aborted) continue;
      if (unchangedRevision === null) await this.#nextRevision(options.signal);
      else this.#advance(unchangedRevision, this.#keyCount, { changes: [], invalid: [] });
    }
  }

  /**
   * Returns the cluster's revision if the range is the same there as in the mirror, and null if the watch has yet to
   * deliver a change. The range is the same if no key has been modified since and the number of keys is equal.
   */
  async #unchangedUntil(target: number, options: RequestOptions): Promise<number | null> {
    const keyCount = this.#keyCount;
    const modifiedKeysQuery = { ...options, minModRevision: this.#revision + 1, limit: 1, keysOnly: true };
    const { entries, revision } = await this.#client.getRange(this.#range, modifiedKeysQuery);
    if (revision < target)
      throw new RaftKvError("FUTURE_REVISION", `the cluster is at revision ${revision}, before ${target}`, {
        revision,
      });
    if (entries.length > 0) return null;
    const count = await this.#client.count(this.#range, { ...options, revision });
    return count === keyCount ? revision : null;
  }

  async #nextRevision(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        this.#revisionWaiters.delete(wake);
        forget();
        resolve();
      };
      const forget = whenAborted(signal, wake);
      this.#revisionWaiters.add(wake);
    });
  }

  #fail(error: RaftKvError): void {
    if (this.signal.aborted) return;
    this.#hasFailed = true;
    this.#stop(error);
    warn(error);
  }

  #stop(reason: unknown): void {
    this.#forgetClient();
    this.#end.abort(reason);
    for (const wake of this.#revisionWaiters) wake();
  }
}

function isCompacted(error: unknown): boolean {
  return hasCode(error, "COMPACTED");
}

function hasCode(error: unknown, code: string): boolean {
  return error instanceof RaftKvError && error.code === code;
}

function warn({ code, message }: RaftKvError): void {
  process.emitWarning(`in a mirror, ${message}`, { code: `RAFTKV_${code}` });
}
