import type { ListOp, ListPage, Owner, QuotaOutcome } from "../cluster/quotas.js";
import type { PastReply } from "../history/past-replies.js";
import type { ClientLoads, WireUsage } from "../cluster/usage.js";
import type { AuthReply } from "../auth/auth.js";
import type { ErrorCode, ErrorFact } from "../error-codes.js";
import type { LeaderHint } from "../errors.js";
import type { FrameKeyValues, KeyValue } from "./key-value-columns.js";
import type { LeaderLeases } from "../cluster/leader-leases.js";
import type { MemberInfo } from "../cluster/members.js";
import type { Op, REPLY_ERROR } from "../op.js";
import type { RouteChange, StreamInfo } from "../model.js";

interface ReplyFields {
  readonly requestId: number;
}

/** Byte strings in all decoded replies are views into the frame (J). */
export interface PutReply extends ReplyFields {
  readonly op: typeof Op.put;
  readonly revision: number;
  /** The previous entry, or null if there was none or it was not requested. */
  readonly previous: KeyValue | null;
}
export interface GetReply extends ReplyFields {
  readonly op: typeof Op.get;
  /** The store revision of the read. */
  readonly revision: number;
  /** Null if the key does not exist, in which case the four numbers below are 0. */
  readonly value: Buffer | null;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: number;
}
export interface DeleteReply extends ReplyFields {
  readonly op: typeof Op.delete;
  /** The store revision after the deletion. It is unchanged if nothing was deleted. */
  readonly revision: number;
  readonly deleted: number;
  /** The deleted entries, if they were requested. */
  readonly previous: readonly KeyValue[];
}
export interface RangeFound {
  /** The entries in the requested order. The array is empty for a count-only read. */
  readonly entries: readonly KeyValue[];
  /** Whether keys were omitted because of the limit or the reply size. */
  readonly more: boolean;
  /** The total number of matching keys, or null if the node did not count them. */
  readonly count: number | null;
}
export interface RangeReply extends ReplyFields, Omit<RangeFound, "entries"> {
  readonly op: typeof Op.range;
  readonly entries: FrameKeyValues;
  /** The revision of the read. The client requests later pages at this revision. */
  readonly revision: number;
}

/** The result of one operation in the branch that ran. */
export type TxnOpResult =
  | { readonly kind: "put"; readonly previous: KeyValue | null }
  | { readonly kind: "delete"; readonly deleted: number; readonly previous: readonly KeyValue[] }
  | ({ readonly kind: "get" } & RangeFound)
  | { readonly kind: "increment"; readonly value: number }
  | ({ readonly kind: "append" } & Appended)
  | ({ readonly kind: "txn" } & TxnResult);

export interface TxnResult {
  /** Whether all compares held, so that the `then` branch ran. */
  readonly succeeded: boolean;
  /** One result for each operation of the branch that ran, in order. */
  readonly results: readonly TxnOpResult[];
}
export interface TxnReply extends ReplyFields, TxnResult {
  readonly op: typeof Op.txn;
  /** The store revision after the transaction. It increases by one if anything changed. */
  readonly revision: number;
}
export interface LeaseGrantReply extends ReplyFields {
  readonly op: typeof Op.leaseGrant;
  readonly lease: number;
  readonly ttlMs: number;
}
export interface LeaseRevokeReply extends ReplyFields {
  readonly op: typeof Op.leaseRevoke;
  /** The store revision after the lease's keys were deleted. */
  readonly revision: number;
  /** The number of keys that were attached to the lease. */
  readonly deleted: number;
}
export interface LeaseKeepAliveReply extends ReplyFields {
  readonly op: typeof Op.leaseKeepAlive;
  /** The renewed TTL of each lease in the request, or 0 if the lease does not exist. */
  readonly ttlsMs: readonly number[];
}
export interface LeaseTimeToLiveReply extends ReplyFields {
  readonly op: typeof Op.leaseTimeToLive;
  readonly ttlMs: number;
  readonly remainingMs: number;
  /** The attached keys. The array is empty if they were not requested. */
  readonly keys: readonly Uint8Array[];
}
/** A lease as the cluster sees it. */
export interface LeaseInfo {
  /** The lease's id. */
  readonly lease: number;
  /** How long the cluster keeps the lease after a renewal. */
  readonly ttlMs: number;
  /** The time until the lease expires, unless it is renewed. */
  readonly remainingMs: number;
  /** Who has granted the lease. Only root and the owner itself see this. A lease from before version 0.6.0 has none. */
  readonly owner?: Owner;
}
export interface LeaseListReply extends ReplyFields {
  readonly op: typeof Op.leaseList;
  readonly leases: readonly LeaseInfo[];
}
export interface SessionOpenReply extends ReplyFields {
  readonly op: typeof Op.sessionOpen;
  readonly session: number;
  readonly ttlMs: number;
}
export interface SessionCloseReply extends ReplyFields {
  readonly op: typeof Op.sessionClose;
}
export interface SessionKeepAliveReply extends ReplyFields {
  readonly op: typeof Op.sessionKeepAlive;
  readonly ttlMs: number;
}
export interface CompactReply extends ReplyFields {
  readonly op: typeof Op.compact;
  /** The oldest revision that can still be read. */
  readonly floor: number;
}
/** A range of keys and the group that holds it. */
export interface Route extends RouteChange {
  /** Starts at 1 and increases with every change to this route. */
  readonly version: number;
}
export interface CatalogReply extends ReplyFields {
  readonly op: typeof Op.catalog;
  readonly version: number;
  readonly routes: readonly Route[];
}
export interface CatalogChangeReply extends ReplyFields {
  readonly op: typeof Op.catalogChange;
  readonly version: number;
}
export interface WatchReply extends ReplyFields {
  readonly op: typeof Op.watch;
  /** The store revision when the watch started. A watch without `fromRevision` reports the revisions after it. */
  readonly revision: number;
}
export interface WatchCancelReply extends ReplyFields {
  readonly op: typeof Op.watchCancel;
}
export interface MemberListReply extends ReplyFields {
  readonly op: typeof Op.memberList;
  readonly members: readonly MemberInfo[];
}
export interface MemberChangeReply extends ReplyFields {
  readonly op: typeof Op.memberChange;
  readonly members: readonly MemberInfo[];
}
export interface LeaderTransferReply extends ReplyFields {
  readonly op: typeof Op.leaderTransfer;
  readonly leader: LeaderHint;
}
export interface LeaderLeasesReply extends ReplyFields {
  /** The reply to `leaderLeasesSet` describes the state after the change. */
  readonly op: typeof Op.leaderLeasesShow | typeof Op.leaderLeasesSet;
  readonly leases: LeaderLeases;
}

