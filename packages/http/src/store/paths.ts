// Each HTTP stream has a key, named after its URL path, with its id and configuration (see layout.ts). A stream expires
// either at a fixed time, or by a sliding TTL that reads and appends renew. Its "tail" is the position after its
// last message.
import { randomBytes } from "node:crypto";
import { RaftKvError, append, compare, del, get, put, touch } from "@raftkv/client";
import type { Client, KeyValue, Operation, Stream, Txn, TxnResult } from "@raftkv/client";
import { HttpError, notFound, unavailable, warn } from "../errors.js";
import { END_MARK, START_MARK, parsePathValue, pathKey, streamName } from "./layout.js";
import type { PathValue, Position } from "./layout.js";

/** The longest TTL that a key can have. */
const KEY_TTL_SECONDS_MAX = 10 * 365 * 86_400;
/** A key outlives its stream's sliding TTL by a tenth, so it needs no renewal during that tenth. */
const TTL_SLACK = 1.1;
export const TTL_SECONDS_MAX = 9 * 365 * 86_400;
/** A conditional write fails only if another request got ahead. After this many failures, the client gets 503. */
const ATTEMPTS_MAX = 64;

/** A path's key, as one request has read it. */
export interface Entry extends PathValue {
  readonly kv: KeyValue<string>;
  /** The time until the path expires, or Infinity. The cluster deletes the key a little after that time. */
  readonly remainingMs: number;
}

export type Configuration = Omit<PathValue, "id">;

/** Runs `attempt` until it returns something other than null. */
export async function retryConflicts<T>(attempt: () => Promise<T | null>): Promise<T> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts += 1) {
    const result = await attempt();
    if (result !== null) return result;
  }
  throw unavailable("OVERLOADED");
}

/** Reads and changes the paths' keys. A change is one transaction, which fails if the entry is out of date. */
export class Paths {
  readonly #client: Client;
  /** The renewals in progress, by stream id, so that concurrent requests share one write. */
  readonly #renewals = new Map<string, Promise<boolean>>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** The cluster's limits for one append. They are the same for every stream. */
  get limits(): Stream["limits"] {
    return this.#client.stream(streamName("")).limits;
  }

  /** Returns the entry even if it has expired, or null if the key does not exist. */
  async find(path: string): Promise<Entry | null> {
    const kv = await this.#client.get(pathKey(path));
    if (kv === null) return null;
    const value = parsePathValue(kv);
    let remainingMs = value.expiresAt === null ? Infinity : Date.parse(value.expiresAt) - Date.now();
    if (value.ttlSeconds !== null) {
      const keyTtl = value.ttlSeconds === 0 ? null : await this.#client.timeToLive(kv.key);
      remainingMs = keyTtl === null ? 0 : (keyTtl.remainingMs ?? Infinity);
    }
    return { ...value, kv, remainingMs };
  }

  /** @throws {HttpError} 404 if the path is missing or has expired. */
  async require(path: string): Promise<Entry> {
    const entry = await this.find(path);
    if (entry === null || entry.remainingMs <= 0) throw notFound();
    return entry;
  }

  /** Like `require`, but also makes sure that a sliding TTL lasts for its whole length from now. */
  use(path: string): Promise<Entry> {
    return retryConflicts(async () => {
      const entry = await this.require(path);
      if (entry.remainingMs >= (entry.ttlSeconds ?? 0) * 1000) return entry;
      const runningRenewal = this.#renewals.get(entry.id);
      // Null starts the attempt again, which reads the key as the other request's renewal has left it.
      if (runningRenewal !== undefined) return runningRenewal.then(() => null);
      const renewal = this.#renew(entry).finally(() => this.#renewals.delete(entry.id));
      this.#renewals.set(entry.id, renewal);
      return (await renewal) ? entry : null;
    });
  }

  /** Creates a path, replacing its `expired` entry if it has one. Returns null if another request got ahead. */
  async create(
    path: string,
    expired: Entry | null,
    configuration: Configuration,
    messages: readonly Uint8Array[],
  ): Promise<{ readonly id: string; readonly tail: Position } | null> {
    const id = randomBytes(16).toString("hex");
    const value: PathValue = { id, ...configuration };
    const result = await this.#client
      .txn()
      .if(compare(pathKey(path)).modRevision.equals(expired?.kv.modRevision ?? 0))
      .then(put(pathKey(path), JSON.stringify(value), { ttlSeconds: keyTtlSeconds(configuration) }))
      .then(append(streamName(id), [START_MARK]), ...appends(id, messages, configuration.closed))
      .commit()
      .catch((error: unknown) => {
        // The cluster reports `--max-streams` with the same code as a body that is too large.
        const isLimit = error instanceof RaftKvError && error.code === "TOO_LARGE";
        if (!isLimit || error.limit === this.limits.bytes) throw error;
        warn("a stream could not be created", error);
        throw new HttpError(507, "TOO_MANY_STREAMS", "the cluster cannot hold another stream");
      });
    return result.succeeded ? { id, tail: tailAfter(result, configuration.closed) } : null;
  }

