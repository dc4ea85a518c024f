import type { IteratorOptions } from "./database.js";
import type { SeekingIterator } from "../leveldb/level-scan.js";

/** Less than this is not worth another call. */
const KEPT_BYTES_MAX = 16 * 1024;

/**
 * Makes an iterator give back its memory when it is closed (S15). The binding keeps a copy of the last records that it
 * has read until a full garbage collection. V8 does not count that copy, so a quiet node would gather hundreds of MiB.
 */
export function emptiedAtClose(iterator: SeekingIterator, { lt }: IteratorOptions): SeekingIterator {
  let keptBytes = 0;
  return {
    seek: (key) => iterator.seek(key),
    nextv: async (count) => {
      const records = await iterator.nextv(count);
      // An iterator that has ended answers without a read, and so still has the records before.
      if (records.length > 0) keptBytes = 0;
      for (const [key, value] of records) keptBytes += key.length + value.length;
      return records;
    },
    close: async () => {
      try {
        if (keptBytes <= KEPT_BYTES_MAX) return;
        iterator.seek(lt);
        await iterator.nextv(1);
      } catch {
        // The iterator may be busy or closed with its database, and the collection then frees it.
      } finally {
        await iterator.close();
      }
    },
  };
}
