// The data model shared by clients and the state machine. This file contains only types, so that the state machine can
// use it without loading the protocol.
import type { KeyRange } from "@raftkv/base";

export type { KeyRange };

/** How a condition compares a key's property with its operand. */
export type CompareRelation = "=" | "!=" | "<" | ">";
/** The numeric property that a condition tests. "create" and "mod" are the key's two revisions. */
export type CompareNumberTarget = "version" | "create" | "mod" | "lease";
export type CompareTarget = "value" | CompareNumberTarget;

/**
 * A condition for a transaction's `if`, from `compare`. It must hold for every key in the range. If the range has no
 * keys, a numeric target counts as 0, and a comparison of the value fails.
 */
export type Compare =
  | {
      readonly range: KeyRange;
      readonly target: "value";
      readonly relation: CompareRelation;
      readonly operand: Uint8Array;
    }
  | {
      readonly range: KeyRange;
      readonly target: CompareNumberTarget;
      readonly relation: CompareRelation;
      readonly operand: number;
    };

/** The parameters of a range read, inside or outside a transaction. The revision bounds are inclusive. */
export interface RangeSelection {
  readonly range: KeyRange;
  /** The maximum number of keys, or 0 for no limit. */
  readonly limit: number;
  readonly order: "ascending" | "descending";
  /** Whether to return the keys with empty values. */
  readonly keysOnly: boolean;
  /** Whether to return only the number of keys. */
  readonly countOnly: boolean;
  readonly minModRevision: number;
  /** 0 means no upper bound. */
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  /** 0 means no upper bound. */
  readonly maxCreateRevision: number;
}

export interface TxnPut {
  readonly kind: "put";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The lease to attach the key to, or 0. */
  readonly lease: number;
  /** Whether to return the previous entry. */
  readonly wantPrevious: boolean;
  /** Absent for a plain put. */
  readonly extra?: PutExtra;
}
export interface PutExtra {
  /** The key's time to live, or 0 for none. It cannot be combined with a lease. */
  readonly ttlMs: number;
  /** Whether to keep the current value. The key must exist. */
  readonly keepValue: boolean;
  /** Whether to keep the current lease or expiry time. The key must exist. */
  readonly keepLease: boolean;
  /**
   * A put is normally rejected if its key has the form in which streams store their records. This flag allows such a
   * key, as long as no stream of that name exists. Imports set this flag.
   */
  readonly anyKey: boolean;
}
/** Adds to the decimal number in a key. A missing key counts as 0. */
export interface TxnIncrement {
  readonly kind: "increment";
  readonly key: Uint8Array;
  /** A positive or negative safe integer. */
  readonly by: number;
  /** The TTL to use if the increment creates the key, or 0. */
  readonly ttlMs: number;
}
/** Appends records to a stream as one chunk, creating the stream if needed. */
export interface TxnAppend {
  readonly kind: "append";
  readonly name: Uint8Array;
  /** One or more records, encoded by `encodeRecords`. */
  readonly records: Uint8Array;
  /** The sequence number that the first record must get, or null for any. */
  readonly matchSeq: number | null;
  /** The fencing token, which is empty if there is none. */
  readonly fence: Uint8Array;
  /** The client's timestamp, which is capped at the leader's time. With null, the leader's time is used. */
  readonly timestampMs: number | null;
}
export interface TxnDelete {
  readonly kind: "delete";
  readonly range: KeyRange;
  readonly wantPrevious: boolean;
}
export interface TxnGet extends RangeSelection {
  readonly kind: "get";
  /** Absent for a plain get. */
  readonly extra?: GetExtra;
}
export type SortTarget = "key" | "version" | "create" | "mod" | "value";
export interface GetExtra {
  /** The revision to read, or 0 for the current state including the transaction's earlier writes. */
  readonly revision: number;
  /** The field that `order` sorts by. Ties are sorted by ascending key. */
  readonly sortBy: SortTarget;
  /** Whether to count the whole range, ignoring the limit and the revision bounds, as etcd does. */
  readonly countAll: boolean;
}
/**
 * As in etcd, all compares, including nested ones, see the state before the outermost transaction. Reads see the
 * transaction's earlier writes.
 */
