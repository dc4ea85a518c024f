/**
 * A sink for the results of prefetching loads, which V8 would otherwise optimize away. JavaScript has no prefetch
 * instruction, but the CPU overlaps independent loads, so a short loop of them pays for one cache miss (100 ns) instead
 * of one per load.
 */
export const PREFETCHED = new Int32Array(1);
