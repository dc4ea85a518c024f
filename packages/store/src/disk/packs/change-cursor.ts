import { NO_BYTES } from "@raftkv/base";
import { ChangeRef, PACKED } from "../../record/change-ref.js";
import { RecordRef, cursorOver } from "../../record/record-cursor.js";
import type { RecordCursor } from "../../record/record-cursor.js";
import {
  ALL_CHANGES,
  CHANGE,
  CHANGE_PREFIX_BYTES,
  MARKED,
  revisionOfChange,
} from "../../record/record-keys.js";
import type { RecordRange } from "../../record/record-keys.js";
import { invariant } from "../../bytes/errors.js";
import { compareKeys } from "../../tables/key-order.js";
import type { DatabaseIterator, IteratorOptions, LevelDatabase } from "../database.js";
import { isPack, packKey, readPacked } from "./change-packs.js";
import { NOTED } from "./pack-notes.js";

/**
 * Turns LevelDB's records into changes: it expands packs, and leaves out notes and removed changes. A pack's changes
 * are merged with the records behind it, which are mostly removal marks. After a power loss, live copies of its changes
 * can be among them too (S1). Any record under a packed change's key hides that change.
 */
export class ChangeCursor implements RecordCursor {
  readonly #stored: RecordCursor;
  readonly #location: string;
  readonly #range: RecordRange;
  /** The stored record that has been read but not dealt with. */
  #ahead: RecordRef | null = null;
  #hasEnded = false;
  /** The rest of the current pack, and the offset of its next change. */
  #pack = NO_BYTES;
  #packAt = 0;
  readonly #packed = new ChangeRef();
  readonly #change = new RecordRef();

  /** `stored` must end with the range, and must not begin inside a pack (see `startOfRead`). */
  constructor(stored: RecordCursor, location: string, range: RecordRange) {
    this.#stored = stored;
    this.#location = location;
    this.#range = range;
  }

  next(): RecordRef | null {
    const { gte, lt } = this.#range;
    for (;;) {
      const ahead = this.#hasEnded ? null : (this.#ahead ??= this.#stored.next());
      if (ahead === null && (!this.#hasEnded || this.#packAt === this.#pack.length)) return null;
      const packed = this.#packedBefore(ahead);
      const change = packed ?? this.#take(ahead as RecordRef);
      if (change === null || orderOf(change, gte) < 0) continue;
      if (packed === null || orderOf(change, lt) < 0) return change;
    }
  }

  async load(): Promise<boolean> {
    this.#hasEnded ||= !(await this.#stored.load());
    return !this.#hasEnded || this.#packAt < this.#pack.length;
  }

  close(): Promise<void> {
    return this.#stored.close();
  }

  /** Returns the pack's next change if it comes before `ahead`. */
  #packedBefore(ahead: RecordRef | null): RecordRef | null {
    const pack = this.#pack;
    if (this.#packAt === pack.length) return null;
    readPacked(pack, this.#packAt, this.#packed, this.#location);
    const { recordKeyFrom, headerFrom, to } = this.#packed;
    const order =
      ahead === null
        ? -1
        : compareKeys(pack, recordKeyFrom, headerFrom, ahead.key, ahead.keyFrom, ahead.keyTo);
    if (order <= 0) this.#packAt = to;
    return order < 0 ? this.#change.set(pack, recordKeyFrom, headerFrom, pack, headerFrom, to) : null;
  }

  /** Returns the stored record, unless it is a removal mark, a note or a pack. A pack becomes the current one. */
  #take(record: RecordRef): RecordRef | null {
    const { key, keyFrom, keyTo, bytes, from, to } = record;
    this.#ahead = null;
    if (key[keyFrom] !== CHANGE) return record;
    if (from === to || bytes[from] === MARKED) return null;
    if (keyTo - keyFrom !== CHANGE_PREFIX_BYTES) return record;
    if (bytes[from] !== PACKED) return bytes[from] === NOTED ? null : record;
    this.#pack = bytes.subarray(from, to);
    this.#packAt = 0;
    return null;
  }
}

function orderOf({ key, keyFrom, keyTo }: RecordRef, bound: Buffer): number {
  return compareKeys(key, keyFrom, keyTo, bound, 0, bound.length);
}

/** Iterates over a range of LevelDB in ascending order, as a `ChangeCursor` sees it. */
export function unpacked(level: LevelDatabase, options: IteratorOptions): DatabaseIterator {
  if (options.lt.compare(ALL_CHANGES.gte) <= 0) return level.iterator(options);
  invariant(!options.reverse, "changes are read in ascending order");
  let wanted = 0;
  const { gte } = options;
  // A read from the start of a revision does without the lookup, which would block.
  const isAtRevision = gte[0] === CHANGE && gte.length === CHANGE_PREFIX_BYTES;
  const stored = level.iterator({
    ...options,
    gte: isAtRevision ? packKey(revisionOfChange(gte)) : startOfRead(level, gte),
  });
  const cursor = new ChangeCursor(
    cursorOver(stored, () => wanted),
    level.location,
    options,
  );
  return {
    nextv: async (count) => {
      const entries: [Buffer, Buffer][] = [];
      wanted = count;
      // What is loaded is returned without reading more, so that a large `count` cannot exhaust memory.
      do {
        for (let record; entries.length < count && (record = cursor.next()) !== null;)
          entries.push([
            record.key.subarray(record.keyFrom, record.keyTo),
            record.bytes.subarray(record.from, record.to),
          ]);
      } while (entries.length === 0 && (await cursor.load()));
      return entries;
    },
    close: () => cursor.close(),
  };
}

/**
 * A read starts at the key of the pack that contains `gte`. If there is no such pack, it starts at `gte` itself, so
 * that it does not read earlier revisions, or the start of its own, which may be large.
 */
export function startOfRead(level: Pick<LevelDatabase, "getSync">, gte: Buffer): Buffer {
  if (gte[0] !== CHANGE || gte.length < CHANGE_PREFIX_BYTES) return gte;
  const keyOfPack = packKey(revisionOfChange(gte));
  return isPack(keyOfPack, level.getSync(keyOfPack) ?? NO_BYTES) ? keyOfPack : gte;
}