export interface Txn {
  /** If all compares hold, `then` runs. Otherwise `else` runs. */
  readonly compares: readonly Compare[];
  readonly then: readonly TxnOp[];
  readonly else: readonly TxnOp[];
}
export interface NestedTxn extends Txn {
  readonly kind: "txn";
}
export type TxnOp = TxnPut | TxnDelete | TxnGet | NestedTxn | TxnIncrement | TxnAppend;

/** One route of a new catalog. */
export interface RouteChange {
  /** The id of an existing route, or 0 for a new one. */
  readonly routeId: number;
  /** The first key of the route's range. */
  readonly start: Uint8Array;
  /** The key before which the range ends. Null means no upper bound. */
  readonly end: Uint8Array | null;
  /** The Raft group that holds the range. */
  readonly groupId: number;
}

/** The settings of a stream. A value of 0 means no limit. */
export interface StreamSettings {
  /** The leader trims records that are older than this. */
  readonly keepMs: number;
  /** The leader trims whole batches to stay within this size, but never trims the newest one. */
  readonly keepBytes: number;
  /** The leader trims the oldest records to keep this many. */
  readonly keepRecords: number;
  /** The leader deletes the stream once it has been empty for this long. */
  readonly deleteEmptyMs: number;
  /** If true and a fence is set, an append without a fencing token is rejected too. */
  readonly requireFence: boolean;
}

/** A stream's state and settings, with its name and fence as bytes. */
export interface StreamInfo extends StreamSettings {
  /** The stream's name. */
  readonly name: Uint8Array;
  /** An id that differs from that of every earlier stream with this name. */
  readonly id: number;
  /** The sequence number of the oldest retained record, or `next` if the stream is empty. */
  readonly first: number;
  /** The sequence number that the next record will get. */
  readonly next: number;
  /** The encoded size of the retained records, including any trimmed records in the oldest batch. */
  readonly bytes: number;
  /** The timestamp of the oldest record, or 0 if the stream is empty. */
  readonly firstTimestampMs: number;
  /** The timestamp of the last append, or 0 if there was none. */
  readonly lastTimestampMs: number;
  /** The fencing token, which is empty if there is none. */
  readonly fence: Uint8Array;
}

export type StreamChange =
  | {
      readonly kind: "create";
      /** Omitted settings are left unchanged. */
      readonly settings: Partial<StreamSettings>;
      readonly ifExists: "update" | "refuse";
      /** The sequence number of the first record, if the stream is new. */
      readonly startSeq: number;
    }
  /** Sets the fence, or clears it if `fence` is empty. A missing stream is created. */
  | { readonly kind: "fence"; readonly fence: Uint8Array }
  /** Removes the records below `seq`. */
  | { readonly kind: "trim"; readonly seq: number }
  | { readonly kind: "delete" };

/** Selects the chunk that contains a sequence number, or the first chunk at or after a time. */
export interface StreamSeek {
  readonly by: "seq" | "time";
  readonly at: number;
}

/** A role's access to a range of keys. */
export interface Permission {
  /** What the role may do. */
  readonly access: "read" | "write" | "readwrite" | "append";
  /** The keys that it may do this with. */
  readonly range: KeyRange;
}

/** Who made a change. */
export interface Author {
  // Upholds A10.
  /**
   * "client", or the cluster's own reason: a key or lease expired, or a stream was trimmed. It is "hidden" if another
   * user made the change and the reader is not root.
   */
  readonly kind: "client" | "expiry" | "leaseExpiry" | "streamUpkeep" | "hidden";
  /** The user, if the client had logged in. */
  readonly user: string | null;
  /** The name that the client gave itself. It is null, like the address, if the cluster does not know the client. */
  readonly client: string | null;
  /** The client's address. */
  readonly address: string | null;
}

