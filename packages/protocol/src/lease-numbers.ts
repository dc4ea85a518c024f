// A key's lease number falls in one of three ranges, which docs/internals/command-format.md describes.

const DUE_MARKS_FROM = 2 ** 51;
const HANDLES_FROM = 2 ** 52;

/** Returns the lease that clients see. A key's own expiry time is stored as a lease number, and is shown as 0. */
export function shownLease(lease: number): number {
  return lease >= DUE_MARKS_FROM && lease < HANDLES_FROM ? 0 : lease;
}

/**
 * Maps a 64-bit lease id to its internal number. The mapping depends only on the id, so it also works on a node that
 * has not applied the grant yet. If two ids collide, the second cannot be granted while the first exists.
 */
export function leaseOfId(id: bigint): number {
  if (id >= 0n && id < BigInt(DUE_MARKS_FROM)) return Number(id);
  // The SplitMix64 finalizer scatters ids that differ in only a few bits.
  let mixed = BigInt.asUintN(64, id);
  mixed = BigInt.asUintN(64, (mixed ^ (mixed >> 30n)) * 0xbf58476d1ce4e5b9n);
  mixed = BigInt.asUintN(64, (mixed ^ (mixed >> 27n)) * 0x94d049bb133111ebn);
  return HANDLES_FROM + Number(BigInt.asUintN(52, mixed ^ (mixed >> 31n)));
}
