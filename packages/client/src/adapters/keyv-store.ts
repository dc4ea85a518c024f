import { RaftKvError, TTL_MS_MAX } from "@raftkv/protocol";
import type { Client } from "../client.js";
import { checkArguments, toTtlSeconds } from "./common.js";
import type { AdapterOptions } from "./common.js";

/** The number of keys that `clear` deletes at a time, if it cannot delete their range. */
const PAGE_KEYS = 1_000;

/**
 * Creates a store for one instance of Keyv 5 or 6.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 * @example
 * ```ts
 * import { Keyv } from "keyv";
 * import { keyvStore } from "raftkv/adapters";
 *
 * const cache = new Keyv({ store: keyvStore(client, { prefix: "cache/" }) });
 * await cache.set("EUR", 1.08, 60_000); // expires after a minute
 * ```
 */
export function keyvStore(client: Client, options: AdapterOptions): KeyvStore {
  return new KeyvStore(client, checkArguments("keyvStore", client, options));
}

/**
 * The store that {@link keyvStore} creates. Keyv calls its methods. It has no `disconnect`, because the client belongs
 * to you.
 */
export class KeyvStore {
  /** Keyv 5 iterates only over the dialects that it knows. */
  readonly opts = { dialect: "etcd" };
  /** Keyv sets this field. */
  namespace: string | undefined = undefined;
  readonly #client: Client;
  readonly #prefix: string;

  /** @internal Keyv 6 leaves namespaces to a store only if it has all of the methods for single and for many keys. */
  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  /** Keyv subscribes to errors. This store reports every error by rejecting, so it emits none. */
  on(): this {
    return this;
  }

  /** Returns the stored text, or undefined if the key is missing. */
  async get<Value>(name: string): Promise<Value | undefined> {
    return (await this.#client.get(this.#keyOf(name)))?.text() as Value | undefined;
  }

  /**
   * Stores a string. Any other value fails with INVALID_VALUE, so Keyv's serializer must return one, as the default
   * does. A value whose TTL is above ten years is stored without a TTL.
   */
  async set(name: string, value: unknown, ttlMs?: number): Promise<boolean> {
    if (typeof value !== "string")
      throw new RaftKvError("INVALID_VALUE", "keyvStore() stores strings: Keyv's serializer must return one");
    const expires = typeof ttlMs === "number" && ttlMs <= TTL_MS_MAX;
    await this.#client.put(this.#keyOf(name), value, expires ? { ttlSeconds: toTtlSeconds(ttlMs) } : {});
    return true;
  }

  /** Returns whether the key exists and has not expired. */
  async has(name: string): Promise<boolean> {
    // An expired key exists until the leader deletes it, so this asks for the remaining time.
    const life = await this.#client.timeToLive(this.#keyOf(name));
    return life !== null && life.remainingMs !== 0;
  }

  /** Deletes a key, and returns whether it existed. */
  async delete(name: string): Promise<boolean> {
    return (await this.#client.delete(this.#keyOf(name))).deleted > 0;
  }

  /** Reads several keys, each with its own request. */
  async getMany<Value>(names: readonly string[]): Promise<(Value | undefined)[]> {
    return Promise.all(names.map((name) => this.get<Value>(name)));
  }

  /** Stores several values, each with its own write. */
  // oxlint-disable-next-line typescript/no-explicit-any -- Keyv 5 declares void, but passes the booleans on to its caller
  async setMany(entries: readonly { key: string; value: unknown; ttl?: number }[]): Promise<any> {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  /** Returns for each key whether it exists and has not expired. */
  async hasMany(names: readonly string[]): Promise<boolean[]> {
    return Promise.all(names.map((name) => this.has(name)));
  }

  /** Deletes several keys, and returns whether all of them existed. */
  async deleteMany(names: readonly string[]): Promise<boolean> {
    return (await Promise.all(names.map((name) => this.delete(name)))).every(Boolean);
  }

  /**
   * Deletes all keys of the namespace. That is one deletion, unless the namespace contains a stream or more keys than
   * `--max-range-delete-keys`. It then deletes the keys in pages, which is not atomic.
   */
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

  /** Yields the name and the stored text of each key in the namespace. */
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
