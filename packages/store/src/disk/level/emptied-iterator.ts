import type { IteratorOptions } from "../database.js";
import type { SeekingIterator } from "../../leveldb/level-scan.js";

/** A retained copy of up to this size is not worth an extra read. */
const KEPT_BYTES_MAX = 16 * 1024;

/**
 * Makes an iterator free its memory when it is closed (S15). LevelDB's binding retains a copy of the records that it
 * read last, until a full garbage collection. V8 does not count that copy, so a quiet node would gather hundreds of
 * MiB. Before closing, this wrapper seeks to the end of the range and reads once more, which empties the copy.
 */
export function emptiedAtClose(iterator: SeekingIterator, { lt }: IteratorOptions): SeekingIterator {
  let keptBytes = 0;
  return {
    seek: (key) => iterator.seek(key),
    nextv: async (count) => {
      const records = await iterator.nextv(count);
      // An iterator that has ended returns nothing without reading, so it still retains the previous records.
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
        // The iterator may be busy, or closed along with its database. V8's garbage collector then frees the copy.
      } finally {
        await iterator.close();
      }
    },
  };
}
