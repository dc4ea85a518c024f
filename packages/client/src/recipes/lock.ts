import { RaftKvError } from "@raftkv/protocol";
import { takeTurn, tryTurn } from "./candidate.js";
import type { Client } from "../client.js";
import type { MarginOption } from "../lease.js";
import type { RequestOptions } from "../options.js";
import { Queue, giveUp } from "./queue.js";
import type { Place } from "./queue.js";

export interface LockOptions extends MarginOption {
  /** How long the lock outlives its holder when that falls silent. 10 s. */
  readonly ttlSeconds?: number;
  /** Milliseconds after which waiting for the lock ends with TIMEOUT; without it, never. */
  readonly timeoutMs?: number;
  /** Stops waiting. */
  readonly signal?: AbortSignal;
  /** Whether to wait for whoever has it: with false see `TryLockOptions`. */
  readonly wait?: true;
}

export interface TryLockOptions extends Omit<LockOptions, "wait"> {
  /** Gives null when somebody has it. What the cluster is asked for that has the `timeoutMs` of `connect` each, and this one together. */
  readonly wait: false;
}

/** A lock that is held. */
export class Lock {
  readonly name: string;
  /**
   * The fencing token: the revision at which its place in the queue was taken, so each later holder has a larger one.
   * Whatever the lock protects refuses a smaller token than the largest it has seen: a holder that was asleep while its
   * lock expired then does no harm.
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

  /** Gives it to the next one. One that was lost is released already. @throws {RaftKvError} as `put`: it is released when its time has passed. */
  async release(options: RequestOptions = {}): Promise<void> {
    await giveUp(this.#place.lease, options);
  }
}

/** Null: somebody has it, and it is not to be waited for. */
export async function acquire(
  client: Client,
  name: string,
  options: LockOptions | TryLockOptions,
): Promise<Lock | null> {
  const queue = new Queue(client, "lock", name);
  const label = `lock ${JSON.stringify(name)}`;
  const candidacy = {
    queue,
    value: "",
    ttlSeconds: options.ttlSeconds,
    marginPercent: options.marginPercent,
  };
  const place =
    options.wait === false
      ? await tryTurn(client, { ...candidacy, late: `nobody told whether ${label} is free` }, options)
      : await takeTurn(client, { ...candidacy, late: `${label} was not free` }, options);
  return place === null ? null : new Lock(name, place);
}

export async function withLock<T>(
  client: Client,
  name: string,
  work: (lock: Lock) => Promise<T> | T,
  options: LockOptions | TryLockOptions,
): Promise<T> {
  if (typeof work !== "function") {
    throw new RaftKvError("INVALID_ARGUMENT", `work is ${typeof work}: a function is wanted`);
  }
  // Nothing types a call from JavaScript, and the work would be done while somebody else has the lock.
  if (options.wait === false) {
    throw new RaftKvError("INVALID_ARGUMENT", "withLock() waits for the lock: lock() takes `wait: false`");
  }
  const lock = await client.lock(name, options);
  try {
    return await work(lock);
  } finally {
    // If that cannot be said now the lock is free when its time has passed. What became of the work is what counts.
    await lock.release().catch(() => {});
  }
}
