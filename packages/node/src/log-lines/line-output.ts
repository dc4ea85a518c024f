import { setTimeout, type Timer } from "@raftkv/protocol/timers";

/** How soon a reader that took nothing is tried again. */
const RETRY_MS = 50;
/** The same behind an error that is likely to last: a full disk, or a pipe without a reader. */
const RETRY_FAILED_MS = 1_000;

/** Writes without waiting, and returns how many bytes were taken. @throws EAGAIN when there is no room for any. */
export type WriteNow = (bytes: Buffer) => number;

/**
 * - `written`: nothing waits.
 * - `full`: the reader has not taken what was written before.
 * - `failed`: the write met another error.
 */
export type Flushed = "written" | "full" | "failed";

/**
 * Lines on their way to a reader who may stop reading. A line is written at once where there is room, since the last line before a
 * crash is the one that matters. Otherwise it waits in memory, and of too many the oldest are dropped: the newest say how things are.
 */
export class LineOutput {
  /** What may wait. The newest line is kept whatever its size. */
  waitingBytesMax: number;
  /** Makes the line that stands in the place of so many dropped ones. */
  gapLine: (count: number) => string = (count) => `${count} lines were dropped\n`;
  readonly #writeNow: WriteNow;
  /** The rest of a line of which a part is written. It is never dropped: the reader would get two halves as one line. */
  #begun: Buffer | null = null;
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #dropped = 0;
  /** Dropped lines of which the reader has not been told. */
  #untold = 0;
  #retry: Timer | null = null;

  constructor(writeNow: WriteNow, waitingBytesMax: number) {
    this.#writeNow = writeNow;
    this.waitingBytesMax = waitingBytesMax;
  }

  /** Lines that were dropped since the start. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Never waits, and never throws. */
  write(line: string | Uint8Array): void {
    const bytes = Buffer.from(line);
    if (bytes.length === 0) return;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.flush();
    while (this.#waitingBytes > this.waitingBytesMax && this.#waiting.length > 1) {
      this.#shift();
      this.#dropped += 1;
      this.#untold += 1;
    }
  }

  /** Writes what there is room for. The rest is tried again later, which keeps no process alive. */
  flush(): Flushed {
    const flushed = this.#writeAll();
    if (flushed !== "written" && this.#retry === null) {
      const again = (): void => {
        this.#retry = null;
        this.flush();
      };
      this.#retry = setTimeout(again, flushed === "full" ? RETRY_MS : RETRY_FAILED_MS).unref();
    }
    return flushed;
  }

  /** Each line is a write of its own, so that lines of processes that share a pipe do not get into each other (PIPE_BUF). */
  #writeAll(): Flushed {
    try {
      for (;;) {
        const next =
          this.#begun ?? (this.#untold > 0 ? Buffer.from(this.gapLine(this.#untold)) : this.#waiting[0]);
        if (next === undefined) return "written";
        const taken = this.#writeNow(next);
        if (taken === 0) return "full";
        if (this.#begun === null) {
          if (this.#untold > 0) this.#untold = 0;
          else this.#shift();
        }
        this.#begun = taken < next.length ? next.subarray(taken) : null;
      }
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === "EAGAIN" ? "full" : "failed";
    }
  }

  #shift(): void {
    this.#waitingBytes -= this.#waiting.shift()?.length ?? 0;
  }
}
