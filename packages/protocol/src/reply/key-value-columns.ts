import type { KeyValue } from "./key-value.js";

/** What is known of an entry beside its bytes, and what stands around them, takes at most so much in a frame. */
const ENTRY_OVERHEAD_BYTES = 1 + 2 * 5 + 4 * 9;
/** Of each entry in `numbers`. */
export const COLUMNS = 8;

/** Keys with their values where they lie, without an object for each. */
export interface KeyValueColumns {
  readonly length: number;
  /** Of each entry what has its key, and what has its value. */
  readonly sources: readonly Buffer[];
  /** Of each entry where its key begins and ends, where its value does, createRevision, modRevision, version, lease. */
  readonly numbers: Float64Array;
}

/** Marks them for the writer of frames. */
export class WireKeyValues {
  readonly columns: KeyValueColumns;
  /** An upper bound of what they take in a frame. */
  readonly bytesMax: number;

  constructor(columns: KeyValueColumns) {
    this.columns = columns;
    const { length, numbers } = columns;
    let bytes = length * ENTRY_OVERHEAD_BYTES;
    for (let at = 0; at < length * COLUMNS; at += COLUMNS)
      bytes +=
        (numbers[at + 1] as number) -
        (numbers[at] as number) +
        (numbers[at + 3] as number) -
        (numbers[at + 2] as number);
    this.bytesMax = bytes;
  }
}

/** The same in a frame that came: all of them lie in it. Who keeps any bytes copies them. */
export class FrameKeyValues {
  readonly length: number;
  readonly frame: Buffer;
  /** As in KeyValueColumns. */
  readonly numbers: Float64Array;

  constructor(frame: Buffer, length: number) {
    this.frame = frame;
    this.length = length;
    this.numbers = new Float64Array(length * COLUMNS);
  }

  *[Symbol.iterator](): Generator<KeyValue, void, void> {
    for (let index = 0; index < this.length; index += 1) yield this.at(index);
  }

  /** An entry as an object, its bytes as views. */
  at(index: number): KeyValue {
    const { frame, numbers } = this;
    const [keyFrom, keyTo, valueFrom, valueTo, createRevision = 0, modRevision = 0, version = 0, lease = 0] =
      numbers.subarray(index * COLUMNS, (index + 1) * COLUMNS);
    return {
      key: frame.subarray(keyFrom, keyTo),
      value: frame.subarray(valueFrom, valueTo),
      createRevision,
      modRevision,
      version,
      lease,
    };
  }
}
