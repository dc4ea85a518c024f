import { setTimeout as pause } from "node:timers/promises";
import { RaftKvError, connect } from "@raftkv/client";
import type { Client, KeyValue } from "@raftkv/client";
import { PATIENCE_MS } from "../timings.js";
import { until } from "../until.js";

const TURN_MS = 2;
const IN_FLIGHT_MAX = 4_096;
const READS_AT_ONCE = 512;

export interface PutLoadOptions {
  /** Nothing else may write below this prefix. */
  readonly prefix: string;
  /** Returns the value of the put with this number. The default is the number. */
  readonly value?: (number: number) => string;
  /** The load overwrites a ring of this many keys, and then no put may fail. By default, each put has a new key. */
  readonly keys?: number;
  /** Whether a put's `RaftKvError` is only counted. By default, it fails the load. */
  readonly mayFail?: boolean;
  /** Replaces `client.put`, so that a writer can send or record more. Null leaves the put's outcome open. */
  readonly put?: (client: Client, key: string, value: string) => Promise<{ revision: number } | null>;
}

/** The latencies of the puts acknowledged in one period. */
export interface Stretch {
  readonly puts: number;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** Puts numbered keys, records the outcome of each put, and verifies them afterwards. The caller closes the clients. */
export class PutLoad {
  /** The pause of each writer of `start` between two puts. */
  pauseMs = 0;
  /** The writers of `start` wait while this is set. */
  isHeld = false;
  acknowledged = 0;
  /** The first error that has failed the load, or null. It ends the puts, and every wait throws it. */
  failure: unknown = null;
  /** The number of puts that have failed with each code. */
  readonly errors = new Map<string, number>();
  /** The longest time without an acknowledgement between `start` and `stop`. */
  longestStallMs = 0;
  readonly #clients: readonly Client[];
  readonly #client: Client;
  readonly #options: Required<PutLoadOptions>;
  /** The outcome of each put, by its number. That of an acknowledged put is its revision. */
  readonly #outcomes: (number | "uncertain" | "failed")[] = [];
  readonly #running = new Set<Promise<void>>();
  #isStopped = false;
  #revision = 0;
  #progressMs = performance.now();
  #latencies: number[] = [];
  #stretchFromMs = performance.now();
  /** The watch's events that have not been compared yet, and the revision up to which the earlier ones have. */
  #watched: { events: string[]; afterRevision: number } | null = null;

