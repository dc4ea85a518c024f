import { RaftKvError, TTL_MS_MAX } from "@raftkv/protocol";
import type { Client } from "../client.js";
import { checkArguments, toTtlSeconds } from "./common.js";
import type { AdapterOptions } from "./common.js";

/** The number of keys that `clear` deletes at a time, if it cannot delete their range. */
const PAGE_KEYS = 1_000;

/** Creates a store for one instance of Keyv 5 or 6. @throws {RaftKvError} INVALID_ARGUMENT. */
export function keyvStore(client: Client, options: AdapterOptions): KeyvStore {
  return new KeyvStore(client, checkArguments("keyvStore", client, options));
}

/**
 * Keyv 5's `KeyvStoreAdapter`. Keyv 6 leaves namespaces to such a store only if it has all of the methods for single and
 * for many keys. The store has no `disconnect`, because the client belongs to the caller.
 */
export class KeyvStore {
  /** Keyv 5 iterates only over the dialects that it knows. */
  readonly opts = { dialect: "etcd" };
  /** Keyv sets this field. */
  namespace: string | undefined = undefined;
  readonly #client: Client;
  readonly #prefix: string;

  /** Use `keyvStore`. */
  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  /** Keyv subscribes to errors. This store reports every error by rejecting, so it emits none. */
  on(): this {
    return this;
  }

  async get<Value>(name: string): Promise<Value | undefined> {
    return (await this.#client.get(this.#keyOf(name)))?.text() as Value | undefined;
  }

  async set(name: string, value: unknown, ttlMs?: number): Promise<boolean> {
    if (typeof value !== "string")
      throw new RaftKvError("INVALID_VALUE", "keyvStore() stores strings: Keyv's serializer must return one");
    const expires = typeof ttlMs === "number" && ttlMs <= TTL_MS_MAX;
    await this.#client.put(this.#keyOf(name), value, expires ? { ttlSeconds: toTtlSeconds(ttlMs) } : {});
    return true;
  }

  /** An expired key exists until the leader deletes it, so this method asks for the remaining time. */
  async has(name: string): Promise<boolean> {
    const life = await this.#client.timeToLive(this.#keyOf(name));
    return life !== null && life.remainingMs !== 0;
  }

  async delete(name: string): Promise<boolean> {
    return (await this.#client.delete(this.#keyOf(name))).deleted > 0;
  }

  async getMany<Value>(names: readonly string[]): Promise<(Value | undefined)[]> {
    return Promise.all(names.map((name) => this.get<Value>(name)));
  }

  // oxlint-disable-next-line typescript/no-explicit-any -- Keyv 5 declares void, but passes the booleans on to its caller
  async setMany(entries: readonly { key: string; value: unknown; ttl?: number }[]): Promise<any> {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  async hasMany(names: readonly string[]): Promise<boolean[]> {
    return Promise.all(names.map((name) => this.has(name)));
  }

  /** Returns whether all of the keys existed. */
  async deleteMany(names: readonly string[]): Promise<boolean> {
    return (await Promise.all(names.map((name) => this.delete(name)))).every(Boolean);
  }

  async clear(): Promise<void> {
    const keys = { prefix: this.#keyOf("") };
    try {
      await this.#client.delete(keys);
    } catch (error) {
      // A range that contains a stream, or too many keys, cannot be deleted as a whole.
      const { code } = error as RaftKvError;
      if (code !== "RESERVED_KEY" && code !== "TOO_LARGE") throw error;
      const pages = this.#client.rangePages(keys, { keysOnly: true, skipStreams: true, pageSize: PAGE_KEYS });
      for await (const { entries } of pages)
        await Promise.all(entries.map(({ key }) => this.#client.delete(key)));
    }
  }

  async *iterator<Value>(): AsyncGenerator<(string | Awaited<Value>)[], void> {
    const prefix = this.#keyOf("");
    for await (const kv of this.#client.range({ prefix }, { skipStreams: true }))
      yield [JSON.parse(`"${kv.key.slice(prefix.length)}"`) as string, kv.text()];
  }

  /**
   * The delimiters keep a namespace apart from longer namespaces and longer prefixes. JSON's escapes remove what a key
   * cannot contain: half of a surrogate pair, and the zero byte that marks the keys of a stream.
   */
  #keyOf(name: unknown): string {
    const escaped = JSON.stringify(String(name)).slice(1, -1);
    return `${this.#prefix}@${encodeURIComponent(this.namespace ?? "")}/${escaped}`;
  }
}
