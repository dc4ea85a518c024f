import type { RaftKvError, Stream, StreamReading, StreamRecord } from "@raftkv/client";
import { unavailable } from "../errors.js";
import { isEndMark } from "./layout.js";

/** A follower keeps about this many bytes of recent records, in addition to the newest batch. */
const WINDOW_BYTES = 512 * 1024;
/** The estimated memory of a record's objects. */
const RECORD_OVERHEAD_BYTES = 128;
/** A follower outlives its last reader by up to twice this time, so that successive long polls share it. */
const LINGER_MS = 5_000;

function sizeOf(record: StreamRecord): number {
  return record.body.length + RECORD_OVERHEAD_BYTES;
}

/**
 * Tails one stream for all its live readers in a handler. It has nothing to do with a Raft follower. Readers take
 * records from a shared window of recent records, at their own pace. Nothing is queued for a reader, so a slow one
 * costs no memory and delays no other.
 */
export class Follower {
  readonly #reading: StreamReading;
  readonly #onEnd: () => void;
  readonly #waiters = new Set<() => void>();
  readonly #lingerTimer: NodeJS.Timeout;
  /** The most recent records, without gaps. The last of them is the one before `#nextSeq`. */
  #window: StreamRecord[] = [];
  #windowBytes = 0;
  /** Whether a reader has asked for records since the linger timer last fired. */
  #wasUsed = true;
  /** Null until the follower fails or is closed. */
  #endReason: { readonly error: unknown } | null = null;
  #nextSeq: number;

  /** `onEnd` is called once, when the follower fails or is closed. */
  constructor(stream: Stream, from: number, onEnd: () => void) {
    this.#nextSeq = from;
    this.#onEnd = onEnd;
    // The read would wait out a quota or a login, and its readers would take the silence for the stream's end.
    const onDisconnected = (error: RaftKvError): void => void (error.retryable || this.#end(error));
    this.#reading = stream.read({ from: { seq: from }, follow: true, onDisconnected });
    this.#lingerTimer = setInterval(() => this.#closeIfUnused(), LINGER_MS).unref();
    this.#follow().catch((error: unknown) => this.#end(error));
  }

  /** The sequence number after the newest record that has arrived. */
  get next(): number {
    return this.#nextSeq;
  }

  /** Returns records from `seq` on, up to about `bytesMax`. Returns null if `seq` lies before the window. */
  recordsFrom(seq: number, bytesMax: number): StreamRecord[] | null {
    this.#wasUsed = true;
    const start = seq - (this.#nextSeq - this.#window.length);
    if (start < 0) return null;
    let end = start;
    for (let bytes = 0; end < this.#window.length && bytes < bytesMax; end += 1)
      bytes += sizeOf(this.#window[end] as StreamRecord);
    return this.#window.slice(start, end);
  }

  /** Waits until record `seq` has arrived, `waitMs` has passed, or `signal` is aborted. */
  async waitFor(seq: number, waitMs: number, signal: AbortSignal): Promise<void> {
    if (this.#nextSeq <= seq && this.#endReason === null && !signal.aborted) {
      await new Promise<void>((resolve) => {
        const finish = (): void => {
          clearTimeout(timer);
          signal.removeEventListener("abort", finish);
          this.#waiters.delete(check);
          resolve();
        };
        const check = (): void => {
          if (this.#nextSeq > seq || this.#endReason !== null) finish();
        };
        const timer = setTimeout(finish, waitMs);
        signal.addEventListener("abort", finish);
        this.#waiters.add(check);
      });
    }
    if (this.#nextSeq <= seq && this.#endReason !== null) throw this.#endReason.error;
  }

  close(): void {
    this.#end(unavailable("CLOSED"));
  }

  async #follow(): Promise<void> {
    for await (const records of this.#reading.batches()) {
      this.#trim();
      for (const record of records) {
        this.#window.push(record);
        this.#windowBytes += sizeOf(record);
      }
      this.#nextSeq += records.length;
      for (const check of this.#waiters) check();
      if (isEndMark(records.at(-1))) return;
    }
    // The loop ends quietly when the client is closed.
    this.close();
  }

  /** Drops half of a full window at once, so that the array is rarely copied. */
  #trim(): void {
    if (this.#windowBytes <= WINDOW_BYTES) return;
    let dropped = 0;
    for (; this.#windowBytes > WINDOW_BYTES / 2; dropped += 1)
      this.#windowBytes -= sizeOf(this.#window[dropped] as StreamRecord);
    this.#window = this.#window.slice(dropped);
  }

  #closeIfUnused(): void {
    if (!this.#wasUsed && this.#waiters.size === 0) this.close();
    this.#wasUsed = false;
  }

  #end(error: unknown): void {
    if (this.#endReason !== null) return;
    this.#endReason = { error };
    clearInterval(this.#lingerTimer);
    this.#reading.close();
    this.#onEnd();
    for (const check of this.#waiters) check();
  }
}
