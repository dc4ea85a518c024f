import { asError } from "../bytes/errors.js";
import { flushMemtable } from "./flush.js";
import type { FlushSource } from "./flush.js";

const NOTHING_ELSE = Promise.resolve();

export interface FlusherSource extends FlushSource {
  readonly memtableBytesMax: number;
  readonly onFailure: (error: Error) => void;
}

/** Flushes the memtable at each checkpoint and when it is full. Flushes run one at a time, alongside writes. */
export class Flusher {
  readonly #source: FlusherSource;
  #last: Promise<unknown> = Promise.resolve();
  /** The flush in progress that `relieve` started, if any. */
  #relief: Promise<void> | null = null;

  constructor(source: FlusherSource) {
    this.#source = source;
  }

  /**
   * Queues a flush of the active memtable and returns the result of `begin`. That callback runs just before the
   * memtable becomes immutable, and may return null to skip the flush. Any error fails the store, because the state of
   * the disk is then unknown (S9).
   */
  flush<Result>(begin: () => Promise<Result> | null): Promise<Result | null> {
    const flushed = this.#last.then(() => this.#flush(begin));
    this.#last = flushed.catch(() => undefined);
    return flushed;
  }

  /**
   * Starts a flush if the active memtable is full. The store calls this after every batch. Returns null if writes may
   * continue. Otherwise returns a promise that resolves when the flush has freed memory.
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
      // Prevent an unhandled rejection if the caller ignores this promise. `onFailure` already reports the error.
      this.#relief.catch(() => undefined);
    }
    return memtables.bytes > 2 * memtableBytesMax ? this.#relief : null;
  }

  async idle(): Promise<void> {
    await this.#last;
  }

  async #flush<Result>(begin: () => Promise<Result> | null): Promise<Result | null> {
    const { queue } = this.#source;
    // Wait while an entry is only partly queued, because a flush or checkpoint must not see half an entry (S5).
    while (queue.isOpen) await queue.handedOver();
    const begun = begin();
    if (begun === null) return null;
    this.#source.memtables.rotate();
    queue.cut();
    try {
      // Both operations must settle before this method returns, even if one of them fails.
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
