import type { Database, DatabaseBatch } from "../disk/database.js";

/** Batches are kept small, because puts must wait while LevelDB writes one. Small batches can also be reused. */
const BATCH_BYTES_MAX = 512 * 1024;

/** Collects removals, in order, into LevelDB batches of bounded size. */
export class Removals {
  readonly #database: Database;
  readonly #removalsMax: number;
  /** The last batch is still being filled. */
  readonly #batches: DatabaseBatch[] = [];
  #removals = 0;
  #bytes = 0;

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

  *takeFull(): Generator<DatabaseBatch, void, void> {
    while (this.#batches.length > 1) yield this.#batches.shift() as DatabaseBatch;
  }

  *takeAll(): Generator<DatabaseBatch, void, void> {
    while (this.#batches.length > 0) yield this.#batches.shift() as DatabaseBatch;
  }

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
