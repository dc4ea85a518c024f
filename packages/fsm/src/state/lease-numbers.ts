// The ranges of a key's lease number. They must match `lease-numbers.ts` in the protocol package.

/** A lease's number is its entry's index. If a client has chosen that as an id, this offset is added. */
export const SPARE_LEASES_FROM = 2 ** 50;
/** A key with its own expiry time has this number plus that time, so the lease index sorts it by time (F9). */
export const DUE_MARKS_FROM = 2 ** 51;
/** Numbers from here on are handles for client-chosen ids that are negative or too large to use directly. */
export const HANDLES_FROM = 2 ** 52;

export function isDueMark(lease: number): boolean {
  return lease >= DUE_MARKS_FROM && lease < HANDLES_FROM;
}

export function dueMark(dueMs: number): number {
  return Math.min(DUE_MARKS_FROM + dueMs, HANDLES_FROM - 1);
}
