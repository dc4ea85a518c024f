import { RaftKvError } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { takeTurn, tryTurn } from "./candidate.js";
import type { Candidacy } from "./candidate.js";
import { valueFor } from "./holders.js";
import type { RecipeClient } from "./recipe-client.js";
import type { MarginOption } from "../model/lease.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { HOLDER_OPTIONS, REQUEST_NAMES, refuseGenerator, toFunction } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { WaitingLine } from "./waiting-line.js";
import type { LineEntry } from "./waiting-line.js";

/** The options of `client.lock` and `client.withLock`. */
export interface LockOptions extends MarginOption {
  /**
   * How many may hold the lock while this caller does, itself included. Defaults to 1. A larger whole number makes the
   * lock a semaphore. For a read-write lock, readers pass `Infinity` and writers 1.
   */
  readonly holders?: number | undefined;
  /** How long the lock stays held after its holder becomes unresponsive. Defaults to 10 seconds. */
  readonly ttlSeconds?: number | undefined;
  /** How long to wait for the lock before failing with TIMEOUT. By default there is no limit. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the wait for the lock. The caller then leaves the queue at once, as after a timeout. */
  readonly signal?: AbortSignal | undefined;
  /** Waits until the lock is free, which is the default. See `TryLockOptions` for `wait: false`. */
  readonly wait?: true | undefined;
}

/** The options of a `client.lock` that does not wait. */
export interface TryLockOptions extends Omit<LockOptions, "wait"> {
  /** Returns null if the lock is held. `timeoutMs` limits the whole attempt; each request keeps the default timeout. */
  readonly wait: false;
}

const LOCK_OPTIONS = new OptionNames<LockOptions | TryLockOptions>({
  ...REQUEST_NAMES,
  ttlSeconds: true,
  marginPercent: true,
  wait: true,
  holders: true,
});

/**
 * A lock that this client holds, from `client.lock` or `client.withLock`. The client renews it in the background until
 * `release`. It can still be lost, for example in a long outage, so stop your work when `signal` aborts.
 */
export class Lock {
  /** The name that the lock was acquired with. */
  readonly name: string;
  /**
   * The fencing token, which is the revision at which the holder joined the queue. Every later holder has a larger
   * token. A protected resource should reject any token below the largest it has seen, so that a holder whose lock
   * expired during a pause can do no harm. Holders that share the lock have different tokens, all of them valid.
   */
  readonly token: number;
  /**
   * The holder's key. To fence a transaction, compare this key's create revision with `token`.
   * @example
   * ```ts
   * import { compare, put } from "raftkv";
   *
   * await client.withLock("report", (lock) => {
   *   const isStillHeld = compare(lock.key).createRevision.equals(lock.token);
   *   return client.txn().if(isStillHeld).then(put("reports/today", "done")).commit();
   * });
   * ```
   */
  readonly key: string;
  readonly #entry: LineEntry;

  /** @internal Use `client.lock`. */
  constructor(name: string, entry: LineEntry) {
    this.name = name;
    this.token = entry.token;
    this.key = entry.key;
    this.#entry = entry;
  }

  /** Aborts when the lock is lost, because its lease was lost or its key is gone. A timely release does not abort it. */
  get signal(): AbortSignal {
    return this.#entry.lease.signal;
  }

  /** The time for which the lock is guaranteed to be held without a renewal. It is 0 once lost or released. */
  get remainingMs(): number {
    return this.#entry.lease.remainingMs;
  }

  /** @internal */
  get msUntilExpiry(): number {
    return this.#entry.lease.msUntilExpiry;
  }

  /**
   * Releases the lock to the next waiter. If it finds the lock lost, it aborts `signal` and resolves, with the process
   * warning `RAFTKV_LOCK_LOST`.
   * @throws {RaftKvError} the errors of `put`. The lock is then released when its lease expires.
   */
  async release(options: RequestOptions = NO_OPTIONS): Promise<void> {
    HOLDER_OPTIONS.check("release", options);
    await this.#entry.lease.release(`lock ${JSON.stringify(this.name)}`, options);
  }

  /** @internal Releases the lock, and returns why it may have had another holder, or null (C23). */
  releaseAndJudge(onFailure?: (error: unknown) => void): Promise<Error | null> {
    return this.#entry.lease.releaseAndJudge(onFailure);
  }

  /** Releases the lock at the end of an `await using` block. A failure is ignored, because the lease expires anyway. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release().catch(() => {});
  }
}

export async function acquire(
  client: RecipeClient,
  name: string,
  options: LockOptions | TryLockOptions,
): Promise<Lock | null> {
  LOCK_OPTIONS.check("lock", options, name);
  if (options.wait !== false) return new Lock(name, await waitForLock(client, name, options));
  const timeoutMessage = `no node reported whether lock ${JSON.stringify(name)} is free`;
  const entry = await tryTurn(client, { ...candidacyFor(client, name, options), timeoutMessage }, options);
  return entry === null ? null : new Lock(name, entry);
}

function waitForLock(client: RecipeClient, name: string, options: LockOptions): Promise<LineEntry> {
  const timeoutMessage = `lock ${JSON.stringify(name)} was not free`;
  return takeTurn(client, { ...candidacyFor(client, name, options), timeoutMessage }, options);
}

function candidacyFor(
  client: RecipeClient,
  name: string,
  options: LockOptions | TryLockOptions,
): Omit<Candidacy, "timeoutMessage"> {
  const { marginPercent, ttlSeconds } = options;
  const holders = options.holders ?? 1;
  if (holders !== Infinity && !(Number.isSafeInteger(holders) && holders >= 1)) {
    const given = typeof holders === "number" ? holders : `of type ${typeof holders}`;
    throw invalid(`holders is ${given}: a whole number from 1, or Infinity, is expected`);
  }
  const longWaitMessage = (holder: string): string =>
    `still waiting for the lock ${JSON.stringify(name)}, whose holder has the key ${JSON.stringify(holder)}. ` +
    "If that is the caller itself, it waits for ever, because locks are not re-entrant";
  return {
    queue: new WaitingLine(client, "lock", name, holders),
    value: valueFor(holders),
    ttlSeconds,
    marginPercent,
    longWaitMessage,
  };
}

export async function withLock<T>(
  client: RecipeClient,
  name: string,
  work: (lock: Lock) => Promise<T> | T,
  options: LockOptions | TryLockOptions,
): Promise<T> {
  toFunction("work", work);
  LOCK_OPTIONS.check("withLock", options, name);
  // The types forbid `wait: false`, but JavaScript can pass it, and the work must not run without the lock.
  if (options.wait === false) {
    throw invalid("withLock() waits for the lock: lock() takes `wait: false`");
  }
  const lock = new Lock(name, await waitForLock(client, name, options));
  let outcome: { readonly result: T } | { readonly abort: unknown };
  try {
    outcome = { result: await work(lock) };
    refuseGenerator("what the function returns", outcome.result);
  } catch (error) {
    // A function that obeys the signal throws its reason, or an AbortError with that cause. Any other error is its own.
    const { aborted, reason } = lock.signal as { readonly aborted: boolean; readonly reason: unknown };
    if (!aborted || (error !== reason && (error as Error | null)?.cause !== reason)) {
      await lock[Symbol.asyncDispose]();
      throw error;
    }
    outcome = { abort: error };
  }
  const cause = await lock.releaseAndJudge();
  if (cause === null) {
    if ("abort" in outcome) throw outcome.abort;
    return outcome.result;
  }
  const message = `lock ${JSON.stringify(name)} was lost before its function ended: ${cause.message}`;
  throw new RaftKvError("LOCK_LOST", message, { cause });
}
