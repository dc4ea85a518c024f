import type { ListOp, QuotaChange } from "../cluster/quotas.js";
import type {
  HistoryQuery,
  KeyRange,
  TxnPut,
  RangeSelection,
  RouteChange,
  StreamChange,
  StreamSeek,
  Txn,
  TxnAppend,
  TxnIncrement,
  Undo,
  UndoQuery,
} from "../model.js";
import type { AuthRequest } from "../auth/auth.js";
import type { MembersChange } from "../cluster/members.js";
import type { Op } from "../op.js";

interface RequestFields {
  /**
   * An increasing id, starting at 1, which the reply echoes. A client never reuses an id for another request. A resent
   * write keeps its id, even on a new connection, so that the session can detect the duplicate (F3).
   */
  readonly requestId: number;
  /** How long the client will wait, counted from the request's arrival, or 0 if unspecified. */
  readonly deadlineMs: number;
}

/** Byte strings in all decoded requests are views into the frame, so copy any that you retain (J). */
export interface PutRequest extends RequestFields, Omit<TxnPut, "kind"> {
  readonly op: typeof Op.put;
}
export interface GetRequest extends RequestFields {
  readonly op: typeof Op.get;
  readonly key: Uint8Array;
  /** If false, the node answers from its local state, which may be stale. */
  readonly linearizable: boolean;
  /** The revision to read, or 0 for the latest. */
  readonly revision: number;
}
export interface DeleteRequest extends RequestFields {
  readonly op: typeof Op.delete;
  readonly range: KeyRange;
  readonly wantPrevious: boolean;
}
export interface RangeRequest extends RequestFields, RangeSelection {
  readonly op: typeof Op.range;
  readonly linearizable: boolean;
  /** The revision to read, or 0 for the latest. */
  readonly revision: number;
}
export interface TxnRequest extends RequestFields, Txn {
  readonly op: typeof Op.txn;
  /** The id of the session's write that must be applied first, or 0. */
  readonly predecessor: number;
}
export interface LeaseGrantRequest extends RequestFields {
  readonly op: typeof Op.leaseGrant;
  /** A client-chosen lease id, which is a non-zero signed 64-bit integer. */
  readonly id?: bigint;
  readonly ttlMs: number;
}
export interface LeaseRevokeRequest extends RequestFields {
  readonly op: typeof Op.leaseRevoke;
  readonly lease: number;
}
export interface LeaseKeepAliveRequest extends RequestFields {
  readonly op: typeof Op.leaseKeepAlive;
  readonly leases: readonly number[];
}
export interface LeaseTimeToLiveRequest extends RequestFields {
  readonly op: typeof Op.leaseTimeToLive;
  readonly lease: number;
  readonly withKeys: boolean;
}
export interface LeaseListRequest extends RequestFields {
  readonly op: typeof Op.leaseList;
}
export interface SessionOpenRequest extends RequestFields {
  readonly op: typeof Op.sessionOpen;
  readonly ttlMs: number;
}
/** This request and `SessionKeepAliveRequest` apply to the session that their frame names. */
export interface SessionCloseRequest extends RequestFields {
  readonly op: typeof Op.sessionClose;
}
export interface SessionKeepAliveRequest extends RequestFields {
  readonly op: typeof Op.sessionKeepAlive;
}
export interface CompactRequest extends RequestFields {
  readonly op: typeof Op.compact;
  /** The oldest revision that must stay readable. */
  readonly revision: number;
}
export interface CatalogRequest extends RequestFields {
  readonly op: typeof Op.catalog;
}

export interface CatalogChangeRequest extends RequestFields {
  readonly op: typeof Op.catalogChange;
  readonly expectedVersion: number;
  readonly routes: readonly RouteChange[];
}
export interface WatchRequest extends RequestFields {
  readonly op: typeof Op.watch;
  /** A client-chosen id that identifies the watch on this connection. */
  readonly watchId: number;
  readonly range: KeyRange;
  /** The first revision to report, or 0 for future changes only. */
  readonly fromRevision: number;
  readonly wantPrevious: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly progress: boolean;
}
export interface WatchCancelRequest extends RequestFields {
  readonly op: typeof Op.watchCancel;
  readonly watchId: number;
}

export interface MemberListRequest extends RequestFields {
  readonly op: typeof Op.memberList;
  /** If false, the node answers from its local state, which may be stale. */
  readonly linearizable: boolean;
}
export interface MemberChangeRequest extends RequestFields {
  readonly op: typeof Op.memberChange;
  readonly change: MembersChange;
}
export interface LeaderTransferRequest extends RequestFields {
  readonly op: typeof Op.leaderTransfer;
  /** The name of the new leader, or null to let the current leader choose. */
  readonly to: string | null;
}
export interface LeaderLeasesShowRequest extends RequestFields {
  readonly op: typeof Op.leaderLeasesShow;
}
export interface LeaderLeasesSetRequest extends RequestFields {
  readonly op: typeof Op.leaderLeasesSet;
  /** Null turns leases off. */
  readonly marginPercent: number | null;
}

