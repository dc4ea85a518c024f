// The keys of locks and elections. Clients write them, and a node recognizes their release.
import { leaseOfId } from "./lease-numbers.js";

/** The number of hex digits of the lease id in an entry's key, which is enough for any id up to 2^53. */
export const LEASE_DIGITS = 14;
/** raftkv pads the lease id with zeros. etcd's own recipe writes it as a signed 64-bit number without padding. */
const ENTRY_SUFFIX = new RegExp(`^(?:([0-9a-f]{${LEASE_DIGITS}})|(-?)([1-9a-f][0-9a-f]{0,15}))$`);

/** Returns whether the rest of a key, after its line's prefix, names the lease that the key is attached to (C22). */
export function namesLease(suffix: string, lease: number): boolean {
  const [, padded, sign, digits = padded] = (lease === 0 ? null : ENTRY_SUFFIX.exec(suffix)) ?? [];
  return digits !== undefined && lease === leaseOfId(BigInt(`0x${digits}`) * (sign === "-" ? -1n : 1n));
}
