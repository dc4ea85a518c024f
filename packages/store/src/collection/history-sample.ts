import type { Database } from "../disk/database.js";
import { changesIn } from "../record/record-keys.js";

const CHANGES_PER_READ = 256;
const READ_AHEAD_BYTES = 64 * 1024;
/** The sample size, which is about a thirtieth of a `Block` (see garbage.ts). */
const SAMPLE_BYTES = 256 * 1024;

export interface HistorySample {
  /** The number of live changes in the sample, and their total size. */
  readonly changes: number;
  readonly bytes: number;
  /** The disk size of the sampled range, including removed changes. */
  readonly diskBytes: number;
}

/** Samples the changes at the start of the revisions [from, to). */
export async function sampleHistory(database: Database, from: number, to: number): Promise<HistorySample> {
  const { gte, lt } = changesIn(from, to);
  const range = { gte, lt, reverse: false, highWaterMarkBytes: READ_AHEAD_BYTES };
  const iterator = database.iterator(range);
  let [changes, bytes, end] = [0, 0, lt];
  try {
    while (bytes < SAMPLE_BYTES) {
      const found = await iterator.nextv(CHANGES_PER_READ);
      const last = found.at(-1)?.[0];
      // If the iterator is exhausted, the sample covers the whole range, including any removed changes at its end.
      end = last === undefined ? lt : Buffer.concat([last, Buffer.alloc(1)]);
      if (last === undefined) break;
      changes += found.length;
      for (const [key, record] of found) bytes += key.length + record.length;
    }
  } finally {
    await iterator.close();
  }
  return { changes, bytes, diskBytes: await database.approximateSize(gte, end) };
}
