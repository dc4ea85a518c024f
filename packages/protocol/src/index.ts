export { AUTH_NAME_BYTES_MAX, PASSWORD_BYTES_MAX } from "./auth/auth.js";
export type * from "./auth/auth.js";
export { authChangeReply, authQueryReply, loginReply } from "./auth/auth-replies.js";
export { authChangeRequest, authQueryRequest, loginRequest } from "./auth/auth-requests.js";
export { ByNumber } from "./by-number.js";
export {
  ERRORS,
  MARKED_CODES,
  errorCodeOfWire,
  wireOfErrorCode,
  type ErrorCode,
  type WireErrorCode,
} from "./error-codes.js";
export {
  ProtocolError,
  RaftKvError,
  type EndpointReport,
  type ErrorFacts,
  type LeaderHint,
} from "./errors.js";
export { HEAD_BYTES_MAX, withHead, type PackedFrame } from "./wire/frame-writer.js";
export { ownBytes } from "./wire/own-bytes.js";
export { LinkProgress } from "./link-progress.js";
export * from "./limits.js";
export {
  AS_MEMBER_HEADER,
  CLIENT_PATH,
  RELAY_HEADER,
  CLOSE_GOING_AWAY,
  CLOSE_PROTOCOL_ERROR,
  CLOSE_REFUSED,
  CLOSE_TRY_LATER,
  HELLO_BYTES_MAX,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  answerHello,
  decodeHello,
  decodeHelloAnswer,
  encodeHello,
  type Hello,
  type NodeIdentity,
  type Welcome,
} from "./hello.js";
export {
  LEASE_MARGIN_PERCENT,
  LEASE_MARGIN_PERCENT_MAX,
  leaderLeasesSetReply,
  leaderLeasesSetRequest,
  leaderLeasesShowReply,
  leaderLeasesShowRequest,
  type LeaderLeaseSettings,
  type LeaderLeases,
} from "./cluster/leader-leases.js";
export { MEMBERS_MAX, isMemberName } from "./member-name.js";
export {
  leaderTransferReply,
  leaderTransferRequest,
  memberChangeReply,
  memberChangeRequest,
  memberListReply,
  memberListRequest,
  type MemberAddress,
  type MemberInfo,
  type MemberRole,
  type MembersChange,
} from "./cluster/members.js";
export type { FrameKeyValues, KeyValue } from "./reply/key-value-columns.js";
export { COLUMNS } from "./reply/key-value-columns.js";
export { Namespace } from "./namespace.js";
export { Op, REPLY_ERROR } from "./op.js";
export { historyReply, revisionAtReply, undoCheckReply, undoReply } from "./history/past-replies.js";
export {
  HISTORY_REVISIONS_MAX,
  historyRequest,
  revisionAtRequest,
  undoCheckRequest,
  undoRequest,
} from "./history/past-requests.js";
export type * from "./request/request.js";
export { decodeClientFrame } from "./request/request-decode.js";
export { tooLargeMessage } from "./request/request-fault.js";
export * from "./request/request-encode.js";
export type * from "./reply/reply.js";
export * from "./reply/reply-encode.js";
export type { WireReply, WireRequest } from "./op.js";
export { decodeNodeFrame, type NodeFrame } from "./reply/reply-decode.js";
export * from "./tls/tls-fault.js";
export type * from "./model.js";
export { leaseOfId, shownLease } from "./lease-numbers.js";
export * from "./stream/chunk.js";
export { appendReply, streamChangeReply, streamInfoReply, streamListReply } from "./stream/stream-replies.js";
export {
  appendRequest,
  streamChangeRequest,
  streamInfoRequest,
  streamListRequest,
} from "./stream/stream-requests.js";
export { PLAIN_PUT } from "./transaction/extras.js";
export { EVERYTHING } from "./transaction/transaction.js";
export { isReadOnly, writesTwice } from "./transaction/transaction-keys.js";
export {
  encodeWatchEnd,
  WireEvent,
  WATCH_ID_BYTES,
  encodeWatchEvents,
  encodeWatchProgress,
  eventsFrameBytes,
  type WatchEvent,
  type WatchEvents,
} from "./reply/watch-frame.js";
export { ByteQueue } from "./wire/byte-queue.js";
export { byLoad, loadBetween, usageReply, usageRequest } from "./cluster/usage.js";
export type { ClientLoad, ClientLoads, UsageFigures, WireUsage } from "./cluster/usage.js";
export { OP_KINDS, opNamesOf } from "./op-kinds.js";
export { WORDING } from "./wording.js";
export {
  QUOTA_LIMITS,
  QUOTA_NAME_BYTES_MAX,
  listPageReply,
  quotaChangeReply,
  quotaChangeRequest,
} from "./cluster/quotas.js";
export type {
  ListOp,
  ListPage,
  OwnedLeases,
  Owner,
  QuotaChange,
  QuotaFigures,
  QuotaLimit,
  QuotaOutcome,
  QuotaScope,
  QuotaStatus,
} from "./cluster/quotas.js";
export { quotaMessage, sharingMessage } from "./cluster/quota-messages.js";
export * from "./cluster/holders.js";
export { LEASE_DIGITS, namesLease } from "./lock-keys.js";
export { byteString, isCount } from "./wire/values.js";