  /**
   * Appends messages and replaces the values of state keys, whose current entries are in `state`. Returns the new tail,
   * or null if the path or one of those keys has changed.
   */
  async append(
    entry: Entry,
    { closes, messages }: { readonly messages: readonly Uint8Array[]; readonly closes: boolean },
    state: readonly { readonly key: string; readonly old: KeyValue | null; readonly value: string }[],
  ): Promise<Position | null> {
    let txn = this.#ifUnchanged(entry);
    for (const { key, old, value } of state)
      txn = txn.if(compare(key).modRevision.equals(old?.modRevision ?? 0)).then(put(key, value));
    if (closes) {
      const value: PathValue = { ...parsePathValue(entry.kv), closed: true };
      txn = txn.then(put(entry.kv.key, JSON.stringify(value), { keepTtl: true }));
    }
    const result = await txn.then(...appends(entry.id, messages, closes)).commit();
    return result.succeeded ? tailAfter(result, closes) : null;
  }

  /** Reads state keys at one revision. Returns null if the path has changed. */
  async readState(entry: Entry, keys: readonly string[]): Promise<Map<string, KeyValue> | null> {
    if (keys.length === 0) return new Map();
    const { results, succeeded } = await this.#ifUnchanged(entry)
      .then(...keys.map((key) => get(key)))
      .commit();
    const entries = results.flatMap((result) => (result.kind === "get" ? result.entries : []));
    return succeeded ? new Map(entries.map((kv) => [kv.key, kv])) : null;
  }

  /** Deletes the path's key, which makes the sweeper delete the rest. Returns false if the path has changed. */
  async delete(entry: Entry): Promise<boolean> {
    return (await this.#ifUnchanged(entry).then(del(entry.kv.key)).commit()).succeeded;
  }

  /** Returns the position after the last message, or null if the stream was closed or deleted meanwhile. */
  async tail(entry: Entry): Promise<Position | null> {
    const info = await this.#client.stream(streamName(entry.id)).info();
    if (info === null) throw notFound();
    const tail = { next: entry.closed ? info.next - 1 : info.next, timestampMs: info.lastTimestampMs };
    // If the stream was closed after the entry was read, `next` may count the end mark.
    return entry.closed || (await this.#ifUnchanged(entry).commit()).succeeded ? tail : null;
  }

  /** This compares the value and not the revision, because a renewal changes the revision. */
  #ifUnchanged({ kv }: Entry): Txn<string> {
    return this.#client.txn<string>().if(compare(kv.key).value.equals(kv.value));
  }

  async #renew({ kv, ttlSeconds }: Entry): Promise<boolean> {
    const renewal = this.#client
      .txn()
      .if(compare(kv.key).modRevision.equals(kv.modRevision))
      .then(touch(kv.key, { ttlSeconds: (ttlSeconds ?? 0) * TTL_SLACK }));
    try {
      return (await renewal.commit()).succeeded;
    } catch (error) {
      // The request's own write has not been sent yet, so the request is safe to repeat.
      throw error instanceof RaftKvError && error.code === "OUTCOME_UNKNOWN" ? unavailable() : error;
    }
  }
}

/** Returns the TTL of a path's key, or undefined if the stream expires never, or later than a key's TTL can reach. */
function keyTtlSeconds({ expiresAt, ttlSeconds }: Configuration): number | undefined {
  let seconds = ttlSeconds === null ? Infinity : ttlSeconds * TTL_SLACK;
  if (expiresAt !== null) seconds = (Date.parse(expiresAt) - Date.now()) / 1000;
  return seconds > KEY_TTL_SECONDS_MAX ? undefined : Math.max(seconds, 0.001);
}

/** The end mark has an operation of its own, so that it does not count toward the limits of the messages' append. */
function appends(id: string, messages: readonly Uint8Array[], closes: boolean): Operation<never>[] {
  const batches = [messages.map((body) => ({ body })), closes ? [END_MARK] : []];
  return batches.filter((records) => records.length > 0).map((records) => append(streamName(id), records));
}

/** A closed stream ends with an end mark, a record that is no message. The tail does not count it. */
function tailAfter({ results }: TxnResult, closes: boolean): Position {
  const last = results.at(-1);
  if (last?.kind !== "append") throw new Error("the transaction did not end with an append");
  return { next: closes ? last.first : last.next, timestampMs: last.timestampMs };
}
