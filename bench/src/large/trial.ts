import { randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "@raftkv/node";
import { ownBytes, peakBytes, readProcessUse } from "../meters/processes.js";
import type { Progress } from "../progress.js";
import type { LargeFigures } from "../report/large-table.js";
import { Servers, waitFor } from "../sides/servers.js";
import { NAMES } from "./stores.js";
import type { Name, Pair, Places, Store } from "./stores.js";

const MIB = 1024 * 1024;
const VALUE_BYTES = 256;
const KEYS_PER_TXN = 100;
const WRITERS = 8;
const READERS = 32;
const GETS = 64_000;
/** A step may take a minute, and this much longer for each key. */
const LIMIT_MS = 60_000;
const LIMIT_MS_PER_KEY = 0.06;
/** The stores finish what the last step has left, such as a checkpoint, before the next step is timed. */
const SETTLE_MS = 3_000;

/** The multiplier is odd, so the keys are distinct and arrive in no order. */
const keyOf = (number: number): string =>
  `user/${(Math.imul(number, 2654435761) >>> 0).toString(16).padStart(8, "0")}/profile`;

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const fromMs = performance.now();
  await work();
  return (performance.now() - fromMs) / 1000;
}

/** Three filled members, on which each round times a restart, a replacement and a backup. */
export class Trial {
  readonly #store: Store;
  readonly #keys: number;
  readonly #directory: string;
  readonly #servers: Servers;
  readonly #progress: Progress;
  readonly #signal: AbortSignal;

  private constructor(
    store: Store,
    keys: number,
    directory: string,
    progress: Progress,
    signal: AbortSignal,
  ) {
    this.#store = store;
    this.#keys = keys;
    this.#directory = directory;
    this.#servers = new Servers(directory);
    this.#progress = progress;
    this.#signal = signal;
  }

  static async with(
    storeAt: (places: Places) => Store,
    keys: number,
    { directory, progress, signal }: { directory: string; progress: Progress; signal: AbortSignal },
    body: (trial: Trial) => Promise<void>,
  ): Promise<void> {
    const ports = await freePorts(2 * NAMES.length);
    const at = (offset: number) => (name: Name) => `127.0.0.1:${ports[2 * NAMES.indexOf(name) + offset]}`;
    const trial = new Trial(
      storeAt({ directory, client: at(0), peer: at(1) }),
      keys,
      directory,
      progress,
      signal,
    );
    try {
      await trial.#start();
      await body(trial);
    } finally {
      await trial.#store.close();
      await trial.#servers.stop();
    }
  }

  async #start(): Promise<void> {
    const store = this.#store;
    for (const name of NAMES) this.#servers.start(name, ...store.command(name, false));
    for (const name of NAMES) await this.#until(`${name}'s start`, () => store.isServing(name));
    await store.leader();
    await this.#fill(this.#keys);
    await this.#settle();
  }

  async measure(): Promise<LargeFigures> {
    const [store, keys] = [this.#store, this.#keys];
    const getMicros = await this.#getMicros(keys);
    const [memory, peak] = [this.#largest(ownBytes), this.#largest(peakBytes)];
    const leader = await store.leader();
    const name = leader === "n1" ? "n2" : "n1";

    await this.#servers.kill(name);
    const restart = await secondsOf(async () => {
      await this.#servers.restart(name);
      await this.#until("the restart", () => store.isServing(name));
    });
    await this.#settle();

    await this.#servers.kill(name);
    for (const lost of [name, `${name}.log`]) await rm(join(this.#directory, lost), { recursive: true });
    const forget = (): Promise<boolean> => store.forget(name).then(() => true);
    await this.#wait("the member's removal", forget);
    this.#servers.start(name, ...store.command(name, true));
    await this.#until("the transfer's start", () => Promise.resolve(store.isReceiving(name)));
    const replace = await secondsOf(() => this.#until("the replacement", () => store.isVoting(name)));
    await this.#settle();

    this.#progress.detail("saving");
    const saved = join(this.#directory, "saved");
    const save = await secondsOf(() => store.save(saved));
    await rm(saved);
    const count = await store.count();
    if (count !== keys) throw new Error(`${count} of ${keys} keys are left`);
    return { replace, save, restart, memory, peak: Math.max(peak, this.#largest(peakBytes)), getMicros };
  }

  async #fill(keys: number): Promise<void> {
    const pool = randomBytes(MIB + VALUE_BYTES);
    const pairOf = (number: number): Pair => {
      const from = (number * (VALUE_BYTES + 1)) % MIB;
      return [keyOf(number), pool.subarray(from, from + VALUE_BYTES)];
    };
    let next = 0;
    const write = async (): Promise<void> => {
      while (next < keys) {
        const from = next;
        next = Math.min(keys, from + KEYS_PER_TXN);
        const pairs = Array.from({ length: next - from }, (_, at) => pairOf(from + at));
        const what = `filling, ${Math.floor((100 * from) / keys)} %`;
        await this.#until(what, () => this.#store.putAll(pairs).then(() => true));
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, write));
  }

  /** Returns the processor time of all members for one get of a random key. */
  async #getMicros(keys: number): Promise<number | null> {
    const { get } = this.#store;
    if (get === null) return null;
    const read = async (): Promise<void> => {
      for (let left = GETS / READERS; left > 0; left -= 1)
        if (!(await get(keyOf(Math.floor(Math.random() * keys))))) throw new Error("a key is missing");
    };
    const before = this.#cpuSeconds();
    await Promise.all(Array.from({ length: READERS }, read));
    return ((this.#cpuSeconds() - before) * 1e6) / GETS;
  }

  #cpuSeconds(): number {
    const pids = [...this.#servers.pids().values()];
    return pids.reduce((sum, pid) => sum + (readProcessUse(pid)?.cpuSeconds ?? 0), 0);
  }

  #largest(bytesOf: (pid: number) => number): number {
    return Math.max(...[...this.#servers.pids().values()].map(bytesOf)) / MIB;
  }

  #settle(): Promise<void> {
    return delay(SETTLE_MS, undefined, { signal: this.#signal });
  }

  #until(what: string, isSo: () => Promise<boolean>): Promise<void> {
    const check = (): Promise<boolean> => {
      this.#progress.detail(what);
      this.#servers.requireAlive();
      return isSo();
    };
    return this.#wait(what, check);
  }

  #wait(what: string, isSo: () => Promise<boolean>): Promise<void> {
    const limitMs = LIMIT_MS + LIMIT_MS_PER_KEY * this.#keys;
    return waitFor(what, isSo, { limitMs, everyMs: 100, signal: this.#signal });
  }
}
