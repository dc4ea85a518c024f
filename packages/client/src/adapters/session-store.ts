import { performance } from "@raftkv/base/timers";
import { invalid } from "../base/invalid.js";
import type { Client } from "../client.js";
import type { KeyValue } from "../model/key-value.js";
import { compare, del, get, put, touch } from "../model/operations.js";
import { OptionNames } from "../options/option-names.js";
import { toTtlMs } from "../options/options.js";
import { decodeJson, encodeJson } from "../model/schema.js";
import { checkArguments, digest, toTtlSeconds } from "./common.js";
import type { AdapterOptions } from "./common.js";

/** The options of {@link sessionStore}. */
export interface SessionStoreOptions<Base extends object = object> extends AdapterOptions {
  /**
   * The module express-session or `@fastify/session`. The store extends its `Store` class, which Fastify's types
   * declare as an instance.
   */
  readonly session: { readonly Store: (abstract new () => Base) | { readonly destroy: unknown } };
  /** How long an unused session lasts if its cookie has no `maxAge`. Defaults to one day. */
  readonly ttlSeconds?: number | undefined;
}

/** @fastify/session keeps a session's id when it regenerates the session, and changes the generation in this field. */
const METADATA = "__fastifySessionMetadata";

/** The part of a session that the store looks at. All of the session is stored, as unencrypted JSON. */
export interface SessionData {
  /** The session's cookie, whose lifetime becomes the key's TTL. */
  readonly cookie: { readonly originalMaxAge?: number | null; expires?: Date | string | null | undefined };
  /** @internal */
  readonly [METADATA]?: { readonly generation: string };
}

/** Called when a store's method has finished, with its error if it has failed. */
export type Done = (error?: unknown) => void;

/**
 * The methods that the store adds to the library's `Store`. It has no `all`, `length` or `clear`: count or delete the
 * prefix instead.
 */
export interface SessionStore {
  /** Loads a session, or reports null if it is missing or has expired. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller knows the type of its sessions
  get<Data>(id: string, callback: (error: unknown, session?: Data | null) => void): void;
  /**
   * Saves a session. It has no effect if this session object was loaded or saved before, and has since been deleted.
   */
  set(id: string, session: SessionData, callback?: Done): void;
  /** Renews a session's lifetime, unless the session has been deleted. */
  touch(id: string, session: SessionData, callback?: Done): void;
  /** Deletes a session, for all copies of the service at once. */
  destroy(id: string, callback?: Done): void;
}

/** A session store with the further method that `@fastify/session` needs. */
export interface FastifySessionStore extends SessionStore {
  /**
   * `@fastify/session` saves with this method. It reports the code ENOENT if the stored session has another generation.
   */
  compareAndSet(id: string, generation: string, session: SessionData, callback?: Done): void;
}

/** The stored version from which a session object was read, or as which it was last saved. */
interface Origin {
  readonly key: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly lifetimeMs: number;
  /** The `performance.now()` time until which the key is known to last. */
  readonly lastsUntilMs: number;
}

const OPTIONS = new OptionNames<SessionStoreOptions>({ prefix: true, session: true, ttlSeconds: true });
const DAY_SECONDS = 86_400;
/** express-session recomputes `originalMaxAge` from the clock, so the number drifts although nobody has changed it. */
const DRIFT_MS_MAX = 1_000;
/** A session is stored this much longer than its lifetime, so that the requests within that time need not renew it. */
const SPARE = { share: 0.01, msMax: 60_000 };

/**
 * Creates a store for express-session or `@fastify/session`, so that all copies of a service share their sessions.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 * @example
 * ```ts
 * import express from "express";
 * import session from "express-session";
 * import { sessionStore } from "raftkv/adapters";
 *
 * const store = sessionStore(client, { prefix: "sessions/", session });
 * express().use(session({ store, secret: "change me", resave: false, saveUninitialized: false }));
 * ```
 */
export function sessionStore<Base extends object>(
  client: Client,
  options: SessionStoreOptions<Base>,
): Base & FastifySessionStore {
  const prefix = checkArguments("sessionStore", client, options, OPTIONS);
  const Store: unknown = (options.session as Partial<typeof options.session> | undefined)?.Store;
  if (typeof Store !== "function") {
    const message =
      "sessionStore() needs the module express-session or @fastify/session, as in { prefix, session }";
    throw invalid(message);
  }
  const sessions = new Sessions(client, prefix, toTtlMs(options.ttlSeconds ?? DAY_SECONDS));

  class RaftKvStore extends (Store as new () => { createSession(request: unknown, data: object): object }) {
    override createSession(request: unknown, data: object): object {
      const session = super.createSession(request, data);
      sessions.copyOrigin(data, session);
      return session;
    }
    get(id: string, callback: Done): void {
      report(sessions.get(id), callback);
    }
    set(id: string, session: SessionData, callback?: Done): void {
      report(sessions.set(id, session), callback);
    }
    touch(id: string, session: SessionData, callback?: Done): void {
      report(sessions.touch(id, session), callback);
    }
    destroy(id: string, callback?: Done): void {
      report(sessions.destroy(id), callback);
    }
    compareAndSet(id: string, generation: string, session: SessionData, callback?: Done): void {
      report(sessions.compareAndSet(id, generation, session), callback);
    }
  }
  return new RaftKvStore() as object as Base & FastifySessionStore;
}

