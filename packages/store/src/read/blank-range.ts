import type { KeyRange } from "../bytes/key-range.js";
import type { ScanSource } from "../memory/latest-scan.js";
import { latestIn } from "../record/record-keys.js";
import { isTimeLeft, scanTurn } from "./scan-turns.js";

/**
 * Returns true if the memtables and tables have no record in the range, not even a deletion. A removal that has not
 * been merged away also counts as a record, so the check reads at most one block per table.
 */
export async function isBlank({ database, memtables }: ScanSource, range: KeyRange): Promise<boolean> {
  // One entry may call this a thousand times, and in-memory results would never yield to the event loop (C5).
  if (!isTimeLeft()) await scanTurn(true);
  if (memtables.scan(range, "ascending").head() !== null) return false;
  const records = database.latest({ ...latestIn(range), reverse: false, isLong: false });
  try {
    while (!records.isLoaded) await records.load();
    return records.current === null;
  } finally {
    await records.close();
  }
}