export interface HistoryQuery {
  readonly range: KeyRange;
  readonly fromRevision: number;
  /** The newest revision to list, or 0 for the current one. */
  readonly toRevision: number;
  readonly limit: number;
  /** Whether to list only the deletions that are their keys' last changes. */
  readonly isDeleted: boolean;
  /** Lists only one author's changes, or leaves out the keys of queues and locks. */
  readonly filter?: { readonly by: string | null; readonly isFolded: boolean };
}

/** One revision's changes to the keys of a range. */
export interface RevisionSummary {
  readonly revision: number;
  /** It is null, like the author, for a change from before log format 8. */
  readonly timeMs: number | null;
  readonly isTimeApproximate: boolean;
  readonly author: Author | null;
  readonly puts: number;
  readonly deletes: number;
  /** The first few of the changed keys. */
  readonly keys: readonly Uint8Array[];
}

/**
 * One page of a range's history. Pages divide the keys, not the revisions: this one lists, newest first, the latest
 * revisions that changed the keys below `next`. The next page starts at that key, and `next` is null on the last one.
 */
export interface HistoryPage {
  /** The `toRevision` for the next page, so that all pages describe the same moment. */
  readonly revision: number;
  /** The compaction floor, below which the history is gone. */
  readonly floor: number;
  readonly revisions: readonly RevisionSummary[];
  /** It is set if the filter has left out a key of a queue or lock. */
  readonly hasFolded?: true;
  readonly next: Uint8Array | null;
}

/** The result of looking up a time in the history. */
export interface Moment {
  /** The last revision up to the time. If the time is too early, it is the last revision whose time is unknown. */
  readonly revision: number;
  readonly isTooEarly: boolean;
  /** The time of the next change, or null if there is none. */
  readonly nextMs: number | null;
}

/** Selects the changes in a range that an undo reverts. */
export interface UndoQuery {
  readonly range: KeyRange;
  /** The revision to revert. With 0, the other fields select deletions, of which each key's last one counts. */
  readonly revision: number;
  readonly fromRevision: number;
  /** The newest revision to revert, or 0 for the current one. */
  readonly toRevision: number;
  /** A user, client name or address, or null for every author. */
  readonly by: string | null;
  /**
   * Allows *runs*, which are series of changes to one key that are reverted together (F17). Without a `revision`, the
   * query then selects puts as well as deletions, and also what earlier undos wrote, unless `keepsUndos` is set.
   */
  readonly runs?: { readonly keepsUndos: boolean };
}

/** A key's change at one revision. */
export interface KeyChange {
  readonly key: Uint8Array;
  readonly revision: number;
  /** If set, this entry stands for all changes of the key from `revision` to `last`. */
  readonly last?: number;
}

/** An undo skips a key (F14, F15) unless its verdict is "restore" or "done". */
export type UndoVerdict =
  | "restore"
  | "done"
  | "changed"
  | "expired"
  | "lease"
  | "stream"
  | "compacted"
  | "denied";

/** `bytes` is the size of the values that the undo reads for this key. */
export interface CheckedChange extends KeyChange {
  readonly verdict: UndoVerdict;
  readonly bytes: number;
}

export interface UndoPage {
  /** The `toRevision` for the next page. */
  readonly revision: number;
  readonly changes: readonly CheckedChange[];
  readonly next: Uint8Array | null;
}

export interface Undo {
  readonly kind: "undo";
  /** The keys are ascending. */
  readonly changes: readonly KeyChange[];
  /** Without this, nothing is written if any key is skipped. */
  readonly isPartial: boolean;
}

export interface UndoOutcome {
  readonly revision: number;
  /** One verdict for each change. */
  readonly verdicts: readonly UndoVerdict[];
}
