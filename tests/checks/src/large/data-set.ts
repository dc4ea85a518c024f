import { randomBytes, randomInt } from "node:crypto";
import { connect, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { log } from "@raftkv/kit";

const PREFIX = "user/";
const WRITERS = 8;
const TRANSACTION = { keysMax: 100, bytesMax: 256 * 1024 };
const SAMPLED_KEYS = 10_000;
/** This is a prime, so that a million keys in a row have different values. */
const VALUE_STARTS = 1_000_003;
export const CLIENT_TIMEOUT_MS = 300_000;

/** Keys in random order, with values that can be told from their numbers. */
export class DataSet {
  readonly #keys: number;
  readonly #valueBytes: number;
  readonly #pool: Buffer;

  constructor({ keys, valueBytes }: Record<"keys" | "valueBytes", number>) {
    this.#keys = keys;
    this.#valueBytes = valueBytes;
    this.#pool = randomBytes(VALUE_STARTS + valueBytes);
  }

  /** Returns the last revision. */
  async fill(client: Client): Promise<number> {
    const fitting = Math.floor(TRANSACTION.bytesMax / this.#valueBytes);
    const atOnce = Math.max(1, Math.min(TRANSACTION.keysMax, fitting));
    let [next, last] = [0, 0];
    const progress = setInterval(() => log(`  ${next} of ${this.#keys} keys`), 60_000);
    const writer = async (): Promise<void> => {
      while (next < this.#keys) {
        const from = next;
        next = Math.min(this.#keys, from + atOnce);
        const puts = Array.from({ length: next - from }, (_, at) =>
          put(keyOf(from + at), this.#valueOf(from + at)),
        );
        const { revision } = await client
          .txn()
          .then(...puts)
          .commit();
        last = Math.max(last, revision);
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, writer)).finally(() => clearInterval(progress));
    return last;
  }

  /** Counts all keys in one node's own store, compares a sample of the values, and returns what is wrong. */
  async faultsAt(endpoint: string): Promise<string[]> {
    const client = await connect({ endpoints: [endpoint], timeoutMs: CLIENT_TIMEOUT_MS });
    try {
      const count = await client.count({ prefix: PREFIX }, { consistency: "serializable" });
      const faults = count === this.#keys ? [] : [`${count} keys of ${this.#keys}`];
      for (let left = Math.min(SAMPLED_KEYS, this.#keys); left > 0; left -= 1) {
        const number = randomInt(this.#keys);
        const found = await client.get(keyOf(number), { consistency: "serializable" });
        if (found === null || !this.#valueOf(number).equals(found.value)) faults.push(keyOf(number));
      }
      return faults;
    } finally {
      await client.close();
    }
  }

  #valueOf(number: number): Buffer {
    return this.#pool.subarray(number % VALUE_STARTS, (number % VALUE_STARTS) + this.#valueBytes);
  }
}

/** An odd factor permutes the numbers of 32 bits. */
function keyOf(number: number): string {
  return `${PREFIX}${(Math.imul(number, 0x9e37_79b1) >>> 0).toString(16).padStart(8, "0")}/profile`;
}
