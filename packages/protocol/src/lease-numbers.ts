// Every key stores one "lease number". Its range says what it means (see docs/internals/command-format.md):
// - below 2^51: an ordinary lease id.
// - from 2^51 to below 2^52: the expiry time of a key that has its own TTL instead of a lease.
// - from 2^52 on: the hash of a client-chosen 64-bit lease id that does not fit in the first range.

const DUE_MARKS_FROM = 2 ** 51;
const HANDLES_FROM = 2 ** 52;

/** Returns the lease that clients see. A key with its own expiry time appears to have no lease. */
export function shownLease(lease: number): number {
  return lease >= DUE_MARKS_FROM && lease < HANDLES_FROM ? 0 : lease;
}

/**
 * Maps a 64-bit lease id to its lease number. The mapping needs no state, so it also works on a node that has not
 * applied the grant yet. If two ids get the same number, only one of those leases can exist at a time.
 */
export function leaseOfId(id: bigint): number {
  if (id >= 0n && id < BigInt(DUE_MARKS_FROM)) return Number(id);
  // The SplitMix64 finalizer scatters ids that differ in only a few bits.
  let mixed = BigInt.asUintN(64, id);
  mixed = BigInt.asUintN(64, (mixed ^ (mixed >> 30n)) * 0xbf58476d1ce4e5b9n);
  mixed = BigInt.asUintN(64, (mixed ^ (mixed >> 27n)) * 0x94d049bb133111ebn);
  return HANDLES_FROM + Number(BigInt.asUintN(52, mixed ^ (mixed >> 31n)));
}
