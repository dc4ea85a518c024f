/**
 * A history records the clients' requests and responses, and is the input of every checker. Each operation is a flat
 * object that survives a JSON round trip. `tests/jepsen-lite/src/check/README.md` describes the format.
 */

/** The value of a register or key. Null means that it was never written or was deleted. */
export type Value = string | number | boolean | null;

/**
 * - `ok`: the operation took effect exactly once between `call` and `return`, and its response fields are valid.
 *   A conditional operation whose condition was false is also `ok` (`swapped: false`).
 * - `fail`: the operation certainly had no effect. Observing its value is an anomaly.
 * - `unknown`: the operation may take effect at any time after `call`, or never (C1). Its response fields are ignored.
 */
export type Outcome = "ok" | "fail" | "unknown";

interface Base {
  /** The client. It sends one request at a time, but may move on after an `unknown` outcome. */
  readonly process: number;
  readonly key: string;
  /** The position of the call in the total order of all calls and returns. It is a counter, not a timestamp. */
  readonly call: number;
  /** The position of the response in the same order, or null if the outcome is `unknown`. */
  readonly return: number | null;
  readonly outcome: Outcome;
}

export interface Read extends Base {
  readonly op: "read";
  readonly value: Value;
}
export interface Write extends Base {
  readonly op: "write";
  readonly value: Value;
}
export interface CompareAndSet extends Base {
  readonly op: "cas";
  readonly expected: Value;
  readonly value: Value;
  /** The response: true if the register held `expected` and was updated. */
  readonly swapped: boolean | null;
}
export type RegisterOperation = Read | Write | CompareAndSet;

export interface Get extends Base {
  readonly op: "get";
  /** The value that was read, or null if the key was missing. */
  readonly value: string | null;
  /** This field and the next two are optional in the response. A null field was not reported and is not checked. */
  readonly modRevision: number | null;
  readonly createRevision: number | null;
  /** The number of puts since the key was created, starting at 1. */
  readonly version: number | null;
}
export interface Put extends Base {
  readonly op: "put";
  readonly value: string;
  /** The revision that this put created, or null if it was not reported. */
  readonly revision: number | null;
}
export interface Delete extends Base {
  readonly op: "delete";
  /** The response: true if the key existed. Null if it was not reported. */
  readonly deleted: boolean | null;
  /** The revision of the delete, or the current revision if the key was missing. Null if it was not reported. */
  readonly revision: number | null;
}
export type KvOperation = Get | Put | Delete;

/** Appends to a string. A missing key counts as the empty string. */
export interface Append extends Base {
  readonly op: "append";
  readonly value: string;
}
export type StringOperation = Get | Put | Delete | Append;

/** An element of a list or a set. */
export type Element = string | number;
/** One step of a transaction: an append to a list or a read of it. `elements` is null if no response arrived. */
export type Step =
  | readonly ["append", key: string, element: Element]
  | readonly ["read", key: string, elements: readonly Element[] | null];
/** A transaction over several lists. Its `key` names the store that holds them. */
export interface Transaction extends Base {
  readonly op: "txn";
  /** The steps in execution order. The elements of read steps come from the response. */
  readonly steps: readonly Step[];
}

export interface Add extends Base {
  readonly op: "add";
  readonly value: string | number;
}
export interface Members extends Base {
  readonly op: "members";
  /** The response: all elements of the set, each once. */
  readonly values: readonly (string | number)[];
}
export type SetOperation = Add | Members;

export interface Increment extends Base {
  readonly op: "increment";
  /** The amount, which may be negative but not zero. */
  readonly by: number;
  /** The total just after this increment, or null if it was not reported. */
  readonly total: number | null;
}
export interface Total extends Base {
  readonly op: "total";
  readonly total: number | null;
}
export type CounterOperation = Increment | Total;

export type Balances = Readonly<Record<string, number>>;
export interface Transfer extends Base {
  readonly op: "transfer";
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  /** The response: false if the source account had insufficient funds. Null if it was not reported. */
  readonly done: boolean | null;
}
export interface ReadBalances extends Base {
  readonly op: "balances";
  /** The response: a consistent snapshot of all accounts. */
  readonly balances: Balances | null;
}
export type BankOperation = Transfer | ReadBalances;

/** Appends an element to the log `key`, without waiting for the responses to the appender's earlier elements. */
export interface Submit extends Base {
  readonly op: "submit";
  readonly appender: string;
  /** The appender's sequence number for this element, starting at 1. */
  readonly sequence: number;
}
export interface ReadLog extends Base {
  readonly op: "log";
  /** The response: all elements of the log, in order. */
  readonly entries: readonly (readonly [appender: string, sequence: number])[] | null;
}
export type AppenderOperation = Submit | ReadLog;

