import { RaftKvError } from "@raftkv/protocol";
import { takeTurn, tryTurn } from "./candidate.js";
import type { Candidacy } from "./candidate.js";
import type { RecipeClient } from "./recipe-client.js";
import type { MarginOption } from "../lease.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { HOLDER_OPTIONS, REQUEST_NAMES } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { noteHolderOptions } from "../options/shared-ttl.js";
import { Queue, giveUp } from "./queue.js";
import type { Place } from "./queue.js";

export interface LockOptions extends MarginOption {
  /** How long the lock outlives its holder when that falls silent. 10 s. */
  readonly ttlSeconds?: number;
  /** Milliseconds after which waiting for the lock ends with TIMEOUT; without it, never. */
  readonly timeoutMs?: number;
  /** Stops waiting. */
  readonly signal?: AbortSignal;
  /** Whether to wait for the holder. For false, see `TryLockOptions`. */
  readonly wait?: true;
}

export interface TryLockOptions extends Omit<LockOptions, "wait"> {
  /** Gives null when somebody has the lock. Each request has the `timeoutMs` of `connect`; the one given here covers them all. */
  readonly wait: false;
}

const LOCK_OPTIONS = new OptionNames<LockOptions | TryLockOptions>({
  ...REQUEST_NAMES,
  ttlSeconds: true,
  marginPercent: true,
  wait: true,
});

/** A lock that is held. */
export class Lock {
  readonly name: string;
  /**
   * The fencing token: the revision at which its place in the queue was taken, so each later holder has a larger one.
   * A protected resource should refuse a token below the largest that it has seen. A holder that slept while its lock
   * expired can then do no harm.
   */
  readonly token: number;
  /** The key that stands for it; a transaction that compares its create revision with the token is safe by itself. */
  readonly key: string;
  readonly #place: Place;

  /** Use `client.lock`. */
  constructor(name: string, place: Place) {
    this.name = name;
    this.token = place.token;
    this.key = place.key;
    this.#place = place;
  }

  /** Aborted when the lock is lost, as its lease was. */
  get signal(): AbortSignal {
    return this.#place.lease.signal;
  }

  /** Milliseconds for which nobody else can have it, if nothing more is heard; 0 when it is lost or released. */
  get remainingMs(): number {
    return this.#place.lease.remainingMs;
  }

  /**
   * Hands the lock to the next waiter. It does nothing for a lost lock.
   * @throws {RaftKvError} as `put`; the lock is then free when its lease expires.
   */
  async release(options: RequestOptions = NO_OPTIONS): Promise<void> {
    HOLDER_OPTIONS.check("release", options);
    await giveUp(this.#place.lease, options);
  }
}

/** Resolves with null when somebody has the lock and `wait` is false. */
export async function acquire(
  client: RecipeClient,
  name: string,
  options: LockOptions | TryLockOptions,
): Promise<Lock | null> {
  LOCK_OPTIONS.check("lock", options, name);
  if (options.wait !== false) return waitForLock(client, name, options);
  const late = `nobody told whether lock ${JSON.stringify(name)} is free`;
  const place = await tryTurn(client, { ...candidacyFor(client, name, options), late }, options);
  return place === null ? null : new Lock(name, place);
}

async function waitForLock(client: RecipeClient, name: string, options: LockOptions): Promise<Lock> {
  const late = `lock ${JSON.stringify(name)} was not free`;
  return new Lock(name, await takeTurn(client, { ...candidacyFor(client, name, options), late }, options));
}

function candidacyFor(
  client: RecipeClient,
  name: string,
  options: LockOptions | TryLockOptions,
): Omit<Candidacy, "late"> {
  const { marginPercent, ttlSeconds } = options;
  noteHolderOptions(options);
  return { queue: new Queue(client, "lock", name), value: "", ttlSeconds, marginPercent };
}

export async function withLock<T>(
  client: RecipeClient,
  name: string,
  work: (lock: Lock) => Promise<T> | T,
  options: LockOptions | TryLockOptions,
): Promise<T> {
  if (typeof work !== "function") {
    throw new RaftKvError("INVALID_ARGUMENT", `work is ${typeof work}: a function is wanted`);
  }
  LOCK_OPTIONS.check("withLock", options, name);
  // JavaScript can pass this although the types forbid it, and the work must not run without the lock.
  if (options.wait === false) {
    throw new RaftKvError("INVALID_ARGUMENT", "withLock() waits for the lock: lock() takes `wait: false`");
  }
  const lock = await waitForLock(client, name, options);
  try {
    return await work(lock);
  } finally {
    // A failed release must not hide the outcome of the work. The lock is free when its lease expires.
    await lock.release().catch(() => {});
  }
}
