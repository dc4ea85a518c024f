// What the number of a key's lease means; docs/internals/command-format.md has the three spans.

const DUE_MARKS_FROM = 2 ** 51;
const HANDLES_FROM = 2 ** 52;

/** A key's own due time stands in the store as a lease number, and clients see no lease there. */
export function shownLease(lease: number): number {
  return lease >= DUE_MARKS_FROM && lease < HANDLES_FROM ? 0 : lease;
}

/**
 * The number that stands for a lease id of 64 bits. It depends on the id alone, so a node that lags behind the grant gets it right too. Of
 * two ids with the same handle the second cannot be granted while the first is known.
 */
export function leaseOfId(id: bigint): number {
  if (id >= 0n && id < BigInt(DUE_MARKS_FROM)) return Number(id);
  // The finalizer of SplitMix64 spreads ids that differ in few bits.
  let mixed = BigInt.asUintN(64, id);
  mixed = BigInt.asUintN(64, (mixed ^ (mixed >> 30n)) * 0xbf58476d1ce4e5b9n);
  mixed = BigInt.asUintN(64, (mixed ^ (mixed >> 27n)) * 0x94d049bb133111ebn);
  return HANDLES_FROM + Number(BigInt.asUintN(52, mixed ^ (mixed >> 31n)));
}
