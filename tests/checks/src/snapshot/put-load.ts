import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { RaftKvError } from "@raftkv/client";

const TURN_MS = 2;
const VALUE_BYTES = 256;
const IN_FLIGHT_MAX = 4_096;
const READS_AT_ONCE = 512;

export function keyOf(number: number): string {
  return `n/${number.toString().padStart(9, "0")}`;
}

export function valueOf(number: number): string {
  return `${number}`.padEnd(VALUE_BYTES, ".");
}

/** The latencies of the puts acknowledged in one period. */
export interface Stretch {
  readonly puts: number;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Puts a sequence of new keys, and records which ones were acknowledged. */
export class PutLoad {
  readonly #client: Client;
  #issued = 0;
  #inFlight = 0;
  readonly #acknowledged: number[] = [];
  readonly errors = new Map<string, number>();
  #latencies: number[] = [];
  #sinceMs = performance.now();
  #timer: NodeJS.Timeout | null = null;
  #wake: (() => void) | null = null;

  private constructor(client: Client) {
    this.#client = client;
  }

  static async connect(endpoints: readonly string[]): Promise<PutLoad> {
    return new PutLoad(await connect({ endpoints: [...endpoints], timeoutMs: 30_000 }));
  }

  get acknowledged(): number {
    return this.#acknowledged.length;
  }

  /** Puts `count` keys as fast as possible with `atOnce` in flight, and returns the rate per second. */
  async blast(count: number, atOnce: number): Promise<number> {
    const startMs = performance.now();
    const last = this.#issued + count;
    const caller = async (): Promise<void> => {
      while (this.#issued < last) await this.#put(performance.now());
    };
    await Promise.all(Array.from({ length: atOnce }, caller));
    return (count * 1000) / (performance.now() - startMs);
  }

  /** Starts putting at a fixed rate, regardless of the responses. Latency counts from the scheduled time. */
  pace(perSecond: number): void {
    const startMs = performance.now();
    const first = this.#issued;
    this.#timer = setInterval(() => {
      const due = first + Math.floor(((performance.now() - startMs) * perSecond) / 1000);
      while (this.#issued < due && this.#inFlight < IN_FLIGHT_MAX) {
        void this.#put(startMs + ((this.#issued - first) * 1000) / perSecond);
      }
    }, TURN_MS);
  }

  /** Returns the latencies since the previous call. */
  stretch(): Stretch {
    const latencies = this.#latencies.sort((a, b) => a - b);
    const nowMs = performance.now();
    const at = (part: number): number => latencies[Math.floor(latencies.length * part)] ?? 0;
    const result = {
      puts: latencies.length,
      seconds: (nowMs - this.#sinceMs) / 1000,
      p50Ms: at(0.5),
      p99Ms: at(0.99),
    };
    this.#latencies = [];
    this.#sinceMs = nowMs;
    return result;
  }

  /** Stops the fixed-rate load, and waits for the last response. */
  async rest(): Promise<void> {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    while (this.#inFlight > 0) await new Promise<void>((resolve) => (this.#wake = resolve));
  }

  async close(): Promise<void> {
    await this.rest();
    await this.#client.close();
  }

  /** Returns the acknowledged keys that this node's own store lacks. */
  async missingOn(endpoint: string): Promise<string[]> {
    const client = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
    const missing: string[] = [];
    try {
      for (let at = 0; at < this.#acknowledged.length; at += READS_AT_ONCE) {
        const numbers = this.#acknowledged.slice(at, at + READS_AT_ONCE);
        await Promise.all(
          numbers.map(async (number) => {
            const found = await client.get(keyOf(number), { consistency: "serializable" });
            if (found?.text() !== valueOf(number)) missing.push(keyOf(number));
          }),
        );
      }
    } finally {
      await client.close();
    }
    return missing;
  }

  async #put(dueMs: number): Promise<void> {
    const number = this.#issued;
    this.#issued += 1;
    this.#inFlight += 1;
    try {
      await this.#client.put(keyOf(number), valueOf(number));
      this.#acknowledged.push(number);
      this.#latencies.push(performance.now() - dueMs);
    } catch (error) {
      if (!(error instanceof RaftKvError)) throw error;
      this.errors.set(error.code, (this.errors.get(error.code) ?? 0) + 1);
    } finally {
      this.#inFlight -= 1;
      if (this.#inFlight === 0) this.#wake?.();
    }
  }
}
