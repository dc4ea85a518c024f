import { writeIncoming } from "../checkpoint/checkpoint-file.js";
import type { Checkpoint } from "../checkpoint/checkpoint-file.js";
import type { Database, DatabaseBatch } from "../disk/database.js";
import { CopiedChanges } from "../check/copied-changes.js";
import { invariant } from "../bytes/errors.js";
import { createNextGeneration, databasePath } from "../disk/generations.js";
import { makeAllDurable } from "../disk/make-durable.js";
import { REAL_DISK, storeOptions } from "../options.js";
import type { StoreDisk, StoreOptions } from "../options.js";
import { isChange, isLatestKey } from "../record/record-keys.js";
import type { TablesOptions } from "../tables/tables-options.js";
import { SnapshotCheck } from "./snapshot-check.js";

/**
 * Larger write buffers make fewer tables, which need fewer syncs and merges. Sixteen times the usual size was no faster
 * than this, and the old store still holds its memory.
 */
const WRITE_BUFFER_FACTOR = 4;

/**
 * Starts receiving a snapshot next to the store in `directory`, which may stay open and in use (S10).
 * @throws {StoreOpenError} LevelDB cannot be created. File system errors are passed through.
 */
export async function receiveSnapshot(
  directory: string,
  options: Partial<StoreOptions> & Pick<TablesOptions, "betweenTurns"> = {},
  disk: StoreDisk = REAL_DISK,
): Promise<SnapshotWriter> {
  const usualOptions = storeOptions(options);
  const copyOptions = {
    ...usualOptions,
    writeBufferBytes: WRITE_BUFFER_FACTOR * usualOptions.writeBufferBytes,
  };
  const { database, generation } = await createNextGeneration(directory, copyOptions, disk);
  return new SnapshotWriter({ directory, database, generation, disk });
}

interface Target {
  readonly directory: string;
  readonly database: Database;
  /** The number of the new database directory. */
  readonly generation: number;
  readonly disk: StoreDisk;
}

/**
 * Writes the chunks of one snapshot into a new database directory. Calls must not overlap. The snapshot takes effect
 * only after `finish` has been called and the Raft log has recorded the installation (see `settleSnapshot`).
 */
export class SnapshotWriter {
  readonly #target: Target;
  readonly #check = new SnapshotCheck();
  /**
   * The history's changes are written through this object, which restores a flag that snapshots omit: whether another
   * change of the same revision follows (S13). It holds one change back for that, and `pause` saves it between chunks.
   */
  #copiedChanges: CopiedChanges | null = null;
  #closed = false;

  constructor(target: Target) {
    this.#target = target;
  }

  /** The number of the next expected chunk, at which an interrupted transfer resumes. */
  get next(): number {
    return this.#check.next;
  }

  /** The snapshot's checkpoint, or null until its chunks have been added. */
  get head(): Checkpoint | null {
    return this.#check.head;
  }

  get complete(): boolean {
    return this.#check.complete;
  }

  /**
   * Adds the chunk numbered `next`.
   * @throws {SnapshotDamagedError} the chunk is corrupt or out of order. Call `abort` and start again.
   */
  async add(bytes: Buffer): Promise<void> {
    invariant(!this.complete && !this.#closed, "no chunk is added to a complete or closed snapshot");
    const { database } = this.#target;
    /** Latest versions and other records need separate batches. The map's key is `isLatest`. */
    const batches = new Map<boolean, DatabaseBatch>();
    const batchOf = (isLatest: boolean): DatabaseBatch => {
      const batch = batches.get(isLatest) ?? database.batch();
      batches.set(isLatest, batch);
      return batch;
    };
    try {
      this.#check.add(bytes, (key, value) => {
        if (isChange(key)) this.#changes().add(batchOf(false), key, value);
        else batchOf(isLatestKey(key)).put(key, value);
      });
      if (this.#check.complete) this.#copiedChanges?.end(batchOf(false));
      else this.#copiedChanges?.pause();
    } catch (error) {
      for (const batch of batches.values()) await batch.close();
      throw error;
    }
    for (const batch of batches.values()) await batch.write({ sync: false });
  }

  /**
   * Makes the snapshot durable, closes its database and writes `checkpoint.incoming`. Returns that checkpoint.
   * @param change adjusts the snapshot's checkpoint, for example to raise the revision in a restore.
   */
  async finish(change: (head: Checkpoint) => Checkpoint = (same) => same): Promise<Checkpoint> {
    const { database, directory, disk, generation } = this.#target;
    invariant(this.complete && this.#check.head !== null, "a snapshot is finished only after its last chunk");
    const adjustedHead = change(this.#check.head);
    // The checkpoint lists the revisions without a change, so that readers do not take them for lost records (S13).
    const emptyRevisions = this.#changes().emptyUpTo(adjustedHead.revision);
    const head = { ...adjustedHead, generation, ...emptyRevisions.ofCheckpoint(adjustedHead.floor) };
    await makeAllDurable(database, disk.fileSystem);
    await this.#close();
    await writeIncoming(disk.fileSystem, directory, head);
    return head;
  }

  async abort(): Promise<void> {
    const { directory, disk, generation } = this.#target;
    await this.#close();
    await disk.fileSystem.remove(databasePath(directory, generation));
  }

  #changes(): CopiedChanges {
    invariant(this.#check.head !== null, "the head of a snapshot comes before its records");
    return (this.#copiedChanges ??= new CopiedChanges(this.#check.head));
  }

  async #close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#target.database.close();
  }
}
