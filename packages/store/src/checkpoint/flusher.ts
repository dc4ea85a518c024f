import { asError } from "../bytes/errors.js";
import { flushMemtable } from "./flush.js";
import type { FlushSource } from "./flush.js";

const NOTHING_ELSE = Promise.resolve();

export interface FlusherSource extends FlushSource {
  /** An active memtable beyond this size is flushed without waiting for a checkpoint. */
  readonly memtableBytesMax: number;
  readonly onFailure: (error: Error) => void;
}

/**
 * Flushes the memtable for each checkpoint, and in between when it is full. One flush runs at a time, while
 * writes go on.
 */
export class Flusher {
  readonly #source: FlusherSource;
  #last: Promise<unknown> = Promise.resolve();
  /** The flush that `relieve` began, until it ends. */
  #relief: Promise<void> | null = null;

  constructor(source: FlusherSource) {
    this.#source = source;
  }

  /**
   * Flushes the active memtable, after any earlier flush. `begin` is called in the turn in which that
   * memtable becomes immutable, and its result is handed on; if it returns null, nothing is flushed. When a
   * step fails, the state of the disk is unknown, so this rejects and the store fails (S9).
   */
  flush<Result>(begin: () => Promise<Result> | null): Promise<Result | null> {
    const flushed = this.#last.then(() => this.#flush(begin));
    this.#last = flushed.catch(() => undefined);
    return flushed;
  }

  /**
   * Begins a flush if the active memtable is full; the store calls this after every batch. Returns null if
   * the caller may go on at once. Otherwise the promise resolves when memory has room, and rejects when the
   * store fails.
   */
  relieve(): Promise<void> | null {
    const { memtables, memtableBytesMax } = this.#source;
    if (memtables.activeBytes <= memtableBytesMax) return null;
    if (this.#relief === null) {
      this.#relief = this.flush(() => NOTHING_ELSE).then(
        () => void (this.#relief = null),
        (error: unknown) => {
          this.#relief = null;
          throw error;
        },
      );
      // `onFailure` has reported the error, and there may be no caller that waits.
      this.#relief.catch(() => undefined);
    }
    return memtables.bytes > 2 * memtableBytesMax ? this.#relief : null;
  }

  /** Resolves when no flush is running. */
  async idle(): Promise<void> {
    await this.#last;
  }

  async #flush<Result>(begin: () => Promise<Result> | null): Promise<Result | null> {
    const { queue } = this.#source;
    // An entry may be written over several turns, and neither a flush nor a checkpoint may see half of it
    // (S5).
    while (queue.isOpen) await queue.handedOver();
    const begun = begin();
    if (begun === null) return null;
    this.#source.memtables.rotate();
    queue.cut();
    try {
      // Both must have ended before this returns, even if one of them fails.
      const [sampled, flushed] = await Promise.allSettled([begun, flushMemtable(this.#source)]);
      if (flushed.status === "rejected") throw flushed.reason;
      if (sampled.status === "rejected") throw sampled.reason;
      return sampled.value;
    } catch (error) {
      const failure = asError(error);
      this.#source.onFailure(failure);
      throw failure;
    }
  }
}
