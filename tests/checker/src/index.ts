/**
 * Consistency checkers for histories of client requests and responses. They are pure functions without I/O.
 * `tests/jepsen-lite/src/check/README.md` describes the history format and what each check proves.
 */
export type * from "./history.js";
export { HistoryError } from "./errors.js";
export * from "./recorder.js";
export { HistoryParser, formatHistory, parseHistory } from "./history-lines.js";
export { validateHistory } from "./validate.js";
export type { Model } from "./model.js";
export { registerModel } from "./models/register.js";
export { kvModel } from "./models/kv.js";
export { stringModel } from "./models/string.js";
export * from "./linearizability.js";
export { describeViolation } from "./report.js";
export { describeOperation, summarize } from "./summarize.js";
export { checkListAppend } from "./transactions/list-append.js";
export type { TransactionFinding } from "./transactions/list-append.js";
export { checkSet } from "./set.js";
export { checkCounter } from "./counter.js";
export { checkRevisions } from "./revisions.js";
export { checkBank } from "./bank.js";
export { checkAppenders } from "./appender.js";
export { checkLock } from "./lock.js";
export { checkLeases } from "./lease.js";
export { checkWatches } from "./watch.js";
export { checkStreams } from "./stream.js";
