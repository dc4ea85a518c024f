import { NO_BYTES } from "@raftkv/base";

/** A record whose key is key[keyFrom, keyTo), and whose value is bytes[from, to). Instances are reused. */
export class RecordRef {
  key = NO_BYTES;
  keyFrom = 0;
  keyTo = 0;
  bytes = NO_BYTES;
  from = 0;
  to = 0;

  set(key: Buffer, keyFrom: number, keyTo: number, bytes: Buffer, from: number, to: number): this {
    this.key = key;
    this.keyFrom = keyFrom;
    this.keyTo = keyTo;
    this.bytes = bytes;
    this.from = from;
    this.to = to;
    return this;
  }

  setWhole(key: Buffer, value: Buffer): this {
    return this.set(key, 0, key.length, value, 0, value.length);
  }
}

/**
 * Visits records in key order without making an object for each, which would cost more than reading them.
 *
 *     while (await cursor.load()) for (let record; (record = cursor.next()) !== null; ) …
 */
export interface RecordCursor {
  /** Returns the next record, whose key the next call may overwrite. Returns null if the caller must await `load`. */
  next(): RecordRef | null;
  /** Reads on, and returns false at the end. */
  load(): Promise<boolean>;
  close(): Promise<void>;
}

/** Returns a cursor over an iterator, from which it takes up to `count` records at a time. */
export function cursorOver(
  iterator: { nextv(count: number): Promise<[Buffer, Buffer][]>; close(): Promise<void> },
  count: () => number,
): RecordCursor {
  const record = new RecordRef();
  let entries: [Buffer, Buffer][] = [];
  let at = 0;
  return {
    next: () => {
      const entry = entries[at];
      if (entry === undefined) return null;
      at += 1;
      return record.setWhole(entry[0], entry[1]);
    },
    load: async () => {
      entries = await iterator.nextv(count());
      at = 0;
      return entries.length > 0;
    },
    close: () => iterator.close(),
  };
}
