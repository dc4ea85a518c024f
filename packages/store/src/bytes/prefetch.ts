/**
 * JavaScript has no prefetch instruction, so the store prefetches with ordinary loads. The CPU overlaps independent
 * loads, so a loop of them waits for one cache miss (100 ns) in total. Their results are stored here, because V8 would
 * remove loads whose results are unused.
 */
export const PREFETCHED = new Int32Array(1);
