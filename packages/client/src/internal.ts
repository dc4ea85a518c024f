// The exports that only raftkv's other packages use. They are not part of the public API.
export { expiringKeysAt } from "./kv/expiring-keys.js";
export { parsePosition, resumeOf } from "./consumer/position.js";
export { KeyValue } from "./model/key-value.js";
export { compare, del, put } from "./model/operations.js";
export type { Operation } from "./model/operations.js";
export { inexactNumbersIn } from "./model/inexact-numbers.js";
export { toByteCount } from "./model/stream-options.js";
export { JOB_DEFAULTS, jobWrites } from "./queue/adding.js";
export { Claims } from "./queue/claims.js";
export {
  hasData,
  pageOf,
  pauseIgnored,
  promotionStep,
  removal,
  retryOf,
  unlessChanged,
} from "./queue/changes.js";
export type { QueueReader } from "./queue/context.js";
export { countedRanges, readStatus } from "./queue/inspect.js";
export { PRIORITIES } from "./queue/extras.js";
export type { Priority } from "./queue/extras.js";
export { JOB_STATES, parsed, readJob, readJobs } from "./queue/job-info.js";
export type { JobInfo, JobState } from "./queue/job-info.js";
export { isNameInLine } from "./queue/lines.js";
export { listSchedules } from "./queue/schedules.js";
export { JOB_KEY, NAMESPACED_ROOT, PLAIN_ROOT, QUEUE_KEY, queueOfTimeStream, rootOf } from "./queue/keys.js";
export { toOperation, txn, withAll } from "./model/txn.js";
export type { Compare } from "@raftkv/protocol";
export { patiently, willPass } from "./base/passing.js";
export { holdersIn, mustWaitBehind, valueFor } from "./recipes/holders.js";
export type { Contender } from "./recipes/holders.js";
export { connectOnly } from "./connect.js";
export { readHistory } from "./past/history.js";
export { lacksChanges, tooEarly } from "./past/past.js";
export { isOfBench, runUndo, stopsRevert } from "./past/undo.js";
export type { SkipReason } from "./past/undo.js";
export * as realTimers from "@raftkv/base/timers";
export { TTL_MS_MAX } from "@raftkv/protocol";
export { WORDING } from "@raftkv/protocol/internal";
export { QUOTA_LIMITS } from "@raftkv/protocol/internal";
export type { QuotaLimit } from "@raftkv/protocol/internal";
