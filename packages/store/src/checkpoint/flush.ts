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
 * Writes the immutable memtable as a table of `L` records, and makes all writes queued before the call durable (S2).
 *
 * The change records are made durable first. Rollback uses them to find the `L` records to restore, so a power loss
 * must never leave an `L` record without its change record (S1).
 *
 * The collector may remove `L` records concurrently. It cannot touch this memtable's keys, because they changed after
 * the checkpoint and the collector stops at the checkpoint.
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
