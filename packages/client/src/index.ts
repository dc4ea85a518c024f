export { connect } from "./connect.js";
export { Client } from "./client.js";
export type {
  IncrementExistingOptions,
  IncrementOptions,
  PutOptions,
  TouchOptions,
} from "./options/client-options.js";
export { Appender, type AppendCallback, type AppenderOptions } from "./appender.js";
export { Auth, type Access, type AuthStatus, type EnableAuthOptions } from "./auth/auth.js";
export type { Password } from "./auth/credentials.js";
export { KeyValue, type KeyValueJson } from "./key-value.js";
export { Lease, type AttachOptions, type LeaseOptions } from "./lease.js";
export {
  LEASE_MARGIN_PERCENT,
  LEASE_MARGIN_PERCENT_MAX,
  LeaderLeases,
  type LeaderLeaseSettings,
  type LeaderLeasesOnOptions,
  type LeaderLeasesStatus,
} from "./leader-leases.js";
export { Members, type AddMemberOptions, type ForcibleOptions, type MemberListOptions } from "./members.js";
export type { Mirror, MirrorOptions } from "./mirror/mirror.js";
export type { MirrorChange } from "./mirror/contents.js";
export { Lock, type LockOptions, type TryLockOptions } from "./recipes/lock.js";
export { Election, type ElectionOptions, type Leadership } from "./recipes/election.js";
export { append, compare, del, get, increment, put, touch } from "./operations.js";
export type {
  Comparable,
  Comparison,
  IncrementFields,
  JobOperation,
  Operation,
  OperationResult,
  PutFields,
  Selection,
  TouchFields,
} from "./operations.js";
export type { Stm, StmBody } from "./recipes/stm-attempt.js";
export type { ExpiringKey } from "./expiring-keys.js";
export { Queue } from "./queue/queue.js";
export { Worker } from "./queue/worker.js";
export type { DeadJob, QueueCounts } from "./queue/inspect.js";
export type { Job, JobHandler, JobOptions, QueueOptions, WorkerOptions } from "./queue/queue-options.js";
export { Stream } from "./stream/stream.js";
export { StreamReading } from "./stream/reading.js";
export { StreamWriter, type StreamWriterOptions, type WriterCallback } from "./stream/writer.js";
export { StreamRecord, recordsOfKey, streamOfKey } from "./stream/records.js";
export type { NewRecord, RecordHeaders, StreamRecordJson } from "./stream/records.js";
export type { AppendResult } from "./calls/append-call.js";
export type { StreamConsumeOptions } from "./consumer/consume.js";
export type { ConsumerLag } from "./consumer/lag.js";
export type { RecordHandler } from "./consumer/consumer.js";
export type { StreamPlace, StreamReadOptions, StreamStart } from "./stream/read-plan.js";
export type { StreamInfo } from "./stream/stream-info.js";
export type {
  AppendConditions,
  StreamAppendOptions,
  StreamCreateOptions,
  StreamInfoOptions,
  StreamListOptions,
} from "./stream/stream-options.js";
export { Txn, txn, type TxnResult } from "./txn.js";
export type { JsonOptions, JsonValues } from "./values/json-values.js";
export type { Schema } from "./values/schema.js";
export { Watch, type WatchEndReason, type WatchOptions } from "./watch/watch.js";
export type { WatchEvent } from "./watch/event-batch.js";
export type { Bytes, KindOf } from "./bytes.js";
export type { Range } from "./key-range.js";
export type { ConnectOptions, DeleteOptions, GetOptions, RequestOptions } from "./options/options.js";
export type { CountOptions, RangeOptions, RangeResult } from "./range-query.js";
export type { Catalog, DeleteResult, IncrementResult, LeaseStatus, PutResult } from "./results.js";
export type { TlsOptions } from "./transport/tls-options.js";
export { dialErrorOf, tlsErrorOfAnswer } from "./transport/dial-errors.js";
export {
  ERRORS,
  ProtocolError,
  RaftKvError,
  type EndpointReport,
  type ErrorCode,
  type LeaderHint,
  type MemberInfo,
  type MemberRole,
  type Permission,
  type RoleInfo,
  type UserInfo,
} from "@raftkv/protocol";
