/** A key and its value at one revision. Decoded bytes are views into the frame, so copy any that you retain. */
export interface KeyValue {
  readonly key: Uint8Array;
  /** Empty if only keys were requested. */
  readonly value: Uint8Array;
  /** The revision that created the key. */
  readonly createRevision: number;
  /** The revision that last modified the key. */
  readonly modRevision: number;
  /** The number of puts since the key was created, starting at 1. */
  readonly version: number;
  /** The lease that the key is attached to, or 0. */
  readonly lease: number;
}

/** The maximum encoded size of an entry without its key and value bytes. */
const ENTRY_OVERHEAD_BYTES = 1 + 2 * 5 + 4 * 9;
/** The number of elements per entry in `numbers`. */
export const COLUMNS = 8;

/** Key-value entries stored as offsets into existing buffers, so that no object is allocated per entry. */
export interface KeyValueColumns {
  readonly length: number;
  /** Two buffers per entry. The first contains the key, and the second contains the value. */
  readonly sources: readonly Buffer[];
  /** Per entry: key start, key end, value start, value end, createRevision, modRevision, version, lease. */
  readonly numbers: Float64Array;
}

/** Wraps columns so that the frame writer can recognize them. */
export class WireKeyValues {
  readonly columns: KeyValueColumns;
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

/** Columnar entries that all point into one received frame. Copy any bytes that you retain. */
export class FrameKeyValues {
  readonly length: number;
  readonly frame: Buffer;
  /** The layout is that of `KeyValueColumns.numbers`. */
  readonly numbers: Float64Array;

  constructor(frame: Buffer, length: number) {
    this.frame = frame;
    this.length = length;
    this.numbers = new Float64Array(length * COLUMNS);
  }

  *[Symbol.iterator](): Generator<KeyValue, void, void> {
    for (let index = 0; index < this.length; index += 1) yield this.at(index);
  }

  /** Returns an entry as an object whose key and value are views into the frame. */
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
