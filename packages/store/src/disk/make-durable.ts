import { putBarrier } from "./database.js";
import type { Database, DatabaseBatch } from "./database.js";
import type { FileSystem } from "./file-system.js";
import type { WriteQueue } from "./write-queue.js";

/** What a flush needs. */
export interface Flushable {
  readonly queue: WriteQueue;
  readonly database: Database;
  readonly fileSystem: FileSystem;
}

/** Makes every entry that was handed over before the call durable, as tables (S2). Writes may go on meanwhile. */
export async function makeDurable(target: Flushable): Promise<void> {
  const { database, queue } = target;
  await queue.drained();
  await database.flushChanges();
  await confirmFlush(target);
}

/** Writes a batch of records that lie among old ones; durable when it resolves. */
export async function writeApart(target: Flushable, batch: DatabaseBatch): Promise<void> {
  await target.queue.writeApart(batch);
  await confirmFlush(target);
}

/** A flush keeps its errors to itself; the write behind it reports them (S2). */
async function confirmFlush({ database, fileSystem, queue }: Flushable): Promise<void> {
  await queue.barrier();
  await fileSystem.syncDirectory(database.location);
}

/** The same of everything, where nobody else writes. */
export async function makeAllDurable(database: Database, fileSystem: FileSystem): Promise<void> {
  await database.flushChanges();
  const barrier = database.batch();
  putBarrier(barrier);
  await barrier.write({ sync: true });
  await database.flushLatest();
  await fileSystem.syncDirectory(database.location);
}
