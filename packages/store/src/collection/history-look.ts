import type { Database } from "../disk/database.js";
import { changesIn } from "../record/record-keys.js";

/** Changes that are read at once. */
const CHANGES_PER_READ = 256;
const READ_AHEAD_BYTES = 64 * 1024;
/** So much of a piece tells how much of all of it is there: a thirtieth of one as large as they are by default. */
const LOOK_BYTES = 256 * 1024;

/** What was found in a piece of history, or at its beginning. */
export interface HistoryLook {
  /** Changes that are there, and their bytes. */
  readonly changes: number;
  readonly bytes: number;
  /** What takes room on the disk there, removed or not. */
  readonly diskBytes: number;
}

/** Reads the changes of revisions in [from, to) until there are enough to tell by. */
export async function lookAtHistory(database: Database, from: number, to: number): Promise<HistoryLook> {
  const { gte, lt } = changesIn(from, to);
  const range = { gte, lt, reverse: false, highWaterMarkBytes: READ_AHEAD_BYTES };
  const iterator = database.iterator(range);
  let [changes, bytes, end] = [0, 0, lt];
  try {
    while (bytes < LOOK_BYTES) {
      const found = await iterator.nextv(CHANGES_PER_READ);
      const last = found.at(-1)?.[0];
      // Nothing more: what takes room up to the end of the piece, and was not found, is removed.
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
