import { putBarrier } from "./database.js";
import type { Database, DatabaseBatch } from "./database.js";
import type { FileSystem } from "./file-system.js";
import type { WriteQueue } from "./write-queue.js";

export interface DurabilityTarget {
  readonly queue: WriteQueue;
  readonly database: Database;
  readonly fileSystem: FileSystem;
}

/** Makes all entries queued before the call durable by flushing LevelDB's write buffer (S2). Writes may continue. */
export async function makeDurable(target: DurabilityTarget): Promise<void> {
  const { database, queue } = target;
  await queue.settled();
  await database.flushChanges();
  await confirmLevelFlush(target);
}

/** Durably writes a batch that changes old records. The batch gets its own table, see `WriteQueue.writeIsolated`. */
export async function writeIsolated(target: DurabilityTarget, batch: DatabaseBatch): Promise<void> {
  await target.queue.writeIsolated(batch);
  await confirmLevelFlush(target);
}

/**
 * Checks that LevelDB's flush succeeded, and syncs the directory. The check is a dummy write (`barrier`), because
 * LevelDB reports a failed flush only on the next write (S2).
 */
async function confirmLevelFlush({ database, fileSystem, queue }: DurabilityTarget): Promise<void> {
  await queue.barrier();
  await fileSystem.syncDirectory(database.location);
}

/** Makes both LevelDB and the sorted tables durable. There must be no concurrent writes. */
export async function makeAllDurable(database: Database, fileSystem: FileSystem): Promise<void> {
  await database.flushChanges();
  const barrier = database.batch();
  putBarrier(barrier);
  await barrier.write({ sync: true });
  await database.flushLatest();
  await fileSystem.syncDirectory(database.location);
}
