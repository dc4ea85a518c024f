import { simulator } from "@raftkv/base";
import { asError } from "../bytes/errors.js";
import { LatestEntries } from "../memory/latest-entries.js";
import { makeDurable } from "../disk/make-durable.js";
import type { DurabilityTarget } from "../disk/make-durable.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import type { Memtables } from "../memory/memtable.js";

const NO_CALLER_WORK = Promise.resolve();

export interface FlusherSource extends FlushSource {
  readonly memtableBytesMax: number;
  readonly onFailure: (error: Error) => void;
}

/** Flushes the memtable at each checkpoint and when it is full. Flushes run one at a time, alongside writes. */
export class Flusher {
  readonly #source: FlusherSource;
  #lastTask: Promise<unknown> = Promise.resolve();
  /** The flush in progress that `start` began, if any. */
  #earlyFlush: Promise<void> | null = null;
  /** A failed flush may leave its memtable immutable, so the flushes that are queued behind it fail in the same way. */
  #failure: Error | null = null;

  constructor(source: FlusherSource) {
    this.#source = source;
  }

  /**
   * Queues a flush of the active memtable and returns the result of `begin`. That callback runs just before the
   * memtable becomes immutable, and may return null to skip the flush. Any error fails the store, because the state of
   * the disk is then unknown (S9).
   */
  flush<Result>(begin: () => Promise<Result> | null): Promise<Result | null> {
    const task = this.#lastTask.then(() => this.#flush(begin));
    this.#lastTask = task.catch(() => undefined);
    return task;
  }

  /**
   * Starts a flush if the active memtable is full. The store calls this after every batch. Returns null if writes may
   * continue. Otherwise returns a promise that resolves when the flush has freed memory.
   */
  relieve(): Promise<void> | null {
    const { memtables, memtableBytesMax } = this.#source;
    if (memtables.activeBytes <= memtableBytesMax) return null;
    this.start();
    simulator?.mark("a full memtable holds up writes", 2 * memtableBytesMax < memtables.bytes);
    // Writes wait only if the active memtable and the one being flushed together exceed two full memtables.
    return memtables.bytes > 2 * memtableBytesMax ? this.#earlyFlush : null;
  }

  /** Starts a flush ahead of the next checkpoint, unless one is running. */
  start(): void {
    if (this.#earlyFlush === null) {
      this.#earlyFlush = this.flush(() => NO_CALLER_WORK).then(
        () => void (this.#earlyFlush = null),
        (error: unknown) => {
          this.#earlyFlush = null;
          throw error;
        },
      );
      // Prevent an unhandled rejection if the caller ignores this promise. `onFailure` already reports the error.
      this.#earlyFlush.catch(() => undefined);
    }
  }

  async idle(): Promise<void> {
    await this.#lastTask;
  }

  /**
   * `rotate` makes the active memtable immutable. `queue` holds the changes on their way to LevelDB, and `cut` ends its
   * current pack, a record of several changes that must not span a checkpoint (S3).
   */
  async #flush<Result>(begin: () => Promise<Result> | null): Promise<Result | null> {
    if (this.#failure !== null) throw this.#failure;
    const { queue } = this.#source;
    simulator?.mark("a checkpoint waits for the end of an entry", queue.isOpen);
    // Wait while an entry is only partly queued, because a flush or checkpoint must not see half an entry (S5).
    while (queue.isOpen) await queue.handedOver();
    const callerWork = begin();
    if (callerWork === null) return null;
    this.#source.memtables.rotate();
    queue.cut();
    try {
      // Both operations must settle before this method returns, even if one of them fails.
      const [callerOutcome, flushOutcome] = await Promise.allSettled([
        callerWork,
        flushMemtable(this.#source),
      ]);
      if (flushOutcome.status === "rejected") throw flushOutcome.reason;
      if (callerOutcome.status === "rejected") throw callerOutcome.reason;
      return callerOutcome.value;
    } catch (error) {
      this.#failure = asError(error);
      this.#source.onFailure(this.#failure);
      throw this.#failure;
    }
  }
}

interface FlushSource extends DurabilityTarget {
  readonly memtables: Memtables;
  readonly latest: LatestVersions;
  readonly inlineValueBytesMax: number;
}

/**
 * Writes the immutable memtable as a table of latest versions, and makes all earlier writes durable (S2).
 *
 * The change records must be durable before the table is written. After a crash, the store rolls back to its last
 * checkpoint, and it reads the change records to learn which keys to restore (S1).
 *
 * The garbage collector may safely run during the flush. It collects only up to the last checkpoint, and all versions
 * in this memtable are newer than that checkpoint.
 */
async function flushMemtable(source: FlushSource): Promise<void> {
  const { memtables, latest, database, inlineValueBytesMax } = source;
  await makeDurable(source);
  const { immutable, immutableRevision } = memtables;
  if (immutable.slots.size > 0)
    await database.addLatest(new LatestEntries(immutable, inlineValueBytesMax), immutableRevision);
  const { bytes } = immutable;
  memtables.dropImmutable();
  await latest.shrink(bytes);
}
