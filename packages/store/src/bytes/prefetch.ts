/**
 * JavaScript has no prefetch instruction, so the store prefetches with ordinary loads. The CPU overlaps independent
 * loads, so a whole loop of loads takes about as long as one cache miss (100 ns). The loaded values are stored in this
 * array, because V8 would remove loads whose results are unused.
 */
export const PREFETCHED = new Int32Array(1);
