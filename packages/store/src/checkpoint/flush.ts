import { LatestEntries } from "../memory/latest-entries.js";
import { makeDurable } from "../disk/make-durable.js";
import type { DurabilityTarget } from "../disk/make-durable.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import type { Memtables } from "../memory/memtable.js";

export interface FlushSource extends DurabilityTarget {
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
export async function flushMemtable(source: FlushSource): Promise<void> {
  const { memtables, latest, database, inlineValueBytesMax } = source;
  await makeDurable(source);
  const { immutable, immutableRevision } = memtables;
  if (immutable.slots.size > 0)
    await database.addLatest(new LatestEntries(immutable, inlineValueBytesMax), immutableRevision);
  const { bytes } = immutable;
  memtables.dropImmutable();
  await latest.shrink(bytes);
}
