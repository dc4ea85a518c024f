import { setTimeout as delay } from "node:timers/promises";
import { RaftKvError } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import { backoffMs } from "../requests/backoff.js";
import type { Client } from "../client.js";
import type { KeyValue } from "../key-value.js";
import type { Lease } from "../lease.js";
import { toText } from "../options.js";
import type { RequestOptions } from "../options.js";
import type { RangeOptions } from "../range-query.js";

/** Hexadecimal digits of a lease in the key of a place: enough for each up to 2^53. */
const PLACE_DIGITS = 14;
const PLACE = new RegExp(`^[0-9a-f]{${PLACE_DIGITS}}$`);

const AGAIN_MS = { first: 10, last: 500 };

/** The lease is gone, or what was to be read is, or is still to come: where all is begun anew that is no reason to give up. */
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
 * Those who want what only one may have at a time: a lock, or to lead. A place is a key below `name/` with a lease, and the queue's order is that of the
 * revisions that created them. The first one has it.
 */
export class Queue {
  /** With which the keys of all places begin. */
  readonly prefix: string;
  readonly #client: Client;

  /** @param what it is that one may have, for the error. @throws {RaftKvError} INVALID_ARGUMENT. */
  constructor(client: Client, what: "lock" | "election", name: string) {
    this.prefix = `${toText(`the ${what}'s name`, name)}/`;
    this.#client = client;
  }

  keyOf({ id }: Lease): string {
    return `${this.prefix}${id.toString(16).padStart(PLACE_DIGITS, "0")}`;
  }

  /** Below the same prefix may stand the places of another queue, whose name has this one's before a slash. */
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

/** Gives a place up, by its lease. One that is gone already is given up. */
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

/** Whether it is worth another try from the beginning. All that a queue is asked may be done twice, so an unknown outcome is as well. */
export function mayPass(error: unknown): error is RaftKvError {
  if (!(error instanceof RaftKvError)) return false;
  return error.retryable || !error.outcomeKnown || BEGUN_ANEW.has(error.code);
}

/** Waits for the next try, `tries` after the first one that failed. Throws the signal's reason; without one it does not keep the process alive. */
export async function pause(tries: number, signal: AbortSignal | null): Promise<void> {
  const options = signal === null ? { ref: false } : { signal };
  await delay(backoffMs(tries, AGAIN_MS), undefined, options).catch(() => signal?.throwIfAborted());
}
