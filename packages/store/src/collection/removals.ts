import type { Database, DatabaseBatch } from "../disk/database.js";

/** LevelDB takes a batch in one go, and puts wait behind it; and `ReusedBatches` keeps none of 4 MiB, which it was before. */
const BATCH_BYTES_MAX = 512 * 1024;

/** Removals on their way to LevelDB, in their order, as batches of bounded size. */
export class Removals {
  readonly #database: Database;
  readonly #removalsMax: number;
  /** The last one is being filled. */
  readonly #batches: DatabaseBatch[] = [];
  #removals = 0;
  #bytes = 0;

  /** `removalsMax`: of a batch. */
  constructor(database: Database, removalsMax: number) {
    this.#database = database;
    this.#removalsMax = removalsMax;
  }

  put(key: Buffer, record: Buffer): void {
    this.#batch(key.length + record.length).put(key, record);
  }

  del(key: Buffer): void {
    this.#batch(key.length).del(key);
  }

  /** Hands out the batches that are full, one by one. */
  *takeFull(): Generator<DatabaseBatch, void, void> {
    while (this.#batches.length > 1) yield this.#batches.shift() as DatabaseBatch;
  }

  /** Hands out all. */
  *takeAll(): Generator<DatabaseBatch, void, void> {
    while (this.#batches.length > 0) yield this.#batches.shift() as DatabaseBatch;
  }

  /** Gives up what was not handed out. */
  async close(): Promise<void> {
    for (const batch of this.takeAll()) await batch.close();
  }

  #batch(bytes: number): DatabaseBatch {
    let batch = this.#batches.at(-1);
    if (batch === undefined || this.#removals >= this.#removalsMax || this.#bytes >= BATCH_BYTES_MAX) {
      batch = this.#database.batch();
      this.#batches.push(batch);
      this.#removals = 0;
      this.#bytes = 0;
    }
    this.#removals += 1;
    this.#bytes += bytes;
    return batch;
  }
}
