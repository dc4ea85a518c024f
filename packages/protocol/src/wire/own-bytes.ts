/**
 * Returns the same bytes in memory that keeps little else alive (J). A view that fills most of its buffer is returned as it is.
 * @param isBrief they are soon let go of, so they may share a block of Node's pool, which is much cheaper.
 */
export function ownBytes(bytes: Buffer, isBrief: boolean): Buffer {
  if (2 * bytes.length >= bytes.buffer.byteLength) return bytes;
  const copy = isBrief ? Buffer.allocUnsafe(bytes.length) : Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
