import type { Database, DatabaseBatch } from "../disk/database.js";

/** Batches are kept small, because puts must wait while LevelDB writes one. Small batches can also be reused. */
const BATCH_BYTES_MAX = 512 * 1024;

/**
 * Collects the garbage collector's writes, in order, into LevelDB batches of bounded size. A `put` is a removal too. It
 * stores a mark that hides an obsolete change, or rewrites a record of several changes without the obsolete ones.
 */
export class Removals {
  readonly #database: Database;
  readonly #removalsMax: number;
  /** The last batch is still being filled. `#lastCount` and `#lastBytes` measure it. */
  readonly #batches: DatabaseBatch[] = [];
  #lastCount = 0;
  #lastBytes = 0;

  constructor(database: Database, removalsMax: number) {
    this.#database = database;
    this.#removalsMax = removalsMax;
  }

  put(key: Buffer, record: Buffer): void {
    this.#batchFor(key.length + record.length).put(key, record);
  }

  del(key: Buffer): void {
    this.#batchFor(key.length).del(key);
  }

  *takeFull(): Generator<DatabaseBatch, void, void> {
    while (this.#batches.length > 1) yield this.#batches.shift() as DatabaseBatch;
  }

  *takeAll(): Generator<DatabaseBatch, void, void> {
    while (this.#batches.length > 0) yield this.#batches.shift() as DatabaseBatch;
  }

  /** Discards the batches that were not taken. */
  async close(): Promise<void> {
    for (const batch of this.takeAll()) await batch.close();
  }

  #batchFor(bytes: number): DatabaseBatch {
    let batch = this.#batches.at(-1);
    if (batch === undefined || this.#lastCount >= this.#removalsMax || this.#lastBytes >= BATCH_BYTES_MAX) {
      batch = this.#database.batch();
      this.#batches.push(batch);
      this.#lastCount = 0;
      this.#lastBytes = 0;
    }
    this.#lastCount += 1;
    this.#lastBytes += bytes;
    return batch;
  }
}