export interface IncrementReply extends ReplyFields {
  readonly op: typeof Op.increment;
  readonly revision: number;
  readonly value: number;
}
/** The appended records have the sequence numbers in [first, next). */
export interface Appended {
  readonly first: number;
  readonly next: number;
  readonly timestampMs: number;
}
export interface AppendReply extends ReplyFields, Appended {
  readonly op: typeof Op.append;
  readonly revision: number;
}
export interface StreamChangeReply extends ReplyFields {
  readonly op: typeof Op.streamChange;
  readonly revision: number;
  /** Whether the stream existed before the change. */
  readonly existed: boolean;
  /** The stream after the change, or null after a deletion. */
  readonly stream: StreamInfo | null;
}
export interface StreamInfoReply extends ReplyFields {
  readonly op: typeof Op.streamInfo;
  /** The store revision that `stream` describes. Read the stream's chunks at this revision. */
  readonly revision: number;
  readonly stream: StreamInfo | null;
  /** The first sequence number of the chunk that the seek found, or the stream's `next` if it found none. */
  readonly chunk: number;
}
export interface StreamListReply extends ReplyFields {
  readonly op: typeof Op.streamList;
  readonly revision: number;
  readonly more: boolean;
  /** The streams, sorted by name. */
  readonly streams: readonly StreamInfo[];
}
export interface RevisionRaiseReply extends ReplyFields {
  readonly op: typeof Op.revisionRaise;
  readonly revision: number;
}
export interface ExpiringKey {
  readonly key: Uint8Array;
  /** The time until the key expires, or 0 if its deletion is already due. */
  readonly remainingMs: number;
}
export interface KeyTimeToLiveReply extends ReplyFields {
  readonly op: typeof Op.keyTimeToLive;
  readonly exists: boolean;
  /** Null if the key is missing or does not expire. */
  readonly remainingMs: number | null;
}
export interface ExpiryListReply extends ReplyFields {
  readonly op: typeof Op.expiryList;
  /** The keys, soonest to expire first. */
  readonly keys: readonly ExpiringKey[];
  /** The cursor of the next page, or null on the last page. */
  readonly next: Uint8Array | null;
}

/** An error that a node sends in reply to a request or to end a watch. */
export interface Refusal extends Readonly<Record<ErrorFact, number | null>> {
  readonly code: ErrorCode;
  readonly retryable: boolean;
  readonly message: string;
  readonly leader: LeaderHint | null;
  readonly retryAfterMs: number | null;
  readonly limit: number | null;
  /** Set only for APPEND_CONDITION: the stream's next sequence number and its fence. */
  readonly nextSeq?: number;
  readonly fence?: string | null;
}
export interface ErrorReply extends ReplyFields, Refusal {
  readonly op: typeof REPLY_ERROR;
}

export interface UsageReply extends ReplyFields {
  readonly op: typeof Op.usage;
  readonly report: WireUsage | ClientLoads;
}

export type Reply =
  | PutReply
  | GetReply
  | DeleteReply
  | RangeReply
  | TxnReply
  | LeaseGrantReply
  | LeaseRevokeReply
  | LeaseKeepAliveReply
  | LeaseTimeToLiveReply
  | LeaseListReply
  | SessionOpenReply
  | SessionCloseReply
  | SessionKeepAliveReply
  | CompactReply
  | CatalogReply
  | CatalogChangeReply
  | WatchReply
  | WatchCancelReply
  | MemberListReply
  | MemberChangeReply
  | LeaderTransferReply
  | LeaderLeasesReply
  | IncrementReply
  | AppendReply
  | StreamChangeReply
  | StreamInfoReply
  | StreamListReply
  | RevisionRaiseReply
  | ExpiryListReply
  | KeyTimeToLiveReply
  | AuthReply
  | PastReply
  | UsageReply
  | (ReplyFields & { readonly op: typeof Op.quotaChange } & QuotaOutcome)
  | (ReplyFields & { readonly op: ListOp } & ListPage<unknown>)
  | ErrorReply;
