/**
 * Reads a little-endian integer without bounds checks. Every entry needs a dozen such reads and writes, and the methods
 * of `Buffer` take three times as long because they validate their arguments.
 */
export function readUint32(source: Uint8Array, at: number): number {
  const low = (source[at] ?? 0) | ((source[at + 1] ?? 0) << 8) | ((source[at + 2] ?? 0) << 16);
  return low + (source[at + 3] ?? 0) * 0x1_00_00_00;
}

/** Writes the low 32 bits of `value`. */
export function writeUint32(target: Uint8Array, at: number, value: number): void {
  target[at] = value;
  target[at + 1] = value >>> 8;
  target[at + 2] = value >>> 16;
  target[at + 3] = value >>> 24;
}
