export { connect } from "./connect.js";
export { Client } from "./client.js";
export type { KeyValueClient } from "./kv/key-value-client.js";
export type {
  IncrementExistingOptions,
  IncrementOptions,
  PutOptions,
  TouchOptions,
} from "./model/key-options.js";
export { Appender, type AppendCallback, type AppenderOptions } from "./kv/appender.js";
export { Auth, type Access, type AuthStatus, type EnableAuthOptions } from "./admin/auth.js";
export type { Quota, QuotaLimits, QuotaTarget, Quotas } from "./admin/quotas.js";
export type { Usage, UsageOptions } from "./admin/usage.js";
export type { Password } from "./options/credentials.js";
export { KeyValue, type KeyMetadata, type KeyValueJson } from "./model/key-value.js";
export { Lease, type AttachOptions, type LeaseOptions, type MarginOption } from "./model/lease.js";
export {
  LeaderLeases,
  type LeaderLeaseSettings,
  type LeaderLeasesOnOptions,
  type LeaderLeasesStatus,
} from "./admin/leader-leases.js";
export {
  Members,
  type AddMemberOptions,
  type ForcibleOptions,
  type MemberListOptions,
  type TransferOptions,
  type UpdateMemberOptions,
} from "./admin/members.js";
export type { Mirror, MirrorOptions } from "./mirror/mirror.js";
export type { MirrorChange } from "./mirror/contents.js";
export { Lock, type LockOptions, type TryLockOptions } from "./recipes/lock.js";
export { Election, type ElectionOptions, type Leadership, type ObserveOptions } from "./recipes/election.js";
export type { RegisterOptions, Registration } from "./recipes/registration.js";
export type { Health } from "./recipes/health-checks.js";
export { append, compare, del, get, increment, put, touch } from "./model/operations.js";
export type {
  Comparable,
  Comparison,
  DeleteFields,
  GetFields,
  IncrementFields,
  JobOperation,
  Operation,
  OperationResult,
  PutFields,
  Selection,
  TouchFields,
} from "./model/operations.js";
export type { Stm, StmBody } from "./recipes/stm-attempt.js";
export type { ExpiringKey } from "./kv/expiring-keys.js";
export type { HistoryEntry, HistoryResult, RevertResult } from "./history/past.js";
export type {
  HistoryOptions,
  RevertOptions,
  UndeleteOptions,
  UndoOptions,
  UndoRevisionOptions,
} from "./history/past-options.js";
export type { SkipReason, UndoProgress, UndoResult } from "./history/undo.js";
export { Queue } from "./queue/queue.js";
export { OrderedQueue } from "./queue/ordered/ordered-queue.js";
export type {
  EndedItem,
  ItemOptions,
  KeyBacklog,
  OrderedJob,
  OrderedQueueOptions,
  RemoveOptions,
  SkipOptions,
} from "./queue/ordered/ordered-queue.js";
export type { Added } from "./queue/ordered/adds.js";
export type { Priority } from "./queue/extras.js";
export { Worker } from "./queue/worker/worker.js";
export { PermanentError } from "./queue/failures.js";
export { queueMetrics } from "./queue/observation/metrics.js";
export type { DeadJob, QueueCounts, QueueStatus } from "./queue/observation/inspect.js";
export type { JobInfo, JobState } from "./queue/observation/job-info.js";
export type {
  Job,
  JobHandler,
  JobListOptions,
  JobOptions,
  QueueOptions,
  Rate,
  ScheduleOptions,
  WorkerCloseOptions,
  WorkerErrorListener,
  WorkerOptions,
} from "./queue/queue-options.js";
export type { Schedule } from "./queue/schedules/schedules.js";
export type { JobAddMessage, JobAttemptMessage, JobOutcome } from "./queue/observation/diagnostics.js";
export type { RequestMessage } from "./requests/diagnostics.js";
export { Stream } from "./stream/stream.js";
export { StreamReading } from "./reading/reading.js";
export { StreamWriter, type StreamWriterOptions, type WriterCallback } from "./stream/writer.js";
export { StreamRecord, recordsOfKey, streamOfKey } from "./model/records.js";
export type { Chunk, NewRecord, RecordHeaders, StreamRecordJson } from "./model/records.js";
export type { AppendResult } from "./calls/append-call.js";
export type { StreamConsumeOptions } from "./consumer/consume.js";
export type { ConsumerLag } from "./stream/lag.js";
export type { RecordHandler } from "./consumer/consumer.js";
export type { StreamPlace, StreamReadOptions, StreamStart } from "./reading/read-plan.js";
export type { StreamInfo } from "./reading/stream-info.js";
export type {
  AppendConditions,
  StreamAppendOptions,
  StreamCreateOptions,
  StreamInfoOptions,
  StreamListOptions,
} from "./model/stream-options.js";
export { Txn, txn, type TxnResult } from "./model/txn.js";
export type {
  JsonInTransaction,
  JsonOptions,
  JsonPage,
  JsonPageOptions,
  JsonValues,
} from "./recipes/json-values.js";
export type { Schema, SchemaIssue, SchemaResult } from "./model/schema.js";
export { Watch, type WatchEndReason, type WatchOptions } from "./watch/watch.js";
export type { WatchEvent } from "./watch/event-batch.js";
export type { Bytes, KindOf } from "./base/bytes.js";
export type { Range } from "./model/key-range.js";
export type {
  ConnectOptions,
  DeleteOptions,
  GetOptions,
  GivenConnectOptions,
  RequestOptions,
} from "./options/options.js";
export type { ListOptions, Listing } from "./kv/listing.js";
export type { CountOptions, RangeOptions, RangeResult } from "./kv/range-query.js";
export type { Catalog, DeleteResult, IncrementResult, LeaseStatus, PutResult } from "./model/results.js";
export type { TlsOptions } from "./options/tls-options.js";
export {
  ERRORS,
  ProtocolError,
  RaftKvError,
  type Author,
  type ClientLoad,
  type ClientLoads,
  type Compare,
  type CompareNumberTarget,
  type CompareRelation,
  type EndpointReport,
  type ErrorCode,
  type ErrorFacts,
  type KeyRange,
  type LeaderHint,
  type LeaseInfo,
  type MemberInfo,
  type MemberRole,
  type Owner,
  type Permission,
  type QuotaFigures,
  type QuotaLimit,
  type RoleInfo,
  type Route,
  type RouteChange,
  type StreamInfo as StoredStreamInfo,
  type StreamSettings,
  type UsageFigures,
  type UserInfo,
} from "@raftkv/protocol";
