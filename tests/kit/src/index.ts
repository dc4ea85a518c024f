// This entry point loads no node, so that a test of one part stays cheap. Clusters come from `@raftkv/kit/cluster`.
export { atExit } from "./at-exit.js";
export { temporaryDirectory } from "./directory.js";
export { httpGet } from "./http.js";
export { metricOf } from "./metric.js";
export { closeWithTest } from "./open-things.js";
export { Random } from "./random.js";
export { givenSeed, seed, seeds } from "./seed.js";
export { byTier, itLong } from "./tier.js";
export { PATIENCE_MS, PATIENT } from "./timings.js";
export { until } from "./until.js";
