// A rate limit that all instances ("copies") of a service share. Each caller has one counter key for each time window.
// A copy remembers the callers that are over the limit, and refuses them without a write.
import { performance } from "@raftkv/base/timers";
import { invalid } from "../base/invalid.js";
import type { Client } from "../client.js";
import { compare, increment } from "../model/operations.js";
import { checkArguments, digest, toTtlSeconds } from "./common.js";
import type { AdapterOptions } from "./common.js";

/** A counter outlives its window by this time, so that a copy with a late clock does not count from zero again. */
const CLOCK_MARGIN_MS = 60_000;
/** The counter of a blocked caller is read this often, because another copy may have reset it. */
const RECHECK_MS = 1_000;
const BLOCKED_MAX = 10_000;

/** The options of express-rate-limit that affect the store. */
export interface Limiter {
  /** The length of a window. */
  readonly windowMs: number;
  /** The number of requests that a caller may make in a window, or a function that computes it. */
  readonly limit: unknown;
  /** Whether the limiter takes back the hits of failed requests. */
  readonly skipFailedRequests?: boolean;
  /** Whether the limiter takes back the hits of successful requests. */
  readonly skipSuccessfulRequests?: boolean;
}

/** A caller's requests in the current window. */
export interface Hits {
  /** Their number, on all copies of the service together. */
  totalHits: number;
  /** The end of the window. */
  resetTime: Date;
}

/** A caller who is over the limit in the current window. */
interface BlockedCaller {
  totalHits: number;
  checkedAtMs: number;
  isStillOver: Promise<boolean>;
}

/**
 * Creates a store for one limiter of express-rate-limit, so that all copies of a service share its limit.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 * @example
 * ```ts
 * import express from "express";
 * import { rateLimit } from "express-rate-limit";
 * import { rateLimitStore } from "raftkv/adapters";
 *
 * const store = rateLimitStore(client, { prefix: "limits/" });
 * express().use(rateLimit({ windowMs: 60_000, limit: 100, store }));
 * ```
 */
export function rateLimitStore(client: Client, options: AdapterOptions): RateLimitStore {
  return new RateLimitStore(client, checkArguments("rateLimitStore", client, options));
}

/**
 * express-rate-limit's `Store`. Windows are numbered from 1970, so all copies agree on them without a request. It has
 * no `resetAll`: delete the prefix instead.
 */
export class RateLimitStore {
  /** The start of every key that the store writes. */
  readonly prefix: string;
  readonly #client: Client;
  readonly #blockedByKey = new Map<string, BlockedCaller>();
  /** NaN until the limiter calls `init`. */
  #windowMs = NaN;
  /** Callers with more hits than this are refused from memory. */
  #blockAbove = Infinity;
  /** The window of this copy's latest hit. */
  #latestWindow = NaN;

  /** @internal Use `rateLimitStore`. */
  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.prefix = prefix;
  }

  /** Takes the limiter's options. express-rate-limit calls this first. */
  init({ limit, skipFailedRequests, skipSuccessfulRequests, windowMs }: Limiter): void {
    this.#windowMs = windowMs;
    // A caller can get back under the limit if hits are taken back, or if a function computes the limit.
    const staysOverLimit = typeof limit === "number" && !skipFailedRequests && !skipSuccessfulRequests;
    // With a limit of 0, the limiter's handler gets every request and needs the true count.
    this.#blockAbove = staysOverLimit && limit > 0 ? limit : Infinity;
  }

  /** Counts a request of the caller. */
  async increment(caller: string): Promise<Hits> {
    const { key, resetTime, window } = this.#counterOf(caller);
    if (window !== this.#latestWindow) this.#blockedByKey.clear();
    this.#latestWindow = window;
    const blockedCaller = this.#blockedByKey.get(key);
    if (blockedCaller !== undefined) {
      if (await this.#isStillOver(key, blockedCaller))
        return { totalHits: (blockedCaller.totalHits += 1), resetTime };
      this.#blockedByKey.delete(key);
    }
    const ttlSeconds = toTtlSeconds(resetTime.getTime() - Date.now() + CLOCK_MARGIN_MS);
    const { value: totalHits } = await this.#client.increment(key, { ttlSeconds });
    if (totalHits > this.#blockAbove) this.#block(key, totalHits);
    return { totalHits, resetTime };
  }

  /** Takes one of the caller's hits in the current window back. */
  async decrement(caller: string): Promise<void> {
    const { key, window } = this.#counterOf(caller);
    // express-rate-limit calls this only before the hit's `resetTime`, but the window may have ended since it looked.
    if (window !== this.#latestWindow) return;
    this.#blockedByKey.delete(key);
    // The compare also fails for a missing key, so a counter that was reset neither returns nor becomes negative.
    await this.#client.txn().if(compare(key).value.notEquals("0")).then(increment(key, -1)).commit();
  }

  /** Returns the caller's hits in the current window, or undefined if there are none. */
  async get(caller: string): Promise<Hits | undefined> {
    const { key, resetTime } = this.#counterOf(caller);
    const kv = await this.#client.get(key);
    return kv === null ? undefined : { totalHits: Number(kv.text()), resetTime };
  }

  /** Deletes the caller's counters of all windows. It takes effect on the other copies within a second. */
  async resetKey(caller: string): Promise<void> {
    const { key, prefix } = this.#counterOf(caller);
    // Another copy's clock may be in another window.
    await this.#client.delete({ prefix });
    this.#blockedByKey.delete(key);
  }

  #counterOf(caller: unknown): { prefix: string; key: string; window: number; resetTime: Date } {
    const windowMs = this.#windowMs;
    if (!(windowMs > 0 && windowMs < Infinity))
      throw invalid("pass the store to rateLimit(), with a windowMs above 0");
    const window = Math.floor(Date.now() / windowMs);
    const prefix = `${this.prefix}${digest(String(caller))}/${windowMs}/`;
    return { prefix, key: prefix + window, window, resetTime: new Date((window + 1) * windowMs) };
  }

  #block(key: string, totalHits: number): void {
    this.#blockedByKey.set(key, {
      totalHits,
      checkedAtMs: performance.now(),
      isStillOver: Promise.resolve(true),
    });
    // A forgotten caller is still refused, at the cost of one more write.
    if (this.#blockedByKey.size > BLOCKED_MAX)
      this.#blockedByKey.delete(this.#blockedByKey.keys().next().value as string);
  }

  /** Concurrent requests share one read. If the read fails, the caller stays blocked. */
  #isStillOver(key: string, blockedCaller: BlockedCaller): Promise<boolean> {
    if (performance.now() - blockedCaller.checkedAtMs >= RECHECK_MS) {
      blockedCaller.checkedAtMs = performance.now();
      blockedCaller.isStillOver = this.#client.get(key, { timeoutMs: RECHECK_MS }).then(
        (kv) => Number(kv?.text() ?? 0) > this.#blockAbove,
        () => true,
      );
    }
    return blockedCaller.isStillOver;
  }
}
