import { RaftKvError, leaseOfId } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import { delay } from "@raftkv/protocol/timers";
import { backoffMs } from "../base/backoff.js";
import type { RecipeClient } from "./recipe-client.js";
import type { KeyValue } from "../model/key-value.js";
import type { Lease } from "../model/lease.js";
import { toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import type { RangeOptions } from "../kv/range-query.js";

/** The number of hex digits of the lease id in an entry's key, which is enough for any id up to 2^53. */
const LEASE_DIGITS = 14;
const ENTRY_SUFFIX = new RegExp(`^[0-9a-f]{${LEASE_DIGITS}}$`);
/** etcd's own recipe writes the signed 64-bit lease id without padding. */
const ETCD_SUFFIX = /^(-?)([1-9a-f][0-9a-f]{0,15})$/;

const BACKOFF_MS = { first: 10, last: 500 };

/** These errors concern a particular lease or revision. A retry uses new ones, so it can succeed. */
const FIXED_BY_RETRY: ReadonlySet<ErrorCode> = new Set(["LEASE_NOT_FOUND", "COMPACTED", "FUTURE_REVISION"]);

export interface LineEntry {
  /** The entry's key, which is attached to the lease. */
  readonly key: string;
  /** The key's create revision. It is larger for every later entry, so it serves as the fencing token. */
  readonly token: number;
  readonly lease: Lease;
}

/**
 * The queue behind a lock or election. Each entry is a key under `name/` that is attached to a lease. Entries are
 * ordered by create revision, and the first one holds the lock or is the leader.
 */
export class WaitingLine {
  readonly prefix: string;
  readonly #client: RecipeClient;

  constructor(client: RecipeClient, what: "lock" | "election", name: string) {
    this.prefix = `${toText(`the ${what}'s name`, name)}/`;
    this.#client = client;
  }

  keyOf({ id }: Lease): string {
    return `${this.prefix}${id.toString(16).padStart(LEASE_DIGITS, "0")}`;
  }

  /** Returns whether a key under the prefix is an entry of this queue, and not of a queue named `name/other`. */
  isEntry({ key, lease }: KeyValue<string>): boolean {
    const suffix = key.slice(this.prefix.length);
    if (ENTRY_SUFFIX.test(suffix)) return true;
    // An ordinary key such as `name/42` looks like one of etcd's, so it counts only if it names its own lease (C22).
    const [, sign, digits] = ETCD_SUFFIX.exec(suffix) ?? [];
    return digits !== undefined && lease === leaseOfId(BigInt(`0x${digits}`) * (sign === "-" ? -1n : 1n));
  }

  async entries(
    options: RangeOptions,
  ): Promise<{ readonly entries: readonly KeyValue<string>[]; readonly revision: number }> {
    const { entries: all, revision } = await this.#client.getRange({ prefix: this.prefix }, options);
    const entries = all.filter((entry) => this.isEntry(entry));
    entries.sort((left, right) => left.createRevision - right.createRevision);
    return { entries, revision };
  }
}

/** Picks out the request options, because `commit` and `getRange` may reject the caller's other fields. */
export function requestOptionsOf({ signal, timeoutMs }: RequestOptions): RequestOptions {
  return { ...(signal === undefined ? {} : { signal }), ...(timeoutMs === undefined ? {} : { timeoutMs }) };
}

/** Leaves the queue by revoking the lease. It succeeds if the lease is already gone. */
export async function leaveLine(lease: Lease, options: RequestOptions): Promise<void> {
  try {
    await lease.revoke(options);
  } catch (error) {
    if (!isLeaseGone(error)) throw error;
  }
}

export function isLeaseGone(error: unknown): boolean {
  return error instanceof RaftKvError && error.code === "LEASE_NOT_FOUND";
}

/** Returns whether to retry. Every queue request is safe to repeat, even after an unknown outcome. */
export function isTransient(error: unknown): error is RaftKvError {
  if (!(error instanceof RaftKvError)) return false;
  return error.retryable || !error.outcomeKnown || FIXED_BY_RETRY.has(error.code);
}

/**
 * Sleeps before a retry, and throws if the signal aborts. With no signal, the timer does not keep the process alive.
 */
export async function pause(tries: number, signal: AbortSignal | null): Promise<void> {
  const options = signal === null ? { ref: false } : { signal };
  await delay(backoffMs(tries, BACKOFF_MS), options).catch(() => signal?.throwIfAborted());
}
