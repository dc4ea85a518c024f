import { invalid } from "../base/invalid.js";
import type { Client } from "../client.js";
import { checkArguments } from "./common.js";
import type { AdapterOptions } from "./common.js";
import { RateLimitStore } from "./rate-limit-store.js";

/**
 * A limiter keeps one `RateLimitStore` for each window length. A function may compute any number of lengths, so this is
 * the limit.
 */
const WINDOW_LENGTHS_MAX = 100;

/** These options of @fastify/rate-limit affect the store. */
interface Limiter {
  readonly max?: unknown;
  readonly ban?: number;
  readonly groupId?: string;
  readonly continueExceeding?: boolean;
  readonly exponentialBackoff?: boolean;
  /** This is missing for the global limiter, and empty for one that `createRateLimit` or `rateLimit` has made. */
  readonly routeInfo?: { readonly method?: string | string[]; readonly url?: string };
}

/** Receives a caller's hits in the current window as `current`, and the milliseconds until its end as `ttl`. */
export type HitsCallback = (error: Error | null, result?: { current: number; ttl: number }) => void;

/** The methods that `@fastify/rate-limit` calls. */
export interface FastifyStore {
  /** Counts a request of the caller. */
  incr(caller: string, callback: HitsCallback, windowMs: number): void;
  /** Reports the caller's hits without counting one. */
  read(caller: string, callback: HitsCallback, windowMs: number): void;
  /** Takes one of the caller's hits back. */
  decr(caller: string, callback: HitsCallback, windowMs: number): void;
  /** Returns the store for a route that has its own limit. */
  child(limiter: object): FastifyStore;
}

/**
 * Creates the class that `@fastify/rate-limit` takes as its `store`, so that all copies of a service share one limit.
 * Each registration of the plugin needs its own.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 * @example
 * ```ts
 * import rateLimit from "@fastify/rate-limit";
 * import fastify from "fastify";
 * import { fastifyRateLimitStore } from "raftkv/adapters";
 *
 * const store = fastifyRateLimitStore(client, { prefix: "limits/" });
 * await fastify().register(rateLimit, { max: 100, timeWindow: 60_000, store });
 * ```
 */
export function fastifyRateLimitStore(
  client: Client,
  options: AdapterOptions,
): new (limiter: object) => FastifyStore {
  const prefix = checkArguments("fastifyRateLimitStore", client, options);
  let isRegistered = false;

  return class Store implements FastifyStore {
    readonly #scope: string;
    readonly #storesByWindowMs = new Map<number, RateLimitStore>();
    /** Callers above this limit are refused from memory. It is null if each hit must be counted in the cluster. */
    #limit: unknown;

    constructor(limiter: Limiter) {
      for (const name of ["continueExceeding", "exponentialBackoff"] as const) {
        if (!limiter[name]) continue;
        const message = `fastifyRateLimitStore() does not support ${name}, because its windows follow the clock`;
        throw invalid(message);
      }
      if (limiter.routeInfo === undefined && isRegistered) {
        const message =
          "this store is registered twice, and would count a request twice: call fastifyRateLimitStore() once for each app, and with a prefix of its own for each further registration";
        throw invalid(message);
      }
      isRegistered = true;
      this.#scope = scopeOf(limiter);
      // A ban depends on the number of refused requests, so with `ban` every hit is counted in the cluster.
      this.#limit = (limiter.ban ?? -1) < 0 ? limiter.max : null;
    }

    incr(caller: string, callback: HitsCallback, windowMs: number): void {
      report(this.#storeFor(windowMs).increment(this.#scope + caller), callback);
    }

    read(caller: string, callback: HitsCallback, windowMs: number): void {
      report(this.#storeFor(windowMs).get(this.#scope + caller), callback);
    }

    decr(caller: string, callback: HitsCallback, windowMs: number): void {
      // A hit that may be taken back must have been counted in the cluster.
      this.#limit = null;
      const store = this.#storeFor(windowMs);
      const key = this.#scope + caller;
      report(
        store.decrement(key).then(() => store.get(key)),
        callback,
      );
    }

    child(limiter: Limiter): FastifyStore {
      return new Store(limiter);
    }

    #storeFor(windowMs: number): RateLimitStore {
      let store = this.#storesByWindowMs.get(windowMs);
      if (store === undefined) {
        if (this.#storesByWindowMs.size === WINDOW_LENGTHS_MAX) this.#storesByWindowMs.clear();
        this.#storesByWindowMs.set(windowMs, (store = new RateLimitStore(client, prefix)));
      }
      store.init({ windowMs, limit: this.#limit });
      return store;
    }
  };
}

/** Returns a limiter's name on which all instances of a service agree, whatever the order of their routes. */
function scopeOf({ groupId, max, routeInfo }: Limiter): string {
  if (routeInfo === undefined) return "global\n";
  if (groupId !== undefined) return `group ${groupId}\n`;
  if (routeInfo.url === undefined) return `max ${typeof max === "number" ? max : "computed"}\n`;
  return `${String(routeInfo.method)} ${routeInfo.url}\n`;
}

function report(work: ReturnType<RateLimitStore["get"]>, listener: HitsCallback): void {
  work.then(
    (hits) => {
      const ttl = hits === undefined ? 0 : Math.max(0, hits.resetTime.getTime() - Date.now());
      return listener(null, { current: hits?.totalHits ?? 0, ttl });
    },
    (error: Error) => listener(error),
  );
}
