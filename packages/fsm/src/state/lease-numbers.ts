// Every key stores a lease number, whose meaning depends on the range that it falls in. These ranges must match
// `lease-numbers.ts` in the protocol package.

/** A lease's number is normally the log index of its grant, plus the setting `leaseBase`. If that number is taken, this offset is added. */
export const SPARE_LEASES_FROM = 2 ** 50;
/** A key with its own expiry time stores this offset plus that time, so such keys sort by expiry (F9). */
export const DUE_MARKS_FROM = 2 ** 51;
/** Numbers from here on stand in for client-chosen ids that are negative or too large to use directly. */
export const HANDLES_FROM = 2 ** 52;

export function isDueMark(lease: number): boolean {
  return lease >= DUE_MARKS_FROM && lease < HANDLES_FROM;
}

/** Returns the expiry time in a lease number, or null if the number stands for a lease. */
export function dueTimeOf(lease: number): number | null {
  return isDueMark(lease) ? lease - DUE_MARKS_FROM : null;
}

export function dueMark(dueMs: number): number {
  return Math.min(DUE_MARKS_FROM + dueMs, HANDLES_FROM - 1);
}
