import { nextTurn } from "@raftkv/base/timers";
import type { DatabaseIterator } from "../disk/database.js";
import type { TableScan } from "./table-scan.js";

/** Visiting this many entries, including removals, blocks the event loop for 1 to 2 ms (C5). */
const ENTRIES_PER_TURN = 4_096;

/** Adapts a scan to `DatabaseIterator`. It copies the records and skips removals. */
export class TableIterator implements DatabaseIterator {
  readonly #scan: TableScan;
  readonly #bytesMax: number;

  constructor(scan: TableScan, bytesMax: number) {
    this.#scan = scan;
    this.#bytesMax = bytesMax;
  }

  async nextv(count: number): Promise<[Buffer, Buffer][]> {
    const scan = this.#scan;
    const records: [Buffer, Buffer][] = [];
    let entries = 0;
    for (let bytes = 0; records.length < count && (bytes < this.#bytesMax || records.length === 0);) {
      if (!scan.isLoaded) await scan.load();
      entries += 1;
      if (entries % ENTRIES_PER_TURN === 0) await nextTurn();
      const entry = scan.current;
      if (entry === null) break;
      const { keyFrom, keyTo, to, isRemoval } = entry.offsets;
      if (!isRemoval) {
        // Copy the record, so that it does not keep the large read buffer alive.
        const record = Buffer.from(entry.bytes.subarray(keyFrom, to));
        records.push([record.subarray(0, keyTo - keyFrom), record.subarray(keyTo - keyFrom)]);
        bytes += record.length;
      }
      scan.advance();
    }
    return records;
  }

  async close(): Promise<void> {
    await this.#scan.close();
  }
}
