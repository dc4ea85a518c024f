// The checkpointer takes one checkpoint at a time, and compacts the log after each.
//
//   state     it ends when                                                         next state
//   idle      the limit on bytes, entries or time is reached, or `now` is called   running
//   running   the checkpoint and the compaction are done, or one has failed        idle
import type { LogIndex } from "raft-ts";
import { performance } from "@raftkv/base/timers";
import type { Logger } from "../../log-lines/logger.js";

export interface CheckpointPolicy {
  readonly checkpointBytes: number;
  readonly checkpointEntries: number;
  readonly checkpointIntervalMs: number;
}

export interface CheckpointerOptions {
  readonly policy: CheckpointPolicy;
  readonly logger: Logger;
  readonly onTook: (tookMs: number) => void;
  /** Makes the applied state durable in the store, and returns the checkpoint's index (S2). */
  readonly checkpoint: () => Promise<LogIndex>;
  /** Called after each checkpoint, to delete the log entries that the checkpoint covers (S4). */
  readonly afterwards: (checkpoint: LogIndex) => Promise<void>;
  readonly hasSpare: () => boolean;
  readonly onFailed: (error: unknown) => void;
}

/**
 * A checkpoint starts at a random fraction of each limit, between this value and 1. All members apply the same entries,
 * so with fixed limits they would all checkpoint, and slow down, at the same moment.
 */
const LIMIT_FRACTION_MIN = 0.75;

type State =
  | { readonly name: "idle" }
  | { readonly name: "running"; readonly done: Promise<LogIndex | null> };

export class Checkpointer {
  readonly #options: CheckpointerOptions;
  /** The bytes and entries applied since the last checkpoint started. */
  #bytes = 0;
  #entries = 0;
  #lastStartMs = performance.now();
  #state: State = { name: "idle" };
  /** The checkpoint that will follow the running one. All calls to `now` in the meantime share it. */
  #nextCheckpoint: Promise<LogIndex | null> | null = null;
  #lastIndex: LogIndex | null = null;
  /** The fraction of the limits at which the next checkpoint starts. */
  #limitFraction = randomLimitFraction();

  constructor(options: CheckpointerOptions) {
    this.#options = options;
  }

  get lastIndex(): LogIndex | null {
    return this.#lastIndex;
  }

  applied(bytes: number, entries: number): void {
    this.#bytes += bytes;
    this.#entries += entries;
    const { checkpointBytes, checkpointEntries } = this.#options.policy;
    const isDue =
      this.#bytes >= this.#limitFraction * checkpointBytes ||
      this.#entries >= this.#limitFraction * checkpointEntries;
    if (isDue) void this.#start();
  }

  /** If space is low, a checkpoint is taken even without new entries, because it may let the log shrink (W12). */
  tick(nowMs: number): void {
    const { hasSpare, policy } = this.#options;
    if (nowMs - this.#lastStartMs < this.#limitFraction * policy.checkpointIntervalMs) return;
    if (this.#entries > 0 || !hasSpare()) void this.#start();
  }

  /** Takes a checkpoint once any running one has finished. Resolves with its index, or null after a fatal failure. */
  now(): Promise<LogIndex | null> {
    if (this.#state.name === "idle") return this.#start();
    this.#nextCheckpoint ??= this.#state.done.then(() => {
      this.#nextCheckpoint = null;
      return this.#start();
    });
    return this.#nextCheckpoint;
  }

  async idle(): Promise<void> {
    if (this.#state.name === "running") await this.#state.done;
  }

  #start(): Promise<LogIndex | null> {
    if (this.#state.name === "running") return this.#state.done;
    this.#bytes = 0;
    this.#entries = 0;
    this.#limitFraction = randomLimitFraction();
    this.#lastStartMs = performance.now();
    const done = this.#run()
      .catch((error: unknown) => {
        this.#options.onFailed(error);
        return null;
      })
      .finally(() => (this.#state = { name: "idle" }));
    this.#state = { name: "running", done };
    return done;
  }

  async #run(): Promise<LogIndex> {
    const startMs = performance.now();
    const index = await this.#options.checkpoint();
    const isNew = index !== this.#lastIndex;
    this.#lastIndex = index;
    this.#options.onTook(performance.now() - startMs);
    const tookMs = Math.round(performance.now() - startMs);
    if (isNew) this.#options.logger.info({ index, tookMs }, `checkpoint at ${index}, took ${tookMs} ms`);
    await this.#options.afterwards(index);
    return index;
  }
}

function randomLimitFraction(): number {
  return LIMIT_FRACTION_MIN + (1 - LIMIT_FRACTION_MIN) * Math.random();
}
