import { setTimeout as pause } from "node:timers/promises";
import { HistoryRecorder } from "@raftkv/checker";
import type { KvOperation } from "@raftkv/checker";
import { RaftKvError, connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";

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
  readonly #recorder = new HistoryRecorder();
  readonly #acknowledged = new Map<string, string>();
  readonly #errors = new Map<string, number>();
  #clients: Client[] = [];
  #running: Promise<void>[] = [];
  #stopped = false;
  #issued = 0;
  #lastAckMs = 0;
  #longestStallMs = 0;
  #endedMs: number | null = null;

  constructor(options: WritersOptions) {
    this.#options = options;
  }

  /** The acknowledged puts, as a map from key to value. */
  get acknowledged(): ReadonlyMap<string, string> {
    return this.#acknowledged;
  }

  get errors(): ReadonlyMap<string, number> {
    return this.#errors;
  }

  /** The longest time in which no writer got an acknowledgement, including a stall that is still in progress. */
  get longestStallMs(): number {
    return Math.max(this.#longestStallMs, (this.#endedMs ?? performance.now()) - this.#lastAckMs);
  }

  history(): KvOperation[] {
    return this.#recorder.history() as KvOperation[];
  }

  async start(): Promise<void> {
    const { endpoints, timeoutMs, writers } = this.#options;
    this.#clients = await Promise.all(
      Array.from({ length: writers }, () => connect({ endpoints: [...endpoints], timeoutMs })),
    );
    this.#lastAckMs = performance.now();
    this.#running = this.#clients.map((client, writer) => this.#write(client, writer));
  }

  /** Resolves when `count` puts have been acknowledged in total. Throws if the writers stop making progress. */
  async untilAcknowledged(count: number): Promise<void> {
    while (this.#acknowledged.size < count) {
      const before = this.#acknowledged.size;
      await until(
        `${count} puts are acknowledged, ${before} are, errors ${JSON.stringify(Object.fromEntries(this.#errors))}`,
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
    await Promise.all(this.#clients.map((client) => client.close()));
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
    const id = this.#recorder.call(process, { op: "put", key, value });
    try {
      const { revision } = await client.put(key, value);
      this.#recorder.ok(id, { revision });
      return true;
    } catch (error) {
      this.#failed(id, error);
      return false;
    }
  }

  async #delete(client: Client, process: number, key: string): Promise<void> {
    const id = this.#recorder.call(process, { op: "delete", key });
    try {
      const { revision, deleted } = await client.delete(key);
      this.#recorder.ok(id, { deleted: deleted === 1, revision });
    } catch (error) {
      this.#failed(id, error);
    }
  }

  async #get(client: Client, process: number, key: string): Promise<void> {
    const id = this.#recorder.call(process, { op: "get", key });
    try {
      const found = await client.get(key);
      const { modRevision, createRevision, version } = found ?? {
        modRevision: null,
        createRevision: null,
        version: null,
      };
      this.#recorder.ok(id, { value: found?.text() ?? null, modRevision, createRevision, version });
    } catch (error) {
      this.#failed(id, error);
    }
  }

  #failed(id: number, error: unknown): void {
    if (!(error instanceof RaftKvError)) throw error;
    this.#errors.set(error.code, (this.#errors.get(error.code) ?? 0) + 1);
    // An operation counts as failed only if it certainly had no effect. Otherwise it stays open in the history (C1).
    if (error.outcomeKnown) this.#recorder.fail(id);
    else this.#recorder.unknown(id);
  }

  #progressed(): void {
    const now = performance.now();
    this.#longestStallMs = Math.max(this.#longestStallMs, now - this.#lastAckMs);
    this.#lastAckMs = now;
  }
}
