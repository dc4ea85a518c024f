import { WIRE } from "./wire-types.js";

export interface FieldPosition {
  readonly number: number;
  /** The offset of the value, after the tag and any length prefix. */
  readonly valueAt: number;
  /** The offset after the value. It can exceed the buffer's length if the buffer is only a piece of the message. */
  readonly end: number;
}

/** Locates the field that starts at `from`. It handles only varint and delimited fields, the kinds that we encode. */
export function fieldAt(bytes: Uint8Array, from: number): FieldPosition {
  let at = from;
  const varint = (): number => {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = bytes[at++] ?? 0;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
  };
  const tag = varint();
  const afterTag = at;
  const value = varint();
  return (tag & 7) === WIRE.delimited
    ? { number: tag >>> 3, valueAt: at, end: at + value }
    : { number: tag >>> 3, valueAt: afterTag, end: at };
}
