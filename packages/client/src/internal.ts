// What raftkv's other packages need from the client. Nothing here is promised to programs.
export { expiringKeysAt } from "./kv/expiring-keys.js";
export { parsePosition, resumeOf } from "./consumer/position.js";
export { Claims } from "./queue/claims.js";
export { pauseIgnored, promotion, removal, revival } from "./queue/changes.js";
export type { QueueReader } from "./queue/context.js";
export { countedRanges, readStatus, sumCounts } from "./queue/inspect.js";
export { JOB_STATES, readJob, readJobs } from "./queue/job-info.js";
export { isNameInLine } from "./queue/lines.js";
export { listSchedules } from "./queue/schedules.js";
export { queueOfTimeStream } from "./queue/time-streams.js";
export { toOperation, txn } from "./model/txn.js";
export type { Compare } from "@raftkv/protocol";
export { connectOnly } from "./connect.js";
export { readHistory } from "./past/history.js";
export { runUndo } from "./past/undo.js";
export type { SkipReason } from "./past/undo.js";
