/** Returns the first index in [from, to) where the monotonic predicate holds, or `to` if there is none. */
export function firstIndexWhere(from: number, to: number, holds: (at: number) => boolean): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
