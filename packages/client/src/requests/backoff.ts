/**
 * Returns an exponential backoff in milliseconds, from `first` up to `last`. Half of it is random, so that clients that
 * lost the same node do not all retry at once.
 */
export function backoffMs(tries: number, range: { readonly first: number; readonly last: number }): number {
  const full = Math.min(range.last, range.first * 2 ** Math.min(tries, 20));
  return Math.ceil(full / 2 + (Math.random() * full) / 2);
}
