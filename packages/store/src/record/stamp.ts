import { VARINT_BYTES_MAX, VarintReader, writeVarint } from "@raftkv/base";

/** Says when a change was made, and by whom. The state machine gives the numbers their meaning. */
export interface Stamp {
  readonly logTimeMs: number;
  readonly user: number;
  readonly client: number;
}

/** The header of this record ends with a stamp. Only changes have this flag, and `L` records never do. */
export const STAMPED = 0x40;
export const STAMP_NUMBERS = 3;
export const STAMP_BYTES_MAX = STAMP_NUMBERS * VARINT_BYTES_MAX;
const READER = new VarintReader();

/** Appends a stamp to the header in [headerFrom, headerTo), and returns the offset after it. */
export function addStamp(target: Buffer, headerFrom: number, headerTo: number, stamp: Stamp): number {
  target[headerFrom] = (target[headerFrom] ?? 0) | STAMPED;
  const at = writeVarint(target, headerTo, stamp.logTimeMs);
  return writeVarint(target, writeVarint(target, at, stamp.user), stamp.client);
}

export function readStamp(bytes: Buffer, from: number): Stamp {
  READER.open(bytes, from);
  return { logTimeMs: READER.next(), user: READER.next(), client: READER.next() };
}

/**
 * Returns where a valid header ends without its stamp. The search runs backwards, because that is shorter, and because
 * only the last byte of a number is below 0x80.
 */
export function endBeforeStamp(bytes: Buffer, headerFrom: number, headerTo: number): number {
  if (((bytes[headerFrom] ?? 0) & STAMPED) === 0) return headerTo;
  let at = headerTo;
  for (let left = STAMP_NUMBERS; left > 0; left--) {
    at -= 1;
    while ((bytes[at - 1] ?? 0) >= 0x80) at -= 1;
  }
  return at;
}

/** Clears the flag in a header that was copied without its stamp. */
export function markUnstamped(target: Buffer, offset: number): void {
  target[offset] = (target[offset] ?? 0) & ~STAMPED;
}
