/** Reads a little-endian uint32. This is a hot path, and `Buffer.readUInt32LE` takes three times as long. */
export function readUint32(bytes: Buffer, at: number): number {
  const high = (bytes[at + 3] ?? 0) << 24;
  return ((bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | high) >>> 0;
}

export function writeUint32(bytes: Buffer, at: number, number: number): void {
  bytes[at] = number;
  bytes[at + 1] = number >>> 8;
  bytes[at + 2] = number >>> 16;
  bytes[at + 3] = number >>> 24;
}
