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
