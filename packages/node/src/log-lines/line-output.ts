import { setTimeout, type Timer } from "@raftkv/base/timers";

const RETRY_MS = 50;
/** The retry delay after an error that is likely to last, such as a full disk or a pipe with no reader. */
const RETRY_FAILED_MS = 1_000;

/** Writes without blocking, and returns the number of bytes written. @throws EAGAIN if the output is full. */
export type WriteNow = (bytes: Buffer) => number;

/** The result of a flush: "full" if the reader is behind, "failed" after any other write error. */
export type Flushed = "written" | "full" | "failed";

/**
 * A non-blocking output for log lines. Each line is written immediately if possible, because the last line before a
 * crash matters most. Otherwise the line is queued in memory, and the oldest lines are dropped when the queue is full.
 */
export class LineOutput {
  /** The size limit of the queue. The newest line is kept whatever its size. */
  waitingBytesMax: number;
  /** Formats the "gap line", which is written in place of `count` dropped lines. */
  gapLine: (count: number) => string = (count) => `${count} lines were dropped\n`;
  readonly #writeNow: WriteNow;
  /** The rest of a partly written line. Dropping it would make two lines run together, so it is never dropped. */
  #remainder: Buffer | null = null;
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #dropped = 0;
  /** The number of dropped lines that no gap line has reported yet. */
  #unreportedDrops = 0;
  #retryTimer: Timer | null = null;

  constructor(writeNow: WriteNow, waitingBytesMax: number) {
    this.#writeNow = writeNow;
    this.waitingBytesMax = waitingBytesMax;
  }

  get dropped(): number {
    return this.#dropped;
  }

  /** Never blocks and never throws. */
  write(line: string | Uint8Array): void {
    const bytes = Buffer.from(line);
    if (bytes.length === 0) return;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.flush();
    while (this.#waitingBytes > this.waitingBytesMax && this.#waiting.length > 1) {
      this.#shift();
      this.#dropped += 1;
      this.#unreportedDrops += 1;
    }
  }

  /** Writes as much as possible, and schedules a retry for the rest. The timer does not keep the process alive. */
  flush(): Flushed {
    const flushed = this.#writeAll();
    if (flushed !== "written" && this.#retryTimer === null) {
      const again = (): void => {
        this.#retryTimer = null;
        this.flush();
      };
      this.#retryTimer = setTimeout(again, flushed === "full" ? RETRY_MS : RETRY_FAILED_MS).unref();
    }
    return flushed;
  }

  /**
   * Issues one write per line. A small write to a pipe is atomic, so processes that share the pipe do not mix lines.
   */
  #writeAll(): Flushed {
    try {
      for (;;) {
        const next = this.#remainder ?? this.#peekLine();
        if (next === undefined) return "written";
        const writtenBytes = this.#writeNow(next);
        if (writtenBytes === 0) return "full";
        // A line leaves the queue as soon as its first bytes are written. Any rest of it becomes `#remainder`.
        if (this.#remainder === null) this.#takeLine();
        this.#remainder = writtenBytes < next.length ? next.subarray(writtenBytes) : null;
      }
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === "EAGAIN" ? "full" : "failed";
    }
  }

  /** Returns the next line to write. A gap line comes before the queued lines. */
  #peekLine(): Buffer | undefined {
    return this.#unreportedDrops > 0 ? Buffer.from(this.gapLine(this.#unreportedDrops)) : this.#waiting[0];
  }

  /** Removes the line that `#peekLine` has returned. */
  #takeLine(): void {
    if (this.#unreportedDrops > 0) this.#unreportedDrops = 0;
    else this.#shift();
  }

  #shift(): void {
    this.#waitingBytes -= this.#waiting.shift()?.length ?? 0;
  }
}
