// The data model that a client asks in and the state machine carries out: ranges, compares, transactions, routes.
// It has types alone, so the state machine shares it without loading anything of the protocol.

/** Keys in [start, end), in byte order. */
export interface KeyRange {
  readonly start: Uint8Array;
  /** Null: no upper bound. */
  readonly end: Uint8Array | null;
}

export type CompareRelation = "=" | "!=" | "<" | ">";
export type CompareNumberTarget = "version" | "create" | "mod" | "lease";
export type CompareTarget = "value" | CompareNumberTarget;

/**
 * Holds when it does for every key in the range. Where no key is, the numbers are taken for 0, and a compare of values
 * does not hold, whatever its relation.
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

/** What a range asks for, in a transaction and outside. The bounds on revisions include them. */
export interface RangeSelection {
  readonly range: KeyRange;
  /** Most keys that are wanted; 0: no limit. */
  readonly limit: number;
  readonly order: "ascending" | "descending";
  /** Values come back empty. */
  readonly keysOnly: boolean;
  /** Only the number of keys comes back. */
  readonly countOnly: boolean;
  readonly minModRevision: number;
  /** 0: no upper bound. */
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  /** 0: no upper bound. */
  readonly maxCreateRevision: number;
}

export interface TxnPut {
  readonly kind: "put";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The lease that the key is attached to; 0: none. */
  readonly lease: number;
  /** Whether the result has the key-value that was there before. */
  readonly wantPrevious: boolean;
  /** Absent from a plain put, which every version understands. */
  readonly extra?: PutExtra;
}
export interface PutExtra {
  /** The key ends by itself after this much log time; 0: it does not. Not beside a lease. */
  readonly ttlMs: number;
  /** The key must be there, and keeps its value. */
  readonly keepValue: boolean;
  /** The key must be there, and keeps its lease or its due time. */
  readonly keepLease: boolean;
  /** The key may have the shape of a chunk's, unless a stream has that name. An import brings old keys back so. */
  readonly anyKey: boolean;
}
/** Adds to the decimal number that a key holds. An absent key counts as 0. */
export interface TxnIncrement {
  readonly kind: "increment";
  readonly key: Uint8Array;
  /** A safe integer of either sign. */
  readonly by: number;
  /** Counts only if the increment creates the key; 0: none. */
  readonly ttlMs: number;
}
/** Appends records to a stream, as one chunk. It creates a stream that is not there. */
export interface TxnAppend {
  readonly kind: "append";
  readonly name: Uint8Array;
  /** At least one record, as `encodeRecords` writes them. */
  readonly records: Uint8Array;
  /** The number that the first record must get; null: any. */
  readonly matchSeq: number | null;
  /** Empty: none. */
  readonly fence: Uint8Array;
  /** The client's own time; null asks for the leader's. In the log it is the earlier of both. */
  readonly timestampMs: number | null;
}
export interface TxnDelete {
  readonly kind: "delete";
  readonly range: KeyRange;
  readonly wantPrevious: boolean;
}
export interface TxnGet extends RangeSelection {
  readonly kind: "get";
  /** Absent from a plain get, which every version understands. */
  readonly extra?: GetExtra;
}
export type SortTarget = "key" | "version" | "create" | "mod" | "value";
export interface GetExtra {
  /** The revision to read; 0: the present, with the transaction's writes so far. */
  readonly revision: number;
  /** What `order` is about. Entries that are equal in it come by ascending key. */
  readonly sortBy: SortTarget;
  /** The count is that of the whole range, whatever the limit and the bounds on revisions, as in etcd. */
  readonly countAll: boolean;
}
/**
 * As in etcd, every compare, of nested transactions too, is judged by what was there before the outermost transaction.
 * Reads see the writes before them.
 */
export interface Txn {
  /** All must hold for `then` to be carried out, else `else` is. */
  readonly compares: readonly Compare[];
  readonly then: readonly TxnOp[];
  readonly else: readonly TxnOp[];
}
export interface NestedTxn extends Txn {
  readonly kind: "txn";
}
export type TxnOp = TxnPut | TxnDelete | TxnGet | NestedTxn | TxnIncrement | TxnAppend;

/** One route of the whole catalog as it is to be. */
export interface RouteChange {
  /** Of a route that there is; 0 for a new one. */
  readonly routeId: number;
  readonly start: Uint8Array;
  /** Null: no upper bound. */
  readonly end: Uint8Array | null;
  readonly groupId: number;
}

/** A number that is 0 sets no limit. */
export interface StreamSettings {
  /** The leader trims records that are older than this. */
  readonly keepMs: number;
  /** The leader trims whole chunks, but never the newest, until the records take no more than this. */
  readonly keepBytes: number;
  readonly keepRecords: number;
  /** The leader deletes the stream once it has been empty for this long. */
  readonly deleteEmptyMs: number;
  /** While a fence is set, appends that carry none are refused too. */
  readonly requireFence: boolean;
}

export interface StreamInfo extends StreamSettings {
  readonly name: Uint8Array;
  /** Differs from that of every earlier stream of this name. */
  readonly id: number;
  /** The number of the oldest record that is not trimmed; `next` if there is none. */
  readonly first: number;
  readonly next: number;
  /** What the encoded records take, from the chunk that holds `first` on. */
  readonly bytes: number;
  /** 0 while the stream is empty. */
  readonly firstTimestampMs: number;
  /** 0 before the first append. */
  readonly lastTimestampMs: number;
  /** Empty: none. */
  readonly fence: Uint8Array;
}

export type StreamChange =
  | {
      readonly kind: "create";
      /** Those that are left out stay as they are. */
      readonly settings: Partial<StreamSettings>;
      readonly ifExists: "update" | "refuse";
      /** The number of the first record, if the stream is new. */
      readonly startSeq: number;
    }
  /** An empty fence clears it. A stream that is not there is created. */
  | { readonly kind: "fence"; readonly fence: Uint8Array }
  /** Records below `seq` go. */
  | { readonly kind: "trim"; readonly seq: number }
  | { readonly kind: "delete" };

/** Asks for the chunk that holds a number, or for the first one at or after a time. */
export interface StreamSeek {
  readonly by: "seq" | "time";
  readonly at: number;
}

/** What a role may do with the keys of a range. */
export interface Permission {
  readonly access: "read" | "write" | "readwrite";
  readonly range: KeyRange;
}
