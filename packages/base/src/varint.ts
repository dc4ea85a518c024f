import { NO_BYTES } from "./bytes.js";

/** The encoded size of the largest supported number, 2^53 - 1. */
export const VARINT_BYTES_MAX = 8;
const MORE = 0x80;
const BITWISE_MAX = 0x7fff_ffff;

/**
 * Reads consecutive varints. The reader is reusable, so that reads do not allocate. It returns zeros past the end of
 * the buffer, which callers detect by checking `at`.
 */
export class VarintReader {
  bytes = NO_BYTES;
  at = 0;

  open(bytes: Buffer, at: number): void {
    this.bytes = bytes;
    this.at = at;
  }

  next(): number {
    const { bytes } = this;
    let at = this.at;
    let byte = bytes[at++] ?? 0;
    let value = byte & 0x7f;
    for (let unit = MORE; byte >= MORE && at < this.at + VARINT_BYTES_MAX; unit *= MORE) {
      byte = bytes[at++] ?? 0;
      value += (byte & 0x7f) * unit;
    }
    this.at = at;
    return value;
  }

  skip(count: number): void {
    const { bytes } = this;
    let at = this.at;
    for (let left = count; left > 0; at++) if ((bytes[at] ?? 0) < MORE) left -= 1;
    this.at = at;
  }
}

/** Writes a number up to 2^53 - 1 as unsigned LEB128, and returns the offset after it. */
export function writeVarint(target: Uint8Array, offset: number, number: number): number {
  let at = offset;
  let value = number;
  while (value > BITWISE_MAX) {
    target[at++] = (value % MORE) | MORE;
    value = Math.floor(value / MORE);
  }
  while (value >= MORE) {
    target[at++] = (value & 0x7f) | MORE;
    value >>>= 7;
  }
  target[at++] = value;
  return at;
}

/** Returns how many bytes `writeVarint` writes for the number. */
export function varintBytes(number: number): number {
  let bytes = 1;
  for (let limit = MORE; number >= limit; limit *= MORE) bytes += 1;
  return bytes;
}
