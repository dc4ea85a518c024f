/** Wraps the bytes in a Buffer without copying them. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Fields begin with this buffer, because allocating even an empty one costs more than most of their objects do. */
export const NO_BYTES: Buffer = Buffer.alloc(0);
