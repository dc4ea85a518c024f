/**
 * Copies `bytes` if it is a view of less than half its buffer, so that retaining the result does not keep the whole
 * buffer alive (J).
 * @param isBrief whether the copy is short-lived, in which case it may use Node's much cheaper buffer pool.
 */
export function ownBytes(bytes: Buffer, isBrief: boolean): Buffer {
  if (2 * bytes.length >= bytes.buffer.byteLength) return bytes;
  const copy = isBrief ? Buffer.allocUnsafe(bytes.length) : Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
