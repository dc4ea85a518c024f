import type { KeyRange } from "@raftkv/base";
import type { ScanSource } from "../memory/latest-scan.js";
import { latestIn } from "../record/record-keys.js";
import { isTimeLeft, scanTurn } from "./scan-turns.js";

/**
 * Returns true if the memtables and tables have no record at all in the range, not even a deletion or a tombstone. Any
 * entry settles the answer, so the check reads at most one block per table.
 */
export async function isBlank({ database, memtables }: ScanSource, range: KeyRange): Promise<boolean> {
  // Yield when the time slice is used up (C5). One log entry may call this function a thousand times, and without disk
  // I/O none of those calls would otherwise yield to the event loop.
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
