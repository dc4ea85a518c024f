import { WIRE } from "./wire-types.js";

/** Where a field lies among encoded bytes. */
export interface FieldPlace {
  readonly number: number;
  /** Behind its tag, and behind its length if it has one. */
  readonly valueAt: number;
  /** It may lie beyond the bytes, when these are one piece of a message. */
  readonly end: number;
}

/** Finds the field that begins at `from`. The bytes are this server's own, so they hold only varints and delimited fields. */
export function fieldAt(bytes: Uint8Array, from: number): FieldPlace {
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
  const behindTag = at;
  const value = varint();
  return (tag & 7) === WIRE.delimited
    ? { number: tag >>> 3, valueAt: at, end: at + value }
    : { number: tag >>> 3, valueAt: behindTag, end: at };
}
