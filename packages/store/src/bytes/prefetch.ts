/**
 * JavaScript has no instruction to prefetch memory. But a processor goes on past a load whose result decides nothing, so a short loop
 * of such loads waits for all of them at once, and not for 100 ns each. V8 would drop the loads if their results went nowhere.
 */
export const PREFETCHED = new Int32Array(1);
