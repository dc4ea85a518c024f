import { setTimeout as pause } from "node:timers/promises";
import type { KvOperation } from "@raftkv/checker";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Load } from "@raftkv/jepsen-lite/run/load";

const NAME = "crash";

export interface WritersOptions {
  readonly endpoints: readonly string[];
  /** The number of concurrent writers. Each has one request in flight. */
  readonly writers: number;
  readonly prefix: string;
  readonly timeoutMs: number;
}

/**
 * Clients that put keys and record the responses. Each unique key is written once, so a lost write is detectable. The
 * writers also update and read a few shared keys, so that the history tests ordering too.
 */
export class Writers {
  /** Each writer's pause between two keys. */
  pauseMs = 0;
  readonly #options: WritersOptions;
  readonly #load: Load;
  readonly #acknowledged = new Map<string, string>();
  #running: Promise<void>[] = [];
  #stopped = false;
  #issued = 0;
  #lastAckMs = 0;
  #longestStallMs = 0;
  #endedMs: number | null = null;

  constructor(options: WritersOptions) {
    this.#options = options;
    this.#load = new Load(() => options.endpoints, performance.now(), options.timeoutMs);
  }

  /** The acknowledged puts, as a map from key to value. */
  get acknowledged(): ReadonlyMap<string, string> {
    return this.#acknowledged;
  }

  get errors(): ReadonlyMap<string, number> {
    return this.#load.errors;
  }

  /** The longest time in which no writer got an acknowledgement, including a stall that is still in progress. */
  get longestStallMs(): number {
    return Math.max(this.#longestStallMs, (this.#endedMs ?? performance.now()) - this.#lastAckMs);
  }

  history(): KvOperation[] {
    return this.#load.history() as KvOperation[];
  }

  async start(): Promise<void> {
    const clients = await Promise.all(
      Array.from({ length: this.#options.writers }, () => this.#load.client()),
    );
    this.#lastAckMs = performance.now();
    this.#running = clients.map((client, writer) => this.#write(client, writer));
  }

  /** Resolves when `count` puts have been acknowledged in total. Throws if the writers stop making progress. */
  async untilAcknowledged(count: number): Promise<void> {
    while (this.#acknowledged.size < count) {
      const before = this.#acknowledged.size;
      await until(
        `${count} puts are acknowledged, ${before} are, errors ${JSON.stringify(Object.fromEntries(this.#load.errors))}`,
        async () => (this.#acknowledged.size > before ? true : null),
        { limitMs: 60_000, everyMs: 5 },
      );
    }
  }

  /** Waits for the requests in flight, then closes the clients. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#running);
    this.#endedMs = performance.now();
    await this.#load.close();
  }

  async #write(client: Client, writer: number): Promise<void> {
    const { prefix } = this.#options;
    while (!this.#stopped) {
      this.#issued += 1;
      const number = this.#issued;
      const value = `${writer}/${number}`;
      if (await this.#put(client, writer, `${prefix}unique/${number}`, value)) {
        this.#acknowledged.set(`${prefix}unique/${number}`, value);
        this.#progressed();
      }
      const shared = `${prefix}shared/${number % 4}`;
      if (number % 5 === 0) await this.#put(client, writer, shared, value);
      if (number % 11 === 0) await this.#delete(client, writer, shared);
      if (number % 7 === 0) await this.#get(client, writer, shared);
      if (this.pauseMs > 0) await pause(this.pauseMs);
    }
  }

  async #put(client: Client, process: number, key: string, value: string): Promise<boolean> {
    const answer = await this.#load.ask(NAME, process, { op: "put", key, value }, async () => ({
      revision: (await client.put(key, value)).revision,
    }));
    return answer !== null;
  }

  async #delete(client: Client, process: number, key: string): Promise<void> {
    await this.#load.ask(NAME, process, { op: "delete", key }, async () => {
      const { revision, deleted } = await client.delete(key);
      return { deleted: deleted === 1, revision };
    });
  }

  async #get(client: Client, process: number, key: string): Promise<void> {
    await this.#load.ask(NAME, process, { op: "get", key }, async () => {
      const found = await client.get(key);
      const { modRevision = null, createRevision = null, version = null } = found ?? {};
      return { value: found?.text() ?? null, modRevision, createRevision, version };
    });
  }

  #progressed(): void {
    const now = performance.now();
    this.#longestStallMs = Math.max(this.#longestStallMs, now - this.#lastAckMs);
    this.#lastAckMs = now;
  }
}