export interface Acquire extends Base {
  readonly op: "acquire";
  /** The response: the fencing token, or null if another client holds the lock. */
  readonly token: number | null;
}
export interface Release extends Base {
  readonly op: "release";
  readonly token: number;
}
/** An access to the resource that the lock protects. The resource checks the fencing token. */
export interface Guarded extends Base {
  readonly op: "guarded";
  readonly token: number;
  /** The response: true if the resource accepted the token. */
  readonly accepted: boolean | null;
}
export type LockOperation = Acquire | Release | Guarded;

/** Lease operations also record times from one monotonic clock. The times are used for durations, not for order. */
interface Timed extends Base {
  readonly callMs: number;
  /** Null whenever `return` is null. */
  readonly returnMs: number | null;
}
/** Grants the lease named by `key`. */
export interface Grant extends Timed {
  readonly op: "grant";
  readonly ttlMs: number;
}
export interface Renew extends Timed {
  readonly op: "renew";
  /** The response: true if the lease still existed. Null if it was not reported. */
  readonly found: boolean | null;
}
export interface Revoke extends Timed {
  readonly op: "revoke";
}
/** Checks whether the lease, or a key attached to it, still exists. */
export interface Alive extends Timed {
  readonly op: "alive";
  readonly alive: boolean | null;
}
export type LeaseOperation = Grant | Renew | Revoke | Alive;

/** A key and its new value, which is null for a delete. */
export type Change = readonly [key: string, value: string | null];
/** A transaction of puts and deletes that share one revision. Its `key` names the store. */
export interface ChangeTogether extends Base {
  readonly op: "change";
  readonly changes: readonly Change[];
  /** The revision that the transaction created, or null if it was not reported. */
  readonly revision: number | null;
}
/** A message that a watch received: the changes of one revision, or a progress notification. */
export type WatchMessage =
  | { readonly revision: number; readonly changes: readonly Change[] }
  | { readonly progress: number };
/** One watch stream, from open to close. A resumed watch consists of several streams with the same `watcher`. */
export interface Watch extends Base {
  readonly op: "watch";
  readonly watcher: string;
  /** The watched keys are [start, end) in JavaScript string order. A null `end` means no upper bound. */
  readonly start: string;
  readonly end: string | null;
  /** The first revision requested. */
  readonly from: number;
  /** The response: the messages in the order in which they arrived. */
  readonly received: readonly WatchMessage[] | null;
}
export type WatchOperation = Put | Delete | ChangeTogether | Watch;

/** Atomically appends records to the stream `key`. Record bodies must be unique within a stream. */
export interface Publish extends Base {
  readonly op: "publish";
  readonly bodies: readonly string[];
  /** The name of a writer that pipelines its appends, which must then be stored in call order. Otherwise null. */
  readonly writer: string | null;
  /** `matchSeq` and `fence` are the append's conditions, and are null if unused. */
  readonly matchSeq: number | null;
  readonly fence: string | null;
  /** The response: the sequence number of the first record, or null if a condition failed. */
  readonly first: number | null;
}
export type NumberedRecord = readonly [seq: number, body: string];
/** Reads a stream starting at `from`, either up to its tail or by following it for a while. */
export interface Consume extends Base {
  readonly op: "consume";
  readonly from: number;
  readonly toTail: boolean;
  readonly records: readonly NumberedRecord[] | null;
}
/** Removes the records below `seq`. */
export interface Trim extends Base {
  readonly op: "trim";
  readonly seq: number;
}
/** Sets the stream's fencing token. Each `fence` operation must use a unique token. */
export interface Fence extends Base {
  readonly op: "fence";
  readonly fence: string;
}
export type StreamOperation = Publish | Consume | Trim | Fence;

export type Operation =
  | RegisterOperation
  | KvOperation
  | StringOperation
  | Transaction
  | SetOperation
  | CounterOperation
  | BankOperation
  | AppenderOperation
  | LockOperation
  | LeaseOperation
  | WatchOperation
  | StreamOperation;

/** Groups operations by key, in call order. The keys are ordered by their first call. */
export function splitByKey<O extends Operation>(history: readonly O[]): Map<string, O[]> {
  const byKey = new Map<string, O[]>();
  for (const operation of inCallOrder(history)) {
    const list = byKey.get(operation.key);
    if (list === undefined) byKey.set(operation.key, [operation]);
    else list.push(operation);
  }
  return byKey;
}

export function inCallOrder<O extends Operation>(history: readonly O[]): O[] {
  return [...history].sort((a, b) => a.call - b.call);
}

/** Returns the position of the operation's return, or Infinity if its outcome is unknown. */
export function endOf(operation: Operation): number {
  return operation.return ?? Number.POSITIVE_INFINITY;
}
