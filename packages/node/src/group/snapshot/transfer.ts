import type { SnapshotBody } from "@raftkv/protocol";
import type { SnapshotReader } from "@raftkv/store";
import type { InstallSnapshot, LogBase } from "raft-ts";
import { delay as pause, performance } from "@raftkv/protocol/timers";
import type { Bandwidth } from "./bandwidth.js";

/** Chunks that are out and not acknowledged: enough to keep a connection busy, and what a cut one costs in memory. */
const WINDOW_CHUNKS = 8;

/** What was sent counts as on its way for so long at least, and at most. */
const PATIENCE_MS = { min: 250, max: 30_000 };
/** So much of that time stays with each acknowledgement, however soon it comes: behind a silence there are several at one time. */
const PATIENCE_KEPT = 15 / 16;

export interface TransferOptions {
  /** Given to each stream that is opened; never twice. */
  readonly id: number;
  readonly announced: InstallSnapshot;
  readonly reader: SnapshotReader;
  /** What the reader's stream covers. */
  readonly base: LogBase;
  readonly bandwidth: Bandwidth;
  /** When the follower asked for it. */
  readonly askedMs: number;
  readonly send: (body: SnapshotBody) => void;
  readonly onSent: (bytes: number) => void;
  /** The stream cannot be read any more. */
  readonly onFailed: (error: unknown) => void;
}

/** One stream on its way to one follower, as fast as the window and the bandwidth allow. */
export class Transfer {
  readonly #options: TransferOptions;
  #acknowledged = 0;
  #next = 0;
  #sending = false;
  #closed = false;
  /** When the follower acknowledged anything last. */
  #heardMs: number;
  /** When all that it lacks was sent again last. */
  #againMs = 0;
  /** How long it may acknowledge nothing before what was sent counts as lost: twice as long as between two acknowledgements. */
  #patienceMs = PATIENCE_MS.min;

  constructor(options: TransferOptions) {
    this.#options = options;
    this.#heardMs = options.askedMs;
  }

  get id(): number {
    return this.#options.id;
  }

  get base(): LogBase {
    return this.#options.base;
  }

  /** Nothing of it was taken in yet: a follower that knows nothing of it can begin with it. */
  get isFresh(): boolean {
    return this.#acknowledged === 0;
  }

  /** Names the stream, and sends it from the start. */
  begin(): void {
    this.#options.send({ kind: "begin", base: this.#options.base });
    this.#next = 0;
    this.#send();
  }

  /** A chunk has arrived, and the follower has everything before `next`. */
  acknowledged(next: number, nowMs: number): void {
    const tookMs = nowMs - this.#heardMs;
    this.#waitFor(Math.max(2 * tookMs, PATIENCE_KEPT * this.#patienceMs));
    this.#heardMs = nowMs;
    this.#advance(next);
  }

  /**
   * The follower hears nothing, and wants what is behind `next`. It may have been lost: then it is sent again, out of memory (S10). Over a slow link it
   * is on its way, and sent again with each question there would be ever more of the same before what is new.
   */
  resume(next: number, nowMs: number): void {
    this.#advance(next);
    if (nowMs - Math.max(this.#heardMs, this.#againMs) < this.#patienceMs) return;
    this.#againMs = nowMs;
    this.#waitFor(2 * this.#patienceMs);
    this.#next = this.#acknowledged;
    this.#send();
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#options.reader.close();
  }

  #advance(next: number): void {
    if (next <= this.#acknowledged) return;
    this.#acknowledged = Math.min(next, this.#next);
    this.#options.reader.release(this.#acknowledged);
    this.#send();
  }

  #waitFor(ms: number): void {
    this.#patienceMs = Math.min(Math.max(ms, PATIENCE_MS.min), PATIENCE_MS.max);
  }

  #send(): void {
    if (this.#sending || this.#closed) return;
    this.#sending = true;
    this.#sendWindow()
      .catch((error: unknown) => {
        if (!this.#closed) this.#options.onFailed(error);
      })
      .finally(() => {
        this.#sending = false;
      });
  }

  async #sendWindow(): Promise<void> {
    const { bandwidth, onSent, reader, send } = this.#options;
    while (!this.#closed && this.#next < this.#acknowledged + WINDOW_CHUNKS) {
      const number = this.#next;
      const bytes = await reader.chunk(number);
      if (bytes === null) return;
      const waitMs = bandwidth.take(bytes.length, performance.now());
      if (waitMs > 0) await pause(waitMs, { ref: false });
      if (this.#closed) return;
      // Meanwhile the follower may have asked for an earlier one.
      if (this.#next !== number) continue;
      this.#next += 1;
      send({ kind: "chunk", number, bytes });
      onSent(bytes.length);
    }
  }
}
