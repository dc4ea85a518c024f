import { createHash } from "node:crypto";
import { Random } from "@raftkv/node/internal/random";
import { Bucket } from "./bucket.js";
import { Heap } from "../../heap.js";
import type { Timed } from "../../heap.js";
import { Network } from "./network.js";
import type { Process } from "./process.js";

/** Node.js empties the microtask queue between two immediates, so one real turn can run this many simulated callbacks. */
const CALLBACKS_PER_TURN = 512;
const TRACE_BUFFER = 4_096;

interface WorldEvent extends Timed {
  readonly run: () => void;
}

/** One line of the story that a run tells: a node's log line, a fault or a warning. */
export interface Line {
  readonly atMs: number;
  readonly source: string;
  readonly text: string;
}

let running: World | null = null;

/** Returns the simulation that runs in this thread, or null. */
export function runningWorld(): World | null {
  return running;
}

/** Returns the simulated process whose callback is running. Every stand-in acts on behalf of this process. */
export function currentProcess(): Process {
  const current = running?.current ?? null;
  if (current === null) throw new Error("simulated code runs outside of a simulation");
  return current;
}

/**
 * Virtual time, and the queue of everything that is going to happen in it.
 *
 * The world runs one callback of one process, lets Node.js run the microtasks that the callback has caused, and only
 * then goes on. Every continuation of a promise therefore runs while its own process is the current one.
 */
export class World {
  readonly random: Random;
  readonly network: Network;
  /** The location of the continuous backup. */
  readonly bucket: Bucket;
  readonly lines: Line[] = [];
  /** How often each mark was reached. */
  readonly marks = new Map<string, number>();
  /** Is called inside the callback that reaches a mark, so it must not settle a promise of another process. */
  onMark: (name: string, count: number) => void = () => undefined;
  onLine: (line: Line) => void = () => undefined;
  nowMs = 0;
  current: Process | null = null;
  callbacks = 0;
  readonly #events = new Heap<WorldEvent>();
  readonly #hash = createHash("sha256");
  readonly #traced = new Float64Array(TRACE_BUFFER);
  #tracedCount = 0;
  #order = 0;
  #end: ((error: unknown) => void) | null = null;
  #immediatesLeft = 0;

  constructor(seed: number) {
    this.random = new Random(seed);
    this.network = new Network(this);
    this.bucket = new Bucket(this);
  }

  /** Schedules an event outside of any process, such as a packet's arrival. `run` must not settle a promise. */
  at(atMs: number, run: () => void): void {
    this.#order += 1;
    this.#events.add({ atMs: Math.max(atMs, this.nowMs), order: this.#order, run });
  }

  tell(source: string, text: string): void {
    const line = { atMs: this.current?.nowMs ?? this.nowMs, source, text };
    this.lines.push(line);
    this.onLine(line);
  }

  mark(name: string): void {
    const count = (this.marks.get(name) ?? 0) + 1;
    this.marks.set(name, count);
    this.onMark(name, count);
  }

  trace(value: number): void {
    this.#traced[this.#tracedCount] = value;
    this.#tracedCount += 1;
    if (this.#tracedCount === TRACE_BUFFER) this.#flushTrace();
  }

  /** Returns a hash of the time of every callback and of the bytes of every packet so far. */
  get traceHash(): string {
    this.#flushTrace();
    return this.#hash.copy().digest("hex").slice(0, 32);
  }

  /** Runs `main` in `driver`, and lets time pass until it has settled or `fail` is called. */
  async run<T>(driver: Process, main: () => Promise<T>): Promise<T> {
    if (running !== null) throw new Error("a thread runs one simulation at a time");
    // oxlint-disable-next-line typescript/no-this-alias -- the stand-ins find the world through this variable
    running = this;
    // A rejection that nobody handles ends the simulated process that caused it, and not the test runner.
    const others = process.listeners("unhandledRejection");
    const crash = (error: unknown): void => this.current?.crash(error);
    process.removeAllListeners("unhandledRejection").on("unhandledRejection", crash);
    try {
      return await new Promise<T>((resolve, reject) => {
        this.#end = reject;
        driver.post(() => void main().then(resolve, reject));
        this.#fill();
      });
    } finally {
      this.#end = null;
      // The continuations of the last callback still need their process.
      await new Promise((resolve) => setImmediate(resolve));
      running = null;
      process.off("unhandledRejection", crash);
      for (const listener of others) process.on("unhandledRejection", listener);
    }
  }

  /** Stops time, and makes `run` reject. */
  fail(error: unknown): void {
    this.#end?.(error);
    this.#end = null;
  }

  #fill(): void {
    this.#immediatesLeft = CALLBACKS_PER_TURN;
    for (let count = 0; count < CALLBACKS_PER_TURN; count += 1) setImmediate(this.#step);
  }

  readonly #step = (): void => {
    if (this.#end === null) return;
    this.#immediatesLeft -= 1;
    if (this.#immediatesLeft === 0) this.#fill();
    try {
      this.current?.callbackEnded();
      this.current = null;
      while (this.current === null && this.#end !== null) {
        const event = this.#events.take();
        if (event === undefined) throw new Error("nothing is left to happen, and the run has not ended");
        this.nowMs = event.atMs;
        event.run();
      }
      this.callbacks += 1;
      this.trace(this.nowMs);
    } catch (error) {
      this.fail(error);
    }
  };

  #flushTrace(): void {
    this.#hash.update(
      new Uint8Array(this.#traced.buffer, 0, this.#tracedCount * Float64Array.BYTES_PER_ELEMENT),
    );
    this.#tracedCount = 0;
  }
}