export interface IncrementRequest extends RequestFields {
  readonly op: typeof Op.increment;
  readonly increment: TxnIncrement;
}
export interface AppendRequest extends RequestFields {
  readonly op: typeof Op.append;
  readonly append: TxnAppend;
  /** See `TxnRequest.predecessor`. */
  readonly predecessor: number;
}
export interface StreamChangeRequest extends RequestFields {
  readonly op: typeof Op.streamChange;
  readonly name: Uint8Array;
  readonly change: StreamChange;
}
export interface StreamInfoRequest extends RequestFields {
  readonly op: typeof Op.streamInfo;
  readonly name: Uint8Array;
  readonly linearizable: boolean;
  readonly seek: StreamSeek;
}
export interface StreamListRequest extends RequestFields {
  readonly op: typeof Op.streamList;
  readonly prefix: Uint8Array;
  /** The last name of the previous page. */
  readonly after: Uint8Array | null;
  /** The maximum number of streams, or 0 for as many as fit in a reply. */
  readonly limit: number;
  readonly linearizable: boolean;
}
export interface RevisionRaiseRequest extends RequestFields {
  readonly op: typeof Op.revisionRaise;
  /** The store's revision is raised to this value if it is lower. */
  readonly revision: number;
  /** Whether to compact all earlier revisions. */
  readonly compact: boolean;
}
export interface KeyTimeToLiveRequest extends RequestFields {
  readonly op: typeof Op.keyTimeToLive;
  readonly key: Uint8Array;
}
export interface ExpiryListRequest extends RequestFields {
  readonly op: typeof Op.expiryList;
  /** The `next` cursor of the previous page. */
  readonly after: Uint8Array | null;
  /** Lists the keys of a range as they were at a revision, in key order. `next` is then the start of the rest. */
  readonly past?: { readonly range: KeyRange; readonly revision: number };
}

/** A read of the history. */
export type PastRequest = RequestFields &
  (
    | { readonly op: typeof Op.history; readonly query: HistoryQuery }
    | { readonly op: typeof Op.revisionAt; readonly timeMs: number }
    | { readonly op: typeof Op.undoCheck; readonly query: UndoQuery }
  );
export interface UndoRequest extends RequestFields {
  readonly op: typeof Op.undo;
  readonly undo: Undo;
}

export interface QuotaChangeRequest extends RequestFields {
  readonly op: typeof Op.quotaChange;
  readonly change: QuotaChange;
}
export interface ListPageRequest extends RequestFields {
  readonly op: ListOp;
  readonly from: number;
}
export interface UsageRequest extends RequestFields {
  readonly op: typeof Op.usage;
  /** Null asks for the clients instead of the folders. */
  readonly prefix: Uint8Array | null;
  readonly exact: boolean;
}

export type ClientRequest =
  | PastRequest
  | UndoRequest
  | AuthRequest
  | IncrementRequest
  | AppendRequest
  | StreamChangeRequest
  | StreamInfoRequest
  | StreamListRequest
  | RevisionRaiseRequest
  | ExpiryListRequest
  | KeyTimeToLiveRequest
  | PutRequest
  | GetRequest
  | DeleteRequest
  | RangeRequest
  | TxnRequest
  | LeaseGrantRequest
  | LeaseRevokeRequest
  | LeaseKeepAliveRequest
  | LeaseTimeToLiveRequest
  | LeaseListRequest
  | SessionOpenRequest
  | SessionCloseRequest
  | SessionKeepAliveRequest
  | CompactRequest
  | CatalogRequest
  | CatalogChangeRequest
  | WatchRequest
  | WatchCancelRequest
  | MemberListRequest
  | MemberChangeRequest
  | LeaderTransferRequest
  | LeaderLeasesShowRequest
  | LeaderLeasesSetRequest
  | UsageRequest
  | QuotaChangeRequest
  | ListPageRequest;

/** An invalid request that the node must reject. The rest of its frame is unaffected. */
export interface RefusedRequest {
  readonly requestId: number;
  readonly code: "INVALID_ARGUMENT" | "TOO_LARGE";
  readonly message: string;
  /** For TOO_LARGE, the limit, in the unit that the message names. */
  readonly limit: number | null;
}

export interface SessionPlace {
  readonly session: number;
  /** The session's writes with a lower id have all been answered, so their results may be discarded (F3). */
  readonly answeredBelow: number;
}

export interface ClientFrame {
  /** If null, the requests have no session and their writes are not deduplicated. */
  readonly session: SessionPlace | null;
  readonly requests: readonly ClientRequest[];
  readonly refused: readonly RefusedRequest[];
}
