/**
 * Up to this many leading bytes of a key are compared in a loop, because a call to `Buffer.compare` costs as much as
 * 100 iterations. The rest is left to `Buffer.compare`, which is much faster for long common prefixes (C5).
 */
export const SHORT_BYTES = 128;

/** Compares a[aFrom, aTo) with b[bFrom, bTo) bytewise. Returns a negative number, 0 or a positive number. */
export function compareKeys(
  a: Buffer,
  aFrom: number,
  aTo: number,
  b: Buffer,
  bFrom: number,
  bTo: number,
): number {
  const common = Math.min(aTo - aFrom, bTo - bFrom);
  const end = Math.min(common, SHORT_BYTES);
  for (let i = 0; i < end; i++) {
    const difference = (a[aFrom + i] ?? 0) - (b[bFrom + i] ?? 0);
    if (difference !== 0) return difference;
  }
  if (common > SHORT_BYTES) return a.compare(b, bFrom + end, bTo, aFrom + end, aTo);
  return aTo - aFrom - (bTo - bFrom);
}

export function sharedBytes(
  a: Buffer,
  aFrom: number,
  aTo: number,
  b: Buffer,
  bFrom: number,
  bTo: number,
): number {
  const common = Math.min(aTo - aFrom, bTo - bFrom);
  let shared = 0;
  while (shared < common && a[aFrom + shared] === b[bFrom + shared]) shared += 1;
  return shared;
}

/** Hashes a key to a signed 32-bit integer for Bloom filters. It is stable across processes, and not secure. */
export function hashKey(bytes: Buffer, from: number, to: number): number {
  let hash = 0x9747_b28c ^ (to - from);
  for (let i = from; i < to; i++) {
    hash = Math.imul(hash ^ (bytes[i] ?? 0), 0x5bd1_e995);
    hash ^= hash >>> 15;
  }
  hash = Math.imul(hash ^ (hash >>> 13), 0x85eb_ca6b);
  return hash ^ (hash >>> 16);
}
