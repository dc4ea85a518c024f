const TWO_POW_32 = 2 ** 32;

/** Writes a safe integer as eight bytes, little-endian. */
export function writeInteger(target: Buffer, offset: number, value: number): void {
  target.writeUInt32LE(value % TWO_POW_32, offset);
  target.writeUInt32LE(Math.floor(value / TWO_POW_32), offset + 4);
}

/** Reads eight bytes, little-endian. Values above 2^53 - 1 are inexact, but the log never writes any. */
export function readInteger(source: Buffer, offset: number): number {
  const high = source.readUInt32LE(offset + 4);
  const low = source.readUInt32LE(offset);
  // Small values skip the multiplication. V8 would compute it as a double, which slows down later arithmetic.
  return high === 0 ? low : high * TWO_POW_32 + low;
}

export function hex(value: number): string {
  return `0x${value.toString(16).padStart(8, "0")}`;
}
