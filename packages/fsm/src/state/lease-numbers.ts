// What the lease number of a key means. The protocol's `lease-numbers.ts` has the same spans for those who show keys.

/** A grant whose index a client has chosen as an id gets this number plus its index. */
export const SPARE_LEASES_FROM = 2 ** 50;
/** A key with a due time of its own has this number plus that time. So the store's index of leases orders such keys by time (F9). */
export const DUE_MARKS_FROM = 2 ** 51;
/** From here on a number is the handle of a chosen id that is negative or too large to stand for itself. */
export const HANDLES_FROM = 2 ** 52;

export function isDueMark(lease: number): boolean {
  return lease >= DUE_MARKS_FROM && lease < HANDLES_FROM;
}

export function dueMark(dueMs: number): number {
  return Math.min(DUE_MARKS_FROM + dueMs, HANDLES_FROM - 1);
}
