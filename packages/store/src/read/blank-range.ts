import type { KeyRange } from "../bytes/key-range.js";
import type { ScanSource } from "../memory/latest-scan.js";
import { latestIn } from "../record/record-keys.js";
import { isTimeLeft, scanTurn } from "./scan-turns.js";

/**
 * Whether the memtables and the tables have nothing in a range, not even a deletion. A record that was removed and not merged away
 * yet counts too, so the first one decides, and the look costs one block of each table.
 */
export async function isBlank({ database, memtables }: ScanSource, range: KeyRange): Promise<boolean> {
  // One entry may ask a thousand times, and an answer out of memory does not end the turn (C5).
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
