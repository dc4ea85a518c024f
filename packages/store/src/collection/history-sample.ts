import type { Database } from "../disk/database.js";
import { changesIn } from "../record/record-keys.js";

const CHANGES_PER_READ = 256;
const READ_AHEAD_BYTES = 64 * 1024;
/** The sample size, which is about a thirtieth of the range that one sample stands for (a `Block` in garbage.ts). */
const SAMPLE_BYTES = 256 * 1024;

export interface HistorySample {
  /** The number of live changes in the sample, and their total size. */
  readonly changes: number;
  readonly bytes: number;
  /** The disk size of the sampled range, including removed changes. */
  readonly diskBytes: number;
}

/**
 * Samples the changes at the start of the revisions [from, to). Removed changes are not returned by an iterator, but
 * stay on disk until LevelDB compacts them. The collector compares `bytes` with `diskBytes` to estimate their share.
 */
export async function sampleHistory(database: Database, from: number, to: number): Promise<HistorySample> {
  const { gte, lt } = changesIn(from, to);
  let changes = 0;
  let bytes = 0;
  let end = lt;
  for await (const found of eachLiveChange(database, from, to)) {
    changes += found.length;
    for (const [key, record] of found) bytes += key.length + record.length;
    if (bytes < SAMPLE_BYTES) continue;
    // The sampled range ends just after the last key read. Appending a zero byte gives the next possible key.
    end = Buffer.concat([found.at(-1)?.[0] ?? lt, Buffer.alloc(1)]);
    break;
  }
  return { changes, bytes, diskBytes: await database.approximateSize(gte, end) };
}

/** Yields the changes of the revisions [from, to) that have not been removed, a few at a time. */
export async function* eachLiveChange(
  database: Database,
  from: number,
  to: number,
): AsyncGenerator<[key: Buffer, record: Buffer][], void, void> {
  const iterator = database.iterator({
    ...changesIn(from, to),
    reverse: false,
    highWaterMarkBytes: READ_AHEAD_BYTES,
  });
  try {
    for (let found; (found = await iterator.nextv(CHANGES_PER_READ)).length > 0;) yield found;
  } finally {
    await iterator.close();
  }
}
