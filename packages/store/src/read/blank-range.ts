import type { KeyRange } from "../bytes/key-range.js";
import type { ScanSource } from "../memory/latest-scan.js";
import { latestIn } from "../record/record-keys.js";
import { isTimeLeft, scanTurn } from "./scan-turns.js";

/**
 * Returns true if the memtables and tables have no record in the range, not even a deletion. Tombstones in the tables
 * also count as records. The check never has to skip over them, so it reads at most one block per table.
 */
export async function isBlank({ database, memtables }: ScanSource, range: KeyRange): Promise<boolean> {
  // One log entry may call this a thousand times. If no call needs the disk, only this line yields (C5).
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
