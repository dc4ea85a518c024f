import { deepStrictEqual, strictEqual } from "node:assert";
import { randomBytes } from "node:crypto";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";

const prefix = "ledger/";
export const PUTS_PER_ROUND = 40;

/** Overwrites a ring of keys, and holds the acknowledged puts against a watch and against each node's own store. */
export class Ledger {
  puts = 0;
  readonly #client: Client;
  readonly #keys: number;
  readonly #values = new Map<string, string>();
  #acknowledged: number[] = [];
  #watched: number[] = [];

  constructor(client: Client, keys: number) {
    this.#client = client;
    this.#keys = keys;
  }

  async watch(): Promise<void> {
    for await (const event of this.#client.watch({ prefix }, { fromRevision: 1 }))
      this.#watched.push(event.revision);
  }

  async round(): Promise<void> {
    const put = async (): Promise<void> => {
      const key = `${prefix}${this.puts++ % this.#keys}`;
      const value = randomBytes(384).toString("base64");
      const { revision } = await this.#client.put(key, value);
      this.#acknowledged.push(revision);
      this.#values.set(key, value);
    };
    await Promise.all(Array.from({ length: PUTS_PER_ROUND }, put));
  }

  /** Throws if anything is lost or repeated. No round may be under way, and the nodes must have caught up. */
  async audit(endpoints: readonly string[]): Promise<void> {
    await until("the watch has every put", () => this.#watched.length >= this.#acknowledged.length);
    const revisions = this.#acknowledged.sort((a, b) => a - b);
    deepStrictEqual(this.#watched, revisions, "the watch differs from the acknowledged puts");
    this.#acknowledged = [];
    this.#watched = [];
    for (const endpoint of endpoints) {
      const reader = await connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS });
      let right = 0;
      for await (const kv of reader.range({ prefix }, { consistency: "serializable" }))
        if (kv.text() === this.#values.get(kv.key)) right += 1;
      await reader.close();
      strictEqual(right, this.#values.size, `${endpoint} lacks acknowledged puts`);
    }
  }
}
