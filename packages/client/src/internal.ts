// The exports that only raftkv's other packages use. They are not part of the public API.
export { expiringKeysAt } from "./kv/expiring-keys.js";
export { parsePosition, resumeOf } from "./consumer/position.js";
export { WITH_TYPES } from "./mirror/mirror.js";
export { KeyValue, TYPES_KEY } from "./model/key-value.js";
export { compare, del, put } from "./model/operations.js";
export type { Operation } from "./model/operations.js";
export { inexactNumbersIn } from "./model/inexact-numbers.js";
export { toByteCount } from "./model/stream-options.js";
export { JOB_DEFAULTS, NOT_ATTEMPTED, jobWrites } from "./queue/adding.js";
export {
  hasData,
  lacksItems,
  pageOf,
  promotionStep,
  removal,
  retryOf,
  unlessChanged,
} from "./queue/changes.js";
export { parsed } from "./queue/context.js";
export type { QueueReader } from "./queue/context.js";
export { countedRanges, readStatus } from "./queue/observation/inspect.js";
export { PRIORITIES } from "./queue/extras.js";
export { JOB_STATES, readJob, readJobs } from "./queue/observation/job-info.js";
export type { JobInfo, JobState } from "./queue/observation/job-info.js";
export { isNameInLine } from "./queue/lines.js";
export { dropStep } from "./queue/ordered/drops.js";
export { noteIn, restartOf } from "./queue/ordered/items.js";
export { listSchedules } from "./queue/schedules/schedules.js";
export { JOB_KEY, NAMESPACED_QUEUE, PLAIN_QUEUE, queueOfTimeStream, rootOf } from "./queue/keys.js";
export { toOperation, txn, withAll } from "./model/txn.js";
export type { Compare } from "@raftkv/protocol";
export { patiently, willPass } from "./base/passing.js";
export { holdersIn, mustWaitBehind, valueFor } from "./recipes/holders.js";
export type { Contender } from "./recipes/holders.js";
export { connectOnly } from "./connect.js";
export { readHistory } from "./history/history.js";
export { lacksChanges, tooEarly } from "./history/past.js";
export { isOfBench, runUndo, stopsRevert } from "./history/undo.js";
export type { SkipReason } from "./history/undo.js";
export * as realTimers from "@raftkv/base/timers";
export { TTL_MS_MAX } from "@raftkv/protocol";
export { WORDING } from "@raftkv/protocol";
export { QUOTA_LIMITS } from "@raftkv/protocol";
export type { QuotaLimit } from "@raftkv/protocol";
export { LEASE_MARGIN_PERCENT, LEASE_MARGIN_PERCENT_MAX } from "./admin/leader-leases.js";
export { dialErrorOf, tlsErrorOfAnswer } from "./transport/dial-errors.js";
export type { Priority } from "./queue/extras.js";
