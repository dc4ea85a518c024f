import { LatestEntries } from "../memory/latest-entries.js";
import { makeDurable } from "../disk/make-durable.js";
import type { DurabilityTarget } from "../disk/make-durable.js";
import type { Memtables } from "../memory/memtable.js";

export interface FlushSource extends DurabilityTarget {
  readonly memtables: Memtables;
  readonly inlineValueBytesMax: number;
}

/**
 * Writes the immutable memtable as a table of `L` records, and makes everything durable that was handed over
 * before the call (S2).
 *
 * LevelDB's changes are made durable first. A return to the checkpoint finds the `L` records to restore
 * through their changes, so a power loss must never leave a record without its change (S1).
 *
 * The collection may remove `L` records meanwhile, but none of these keys: it stops at the checkpoint, and
 * they were changed after it.
 */
export async function flushMemtable(source: FlushSource): Promise<void> {
  const { memtables, database, inlineValueBytesMax } = source;
  await makeDurable(source);
  const { immutable, immutableRevision } = memtables;
  if (immutable.slots.size > 0)
    await database.addLatest(new LatestEntries(immutable, inlineValueBytesMax), immutableRevision);
  memtables.dropImmutable();
}
