import { queueMicrotask } from "@raftkv/base/timers";
import { partitionPoint } from "../core/search.js";

/** Called with null once the position is durable, or with an error if it never will be. */
export type DurabilityCallback = (error: Error | null) => void;

interface Waiter {
  readonly seq: number;
  readonly callback: DurabilityCallback;
}

/**
 * Notifies waiters when the log is durable up to their position (`seq`).
 *
 * - Waiters are called in order of `seq`, and in order of arrival for equal `seq`.
 * - A waiter whose position is already durable is called too, but never synchronously from `wait`.
 * - Once the log has failed or is closed, all current and future waiters get the error.
 * - Callbacks run after the state is updated. An exception goes to `onCallbackError` and does not stop the others.
 */
export class DurabilityNotifier {
  #durableSeq: number;
  /** Sorted by `seq`. New waiters nearly always belong at the end. */
  #waiters: Waiter[] = [];
  #endError: Error | null = null;
  readonly #onCallbackError: (error: unknown) => void;

  /** By default, an exception from a callback is rethrown as an uncaught exception. */
  constructor(durableSeq: number, onCallbackError: (error: unknown) => void = throwOutside) {
    this.#durableSeq = durableSeq;
    this.#onCallbackError = onCallbackError;
  }

  /** The last position that is on disk, or 0 (W7). */
  get durableSeq(): number {
    return this.#durableSeq;
  }

  get waiting(): number {
    return this.#waiters.length;
  }

  wait(seq: number, callback: DurabilityCallback): void {
    const endError = this.#endError;
    if (endError !== null || seq <= this.#durableSeq) {
      queueMicrotask(() => this.#call(callback, endError));
      return;
    }
    const waiter = { seq, callback };
    if ((this.#waiters.at(-1)?.seq ?? 0) <= seq) this.#waiters.push(waiter);
    else this.#waiters.splice(this.#firstAbove(seq), 0, waiter);
  }

  /** Marks all positions up to `seq` as durable. A lower `seq` than before is ignored. */
  advance(seq: number): void {
    if (this.#endError !== null || seq <= this.#durableSeq) return;
    this.#durableSeq = seq;
    this.#release(this.#firstAbove(seq), null);
  }

  /** Fails all current and future waiters. Only the first error is kept. */
  end(error: Error): void {
    if (this.#endError !== null) return;
    this.#endError = error;
    this.#release(this.#waiters.length, error);
  }

  #release(count: number, error: Error | null): void {
    if (count === 0) return;
    let released = this.#waiters;
    if (count === released.length) this.#waiters = [];
    else released = this.#waiters.splice(0, count);
    for (const waiter of released) this.#call(waiter.callback, error);
  }

  #call(callback: DurabilityCallback, error: Error | null): void {
    try {
      callback(error);
    } catch (thrown) {
      this.#onCallbackError(thrown);
    }
  }

  #firstAbove(seq: number): number {
    return partitionPoint(this.#waiters.length, (at) => (this.#waiters[at]?.seq ?? Infinity) <= seq);
  }
}

function throwOutside(error: unknown): void {
  queueMicrotask(() => {
    throw error;
  });
}