  constructor(clients: readonly Client[], options: PutLoadOptions) {
    [this.#clients, this.#client] = [clients, clients[0] as Client];
    const put = (client: Client, key: string, value: string) => client.put(key, value);
    this.#options = { value: String, keys: Infinity, mayFail: false, put, ...options };
  }

  /** Follows the keys with a watch until the first client is closed, so that `faults` judges its events too. No put may be uncertain. */
  watch(): this {
    const { events } = (this.#watched = { events: [] as string[], afterRevision: 0 });
    const follow = async (): Promise<void> => {
      for await (const event of this.#client.watch({ prefix: this.#options.prefix }, { fromRevision: 1 }))
        events.push(
          `${event.key}=${event.kind === "put" ? event.kv.text() : "deleted"} at ${event.revision}`,
        );
    };
    follow().catch((error: unknown) => (this.failure ??= error));
    return this;
  }

  /** Starts a writer on each client. A writer has one put in flight. */
  start(pauseMs = 0): this {
    [this.pauseMs, this.#isStopped, this.#progressMs] = [pauseMs, false, performance.now()];
    const write = async (client: Client): Promise<void> => {
      while (this.#goesOn) {
        if (!this.isHeld) await this.#put(client);
        if (this.pauseMs > 0 || this.isHeld) await pause(this.pauseMs);
      }
    };
    for (const client of this.#clients) this.#track(write(client));
    return this;
  }

  /** Starts putting at a fixed rate, regardless of the answers. A latency counts from the time when its put was due. */
  pace(perSecond: number): void {
    this.#isStopped = false;
    const run = async (): Promise<void> => {
      for (let dueMs = performance.now(); this.#goesOn; await pause(TURN_MS))
        for (; dueMs < performance.now() && this.#running.size <= IN_FLIGHT_MAX; dueMs += 1_000 / perSecond)
          this.#track(this.#put(this.#client, dueMs));
    };
    this.#track(run());
  }

  /** Puts `count` keys as fast as possible with `atOnce` in flight, and returns the rate per second. */
  async blast(count: number, atOnce: number): Promise<number> {
    const [startMs, end] = [performance.now(), this.#outcomes.length + count];
    const write = async (): Promise<void> => {
      while (this.#outcomes.length < end && this.failure === null) await this.#put(this.#client);
    };
    await Promise.all(Array.from({ length: atOnce }, write));
    this.#throwIfFailed();
    return (count * 1_000) / (performance.now() - startMs);
  }

  /** Waits until `count` puts are acknowledged in total, for as long as the load makes progress. */
  async reach(count: number): Promise<void> {
    while (this.acknowledged < count) {
      const before = this.acknowledged;
      const goesOn = (): boolean => this.acknowledged > before || this.failure !== null;
      await until(`more than ${before} of ${count} puts are acknowledged`, goesOn);
      this.#throwIfFailed();
    }
  }

  /** Ends what `start` or `pace` has begun, and waits for the last answer. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
    this.#endStall();
    this.#throwIfFailed();
  }

  /** Returns the latencies since the previous call. */
  stretch(): Stretch {
    const [sorted, fromMs] = [this.#latencies.sort((a, b) => a - b), this.#stretchFromMs];
    [this.#latencies, this.#stretchFromMs] = [[], performance.now()];
    const at = (part: number): number => sorted[Math.floor(sorted.length * part)] ?? 0;
    const seconds = (this.#stretchFromMs - fromMs) / 1_000;
    return { puts: sorted.length, seconds, p50Ms: at(0.5), p99Ms: at(0.99), maxMs: sorted.at(-1) ?? 0 };
  }

  /** Returns a line for each key that the cluster has wrong, and one if the watch is wrong. No put may be in flight. */
  async faults(client = this.#client): Promise<string[]> {
    return [...(await this.#faultsOfWatch()), ...(await this.#faultsOfKeys(client, "linearizable"))];
  }

  /** Returns a line for each key that this node's own store has wrong. The node must have caught up. */
  async faultsOn(endpoint: string): Promise<string[]> {
    const client = await connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS });
    try {
      return await this.#faultsOfKeys(client, "serializable");
    } finally {
      await client.close();
    }
  }

  get #goesOn(): boolean {
    return !this.#isStopped && this.failure === null;
  }

  #throwIfFailed(): void {
    if (this.failure !== null) throw new Error("the load has failed", { cause: this.failure });
  }

  #track(work: Promise<void>): void {
    this.#running.add(work);
    void work.then(() => this.#running.delete(work));
  }

  #endStall(): void {
    this.longestStallMs = Math.max(this.longestStallMs, performance.now() - this.#progressMs);
    this.#progressMs = performance.now();
  }

  #keyOf(number: number): string {
    return `${this.#options.prefix}${String(number % this.#options.keys).padStart(9, "0")}`;
  }

  async #put(client: Client, dueMs = performance.now()): Promise<void> {
    const { mayFail, put, value } = this.#options;
    const [number, before] = [this.#outcomes.push("uncertain") - 1, this.#revision];
    try {
      const answer = await put(client, this.#keyOf(number), value(number));
      if (answer === null) return;
      if (answer.revision <= before) throw new Error(`revision ${answer.revision} came after ${before}`);
      this.#outcomes[number] = answer.revision;
      this.#revision = Math.max(this.#revision, answer.revision);
      this.acknowledged += 1;
      this.#latencies.push(performance.now() - dueMs);
      this.#endStall();
    } catch (error) {
      if (!mayFail || !(error instanceof RaftKvError)) return void (this.failure ??= error);
      if (error.outcomeKnown) this.#outcomes[number] = "failed";
      this.errors.set(error.code, (this.errors.get(error.code) ?? 0) + 1);
    }
  }

  /** The watch must have shown each acknowledged put once, in the order of the revisions, and nothing else. */
  async #faultsOfWatch(): Promise<string[]> {
    const watched = this.#watched;
    if (watched === null) return [];
    const expected = this.#outcomes
      .flatMap((at, number) => (typeof at === "number" && at > watched.afterRevision ? { at, number } : []))
      .sort((a, b) => a.at - b.at)
      .map(({ at, number }) => `${this.#keyOf(number)}=${this.#options.value(number)} at ${at}`);
    const hasAll = (): boolean => watched.events.length >= expected.length || this.failure !== null;
    await until("the watch has seen every put", hasAll);
    this.#throwIfFailed();
    watched.afterRevision = this.#revision;
    const events = watched.events.splice(0);
    const at = events.findIndex((event, place) => event !== expected[place]);
    return at === -1 ? [] : [`the watch saw ${events[at]} instead of ${expected[at] ?? "nothing"}`];
  }

  /** Reads the keys both by a range and one by one, because a store serves those in different ways. */
  async #faultsOfKeys(client: Client, consistency: "linearizable" | "serializable"): Promise<string[]> {
    const { keys, prefix } = this.#options;
    const faults = new Map<string, string>();
    const unlisted = new Map<string, number>();
    for (let number = Math.max(0, this.#outcomes.length - keys); number < this.#outcomes.length; number += 1)
      unlisted.set(this.#keyOf(number), number);
    const judge = (key: string, number: number | undefined, found: KeyValue | null): void => {
      if (this.#isRight(number, found)) return;
      const shown = found && `${found.text()} at ${found.modRevision}, version ${found.version}`;
      faults.set(key, shown === null ? `${key} is lost` : `${key} is wrong: ${shown}`);
    };
    const all = [...unlisted];
    for await (const found of client.range({ prefix }, { consistency })) {
      judge(found.key, unlisted.get(found.key), found);
      unlisted.delete(found.key);
    }
    for (const [key, number] of unlisted) judge(key, number, null);
    const get = async ([key, number]: [string, number]): Promise<void> =>
      judge(key, number, await client.get(key, { consistency }));
    for (let at = 0; at < all.length; at += READS_AT_ONCE)
      await Promise.all(all.slice(at, at + READS_AT_ONCE).map(get));
    return [...faults.values()];
  }

  /** An acknowledged put was applied once, at its revision. An uncertain one may have been, and no other. */
  #isRight(number: number | undefined, found: KeyValue | null): boolean {
    const outcome = number === undefined ? "failed" : this.#outcomes[number];
    if (found === null) return typeof outcome !== "number";
    return (
      number !== undefined &&
      (outcome === "uncertain" || outcome === found.modRevision) &&
      found.text() === this.#options.value(number) &&
      found.version === Math.floor(number / this.#options.keys) + 1
    );
  }
}
