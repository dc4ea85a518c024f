// The ranges of a key's lease number. They must match `lease-numbers.ts` in the protocol package.

/** A lease's number is the index of its grant entry, plus this offset if a client has chosen that index as an id. */
export const SPARE_LEASES_FROM = 2 ** 50;
/** A key with its own expiry has this offset plus its expiry time as its lease number, which sorts by time (F9). */
export const DUE_MARKS_FROM = 2 ** 51;
/** Numbers from here on are handles for client-chosen ids that are negative or too large to use directly. */
export const HANDLES_FROM = 2 ** 52;

export function isDueMark(lease: number): boolean {
  return lease >= DUE_MARKS_FROM && lease < HANDLES_FROM;
}

export function dueMark(dueMs: number): number {
  return Math.min(DUE_MARKS_FROM + dueMs, HANDLES_FROM - 1);
}
