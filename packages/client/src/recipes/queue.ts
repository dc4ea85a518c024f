import { RaftKvError } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import { delay } from "@raftkv/protocol/timers";
import { backoffMs } from "../requests/backoff.js";
import type { RecipeClient } from "./recipe-client.js";
import type { KeyValue } from "../key-value.js";
import type { Lease } from "../lease.js";
import { toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import type { RangeOptions } from "../range-query.js";

/** Hexadecimal digits of a lease in the key of a place: enough for each up to 2^53. */
const PLACE_DIGITS = 14;
const PLACE = new RegExp(`^[0-9a-f]{${PLACE_DIGITS}}$`);

const AGAIN_MS = { first: 10, last: 500 };

/** These errors concern one lease or one revision. A new try takes a new one of each, so they are no reason to give up. */
const BEGUN_ANEW: ReadonlySet<ErrorCode> = new Set(["LEASE_NOT_FOUND", "COMPACTED", "FUTURE_REVISION"]);

/** A place in a queue. */
export interface Place {
  /** The key that stands for it, and ends with the lease. */
  readonly key: string;
  /** The revision that created the key: each place behind it has a larger one, which makes it the fencing token. */
  readonly token: number;
  readonly lease: Lease;
}

/**
 * The queue for a lock or a leadership. A place is a key below `name/` with a lease. Places are ordered by the
 * revisions that created them, and the first one holds the lock or leads.
 */
export class Queue {
  /** The keys of all places begin with this. */
  readonly prefix: string;
  readonly #client: RecipeClient;

  /** @param what names the recipe in an error. @throws {RaftKvError} INVALID_ARGUMENT. */
  constructor(client: RecipeClient, what: "lock" | "election", name: string) {
    this.prefix = `${toText(`the ${what}'s name`, name)}/`;
    this.#client = client;
  }

  keyOf({ id }: Lease): string {
    return `${this.prefix}${id.toString(16).padStart(PLACE_DIGITS, "0")}`;
  }

  /** The places of a queue `name/other` have the same prefix, and must be told apart. */
  isPlace(key: string): boolean {
    return PLACE.test(key.slice(this.prefix.length));
  }

  /** The keys of all places, the first one first. */
  async places(
    options: RangeOptions,
  ): Promise<{ readonly places: readonly KeyValue<string>[]; readonly revision: number }> {
    const { entries, revision } = await this.#client.getRange({ prefix: this.prefix }, options);
    const places = entries.filter(({ key }) => this.isPlace(key));
    places.sort((left, right) => left.createRevision - right.createRevision);
    return { places, revision };
  }
}

/** Takes the options of a request from an object that may hold others, which the next call would refuse. */
export function requestOptionsOf({ signal, timeoutMs }: RequestOptions): RequestOptions {
  return { ...(signal === undefined ? {} : { signal }), ...(timeoutMs === undefined ? {} : { timeoutMs }) };
}

/** Gives a place up by revoking its lease. A lease that is gone already is no error. */
export async function giveUp(lease: Lease, options: RequestOptions): Promise<void> {
  try {
    await lease.revoke(options);
  } catch (error) {
    if (!isGone(error)) throw error;
  }
}

/** Whether the cluster does not know a lease any more. */
export function isGone(error: unknown): boolean {
  return error instanceof RaftKvError && error.code === "LEASE_NOT_FOUND";
}

/** Whether another try is worthwhile. Every request of a queue is safe to repeat, even after an unknown outcome. */
export function mayPass(error: unknown): error is RaftKvError {
  if (!(error instanceof RaftKvError)) return false;
  return error.retryable || !error.outcomeKnown || BEGUN_ANEW.has(error.code);
}

/** Waits for the next try, `tries` after the first one that failed. Throws the signal's reason; without one it does not keep the process alive. */
export async function pause(tries: number, signal: AbortSignal | null): Promise<void> {
  const options = signal === null ? { ref: false } : { signal };
  await delay(backoffMs(tries, AGAIN_MS), options).catch(() => signal?.throwIfAborted());
}
