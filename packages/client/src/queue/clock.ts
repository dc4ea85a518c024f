import { randomBytes } from "node:crypto";
import { tunable } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import { delay, performance } from "@raftkv/base/timers";
import type { RequestOptions } from "../options/options.js";
import { pause, willPass } from "../base/passing.js";
import { waitWithin } from "../requests/wait-within.js";
import { entryName } from "./layout.js";

/** A reading is one sample of the cluster's time. It counts as fresh for this long. */
const FRESH_MS = tunable(30_000, [1_000]);
/** A slow reply gives an inexact reading, which is therefore replaced soon. */
const SLOW = { replyMs: 100, freshMs: 1_000 };
/** The fraction by which this machine's monotonic clock is assumed to drift at most. */
const DRIFT = 1e-4;
/** The monotonic clock stops while a machine is suspended, which shows as a jump of the wall clock. */
const JUMP_MS = 1_000;
const TRIM_EVERY = tunable(64, [2]);
const RETRY = { times: 100, pauseMs: 50 };

interface TimeStream {
  append(records: [{ body: string }]): Promise<{ readonly first: number; readonly timestampMs: number }>;
  trim(before: number): Promise<unknown>;
  delete(options: RequestOptions): Promise<unknown>;
}

interface Reading {
  readonly clusterMs: number;
  /** These three are times of `performance.now()`. */
  readonly sentAt: number;
  readonly receivedAt: number;
  readonly staleAt: number;
  /** The wall clock minus the monotonic clock, when the reply arrived. */
  readonly wallOffsetMs: number;
}

/**
 * Follows the cluster's time (F11), whatever this machine's wall clock says. The cluster reveals its time in the
 * timestamp of an append, so a reading appends an empty record to the queue's own stream.
 */
export class ClusterClock {
  readonly #stream: TimeStream;
  readonly #tag = randomBytes(8).toString("hex");
  #reading: Reading | null = null;
  #pendingRead: Promise<void> | null = null;
  #lastOrder = 0;

  constructor(stream: TimeStream) {
    this.#stream = stream;
  }

  get isFresh(): boolean {
    const reading = this.#reading;
    const now = performance.now();
    if (reading === null || now > reading.staleAt) return false;
    return Math.abs(Date.now() - now - reading.wallOffsetMs) < JUMP_MS;
  }

  /** A time that the cluster has certainly reached, even if the reading is stale. It is 0 before the first reading. */
  get earliestMs(): number {
    if (this.#reading === null) return 0;
    return this.#reading.clusterMs + (performance.now() - this.#reading.receivedAt) * (1 - DRIFT);
  }

  /** A time that the cluster has not passed, provided that the reading is fresh. */
  get latestMs(): number {
    if (this.#reading === null) return 0;
    // The timestamp was taken at `sentAt` at the earliest. The 1 covers its rounding to whole milliseconds.
    return Math.ceil(this.#reading.clusterMs + 1 + (performance.now() - this.#reading.sentAt) * (1 + DRIFT));
  }

  /** A time to show to people, which is this machine's own before the first reading. */
  get shownMs(): number {
    return Math.floor(this.earliestMs) || Date.now();
  }

  /** Returns a new name for a job's key, due after `delayMs`. With a stale reading, its due time may be too early. */
  nameAfter(delayMs: number): string {
    const nowMs = delayMs > 0 && this.isFresh ? this.latestMs : this.earliestMs;
    return this.nameAt(nowMs + delayMs);
  }

  nameAt(dueMs: number): string {
    // The wall clock only orders jobs that are due at the same time.
    this.#lastOrder = Math.max(this.#lastOrder + 1, Date.now() * 1000);
    return entryName(dueMs, this.#lastOrder, this.#tag);
  }

  /** Takes a reading unless the last one is fresh. Concurrent callers share one request. */
  refresh(): Promise<void> {
    if (this.isFresh) return Promise.resolve();
    this.#pendingRead ??= this.#read().finally(() => (this.#pendingRead = null));
    return this.#pendingRead;
  }

  /** Takes a reading in the background. That only improves the order of later jobs, so errors are ignored. */
  refreshSoon(): void {
    if (!this.isFresh) this.refresh().catch(() => {});
  }

  /** Deletes the stream, which the next reading creates again. */
  async erase(options: RequestOptions): Promise<void> {
    await this.#stream.delete(options);
  }

  async #read(): Promise<void> {
    for (let tries = 1; ; tries += 1) {
      try {
        return await this.#append();
      } catch (error) {
        if (!(error instanceof RaftKvError)) throw error;
        // The caller's own write has not been sent, so its outcome is not in doubt.
        if (!error.outcomeKnown)
          throw new RaftKvError("UNAVAILABLE", "the cluster did not tell its time", { cause: error });
        // A purge has deleted the stream, and the name is free again in a moment.
        if (error.code !== "STREAM_DELETING" || tries === RETRY.times) throw error;
        await delay(RETRY.pauseMs);
      }
    }
  }

  async #append(): Promise<void> {
    const sentAt = performance.now();
    const { first, timestampMs } = await this.#stream.append([{ body: "" }]);
    const receivedAt = performance.now();
    const staleAt = receivedAt + (receivedAt - sentAt > SLOW.replyMs ? SLOW.freshMs : FRESH_MS);
    const wallOffsetMs = Date.now() - receivedAt;
    this.#reading = { clusterMs: timestampMs, sentAt, receivedAt, staleAt, wallOffsetMs };
    // The next trim makes up for one that fails.
    if (first % TRIM_EVERY === TRIM_EVERY - 1) this.#stream.trim(first).catch(() => {});
  }
}

/** Refreshes the clock. Other callers share the request, so the options only limit this caller's wait. */
export async function refreshWithin(clock: ClusterClock, options: RequestOptions): Promise<void> {
  if (clock.isFresh) return;
  let isWaiting = true;
  const read = async (): Promise<void> => {
    for (let tries = 0; ; tries += 1) {
      try {
        return await clock.refresh();
      } catch (error) {
        // The shared request has the client's timeout, and this caller may have allowed more time.
        if (options.timeoutMs === undefined || !willPass(error) || !error.retryable) throw error;
        await pause(tries, null);
        if (!isWaiting) return;
      }
    }
  };
  const reading = read();
  reading.catch(() => {});
  const timeoutMessage = (ms: number): string => `the cluster did not tell its time within ${ms} ms`;
  await waitWithin(reading, options, timeoutMessage).finally(() => (isWaiting = false));
}