function report(work: Promise<unknown>, listener?: (error: unknown, result?: unknown) => void): void {
  work.then(
    (result) => listener?.(null, result),
    (error) => listener?.(error),
  );
}

/**
 * Stores each session as one JSON value with a TTL.
 *
 * A request may finish after another instance ("copy") of the service has ended its session. Each write of a session
 * object that came from the store therefore requires that its key still exists. Only a new session object can create a
 * key.
 */
class Sessions {
  readonly #client: Client;
  readonly #prefix: string;
  readonly #defaultLifetimeMs: number;
  readonly #origins = new WeakMap<object, Origin>();
  #hasWarned = false;

  constructor(client: Client, prefix: string, defaultLifetimeMs: number) {
    this.#client = client;
    this.#prefix = prefix;
    this.#defaultLifetimeMs = defaultLifetimeMs;
  }

  async get(id: string): Promise<SessionData | null> {
    const key = this.#keyOf(id);
    const askedAtMs = performance.now();
    const [kv, ttl] = await Promise.all([this.#client.get(key), this.#client.timeToLive(key)]);
    if (kv === null || ttl === null) return null;
    if (ttl.remainingMs === 0) {
      // An expired key exists until the leader deletes it, and a request that is still running could renew it.
      const deletion = this.#client.txn().if(compare(key).modRevision.equals(kv.modRevision)).then(del(key));
      return (await deletion.commit()).succeeded ? null : this.get(id);
    }
    const session = decode(kv);
    const { cookie } = session;
    const lifetimeMs = this.#lifetimeMsOf(session);
    // A touch renews only the key's TTL, so the stored date may be out of date.
    if (cookie?.expires && typeof cookie.originalMaxAge === "number" && ttl.remainingMs !== null)
      cookie.expires = new Date(Date.now() + Math.min(ttl.remainingMs, lifetimeMs)).toISOString();
    this.#setOrigin(session, kv, lifetimeMs, askedAtMs + (ttl.remainingMs ?? 0));
    return session;
  }

  async set(id: string, session: SessionData): Promise<void> {
    const key = this.#keyOf(id);
    const origin = this.#originOf(session, key);
    const lifetimeMs = this.#lifetimeMsOf(session);
    // @fastify/session never touches a session, so it has no use for spare time.
    const ttl = METADATA in session ? { ttlSeconds: toTtlSeconds(lifetimeMs) } : ttlFor(lifetimeMs);
    const write = put(key, this.#encodeAnyway(session), ttl);
    const { results } = await this.#client
      .txn<string>()
      .if(...(origin === null ? [] : [compare(key).createRevision.equals(origin.createRevision)]))
      .then(write, get(key, { keysOnly: true }))
      .commit();
    const savedKv = results[1]?.kind === "get" ? results[1].kv : null;
    if (savedKv !== null) this.#setOrigin(session, savedKv, lifetimeMs);
  }

  /**
   * Returns the session's JSON even if that changes a value, and warns once. express-session saves after it has begun
   * to answer, so an error would cut the answer short, and drop a login that the user was told of.
   */
  #encodeAnyway(session: SessionData): string {
    try {
      return encode(session);
    } catch (error) {
      const { cause, message } = error as Error;
      // With a cause, the session has no JSON form at all.
      if (METADATA in session || cause !== undefined) throw error;
      if (!this.#hasWarned)
        process.emitWarning(`a session is stored, but ${message}`, { code: "RAFTKV_LOSSY_JSON" });
      this.#hasWarned = true;
      return JSON.stringify(session);
    }
  }

  /**
   * Saves a session if the stored one has this generation. The stored JSON begins with the generation, and two compares
   * test for that prefix. Comparing revisions instead would make parallel requests of one session conflict.
   */
  async compareAndSet(id: string, generation: string, session: SessionData): Promise<void> {
    const key = this.#keyOf(id);
    const write = put(key, encode(session), { ttlSeconds: toTtlSeconds(this.#lifetimeMsOf(session)) });
    const jsonPrefix = `{"${METADATA}":{"generation":${JSON.stringify(generation)}`;
    let conditions = [
      compare(key).value.greaterThan(jsonPrefix),
      compare(key).value.lessThan(`${jsonPrefix}~`),
    ];
    for (;;) {
      const { results, succeeded } = await this.#client
        .txn<string>()
        .if(...conditions)
        .then(write)
        .else(get(key))
        .commit();
      if (succeeded) return;
      const kv = results[0]?.kind === "get" ? results[0].kv : null;
      if (kv === null || (decode(kv)[METADATA]?.generation ?? id) !== generation)
        throw Object.assign(new Error("the session has ended, or has been regenerated"), { code: "ENOENT" });
      // The generation matches, but an earlier release of raftkv or of the library has stored it elsewhere in the JSON.
      conditions = [compare(key).modRevision.equals(kv.modRevision)];
    }
  }

  async touch(id: string, session: SessionData): Promise<void> {
    const key = this.#keyOf(id);
    const origin = this.#originOf(session, key);
    const lifetimeMs = this.#lifetimeMsOf(session);
    if (origin !== null && Math.abs(lifetimeMs - origin.lifetimeMs) > DRIFT_MS_MAX) {
      // The request has changed only the cookie's maxAge, which express-session reports as a touch.
      await this.#client.stm(async (tx) => {
        const kv = await tx.get(key);
        if (kv?.createRevision !== origin.createRevision) return;
        const value = encodeJson({ ...decode(kv), cookie: session.cookie }, null);
        tx.put(key, value, ttlFor(lifetimeMs));
      });
      return;
    }
    // A key that outlasts a renewal stems from a longer lifetime, such as an earlier `ttlSeconds`, and is cut short.
    const leftMs = (origin?.lastsUntilMs ?? 0) - performance.now();
    if (leftMs > lifetimeMs && leftMs <= 1_000 * ttlFor(lifetimeMs).ttlSeconds + DRIFT_MS_MAX) return;
    // Without an origin, revision 0 matches nothing, so this call only fetches the current version.
    const newerVersion = await this.#renew(key, origin?.modRevision ?? 0, lifetimeMs);
    if (newerVersion === null || (origin !== null && newerVersion.createRevision !== origin.createRevision))
      return;
    // The newer version may have another lifetime. If this attempt fails too, a third write has just renewed the key.
    await this.#renew(key, newerVersion.modRevision, this.#lifetimeMsOf(decode(newerVersion)));
  }

  /** Renews the key if it is still at `modRevision`. Otherwise, returns the key's current version, if it has one. */
  async #renew(key: string, modRevision: number, lifetimeMs: number): Promise<KeyValue<string> | null> {
    const { results } = await this.#client
      .txn<string>()
      .if(compare(key).version.greaterThan(0), compare(key).modRevision.equals(modRevision))
      .then(touch(key, ttlFor(lifetimeMs)))
      .else(get(key))
      .commit();
    return results[0]?.kind === "get" ? results[0].kv : null;
  }

  async destroy(id: string): Promise<void> {
    await this.#client.delete(this.#keyOf(id));
  }

  copyOrigin(from: object, to: object): void {
    const origin = this.#origins.get(from);
    if (origin !== undefined) this.#origins.set(to, origin);
  }

  #setOrigin(
    session: object,
    { createRevision, key, modRevision }: KeyValue<string>,
    lifetimeMs: number,
    lastsUntilMs = -Infinity,
  ): void {
    this.#origins.set(session, { key, createRevision, modRevision, lifetimeMs, lastsUntilMs });
  }

  #originOf(session: object, key: string): Origin | null {
    const origin = this.#origins.get(session);
    return origin?.key === key ? origin : null;
  }

  /** `originalMaxAge` is preferred because, unlike `expires`, it does not depend on the clock of the copy that set it. */
  #lifetimeMsOf({ cookie }: Partial<SessionData>): number {
    if (typeof cookie?.originalMaxAge === "number") return cookie.originalMaxAge;
    return cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : this.#defaultLifetimeMs;
  }

  /** The id is hashed, so that a person who can read the keys or a backup cannot learn it. */
  #keyOf(id: string): string {
    return this.#prefix + digest(id);
  }
}

function ttlFor(lifetimeMs: number): { readonly ttlSeconds: number } {
  return {
    ttlSeconds: toTtlSeconds(lifetimeMs + Math.min(Math.floor(lifetimeMs * SPARE.share), SPARE.msMax)),
  };
}

/** The generation comes first, where `compareAndSet` looks for it. */
function encode(session: SessionData): ReturnType<typeof encodeJson> {
  const metadata = session[METADATA];
  return encodeJson(metadata === undefined ? session : { [METADATA]: metadata, ...session }, null);
}

function decode({ key, value }: KeyValue<string>): SessionData {
  return decodeJson<SessionData>(value, null, `the session in ${JSON.stringify(key)}`);
}
