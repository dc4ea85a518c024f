// This entry point does not load the node, so that unit tests stay cheap. Clusters come from `@raftkv/kit/cluster`.
export { atExit } from "./at-exit.js";
export { pemFile } from "./certificates.js";
export { temporaryDirectory } from "./directory.js";
export { codeOf, failure } from "./failure.js";
export { httpGet } from "./http.js";
export { metricOf } from "./metric.js";
export { mutant, mutantsIn, noticedBy } from "./mutant.js";
export type { Change, Mutant } from "./mutant.js";
export { closeEverything, closeWithTest } from "./open-things.js";
export { ProgramError, UsageError, among, numberIn, option, readOptions } from "./options.js";
export type { Option, Options, Values } from "./options.js";
export { commandOf, log, runProgram, skipped } from "./program.js";
export { Random } from "./random.js";
export { givenSeed, seed, seeds } from "./seed.js";
export { byTier, itLong } from "./tier.js";
export { PATIENCE_MS, PATIENT } from "./timings.js";
export { until } from "./until.js";
