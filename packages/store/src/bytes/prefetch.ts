/**
 * JavaScript has no prefetch instruction, so the store warms the CPU cache by reading memory in a loop ahead of time.
 * The CPU runs these reads in parallel, so the whole loop takes about as long as one cache miss (100 ns). V8 would
 * optimize the reads away if their results were unused, so each loop stores its result in this array.
 */
export const PREFETCHED = new Int32Array(1);
