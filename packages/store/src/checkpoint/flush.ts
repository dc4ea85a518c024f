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
 * The changes are made durable first, because a rollback finds the latest versions to restore through them (S1). The
 * garbage collector may run concurrently, but it stops at the checkpoint, and this memtable's versions are newer.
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
