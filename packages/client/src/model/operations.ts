import { EVERYTHING, PLAIN_PUT } from "@raftkv/protocol";
import type {
  Compare,
  CompareRelation,
  PutExtra,
  RangeSelection,
  Txn,
  TxnIncrement,
  TxnOp,
  TxnPut,
} from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import type { Bytes, KindOf } from "../base/bytes.js";
import { checkKeysAndOptions, checkRangeFields, toKeyRange } from "./key-range.js";
import type { CheckedRange, Range } from "./key-range.js";
import type { KeyValue } from "./key-value.js";
import type { Lease } from "./lease.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import type { NamesOf } from "../options/option-names.js";
import { LISTING_NAMES, WRITE_NAMES, toCount, toTtlMs } from "../options/options.js";
import { toParts } from "./records.js";
import type { NewRecord } from "./records.js";
import { CONDITIONS, toFence, toMatchSeq, toStreamName } from "./stream-options.js";
import type { AppendConditions } from "./stream-options.js";

/**
 * A step of a transaction or of an appender's batch, which does nothing by itself. Create one with `put`, `get`, `del`,
 * `touch`, `increment`, `append` or `queue.job`.
 */
export interface Operation<K extends Bytes = Bytes> {
  /** @internal */
  readonly op: TxnOp;
  /** Whether the keys in the result are returned as strings. */
  readonly asText: boolean;
  /** Carries the key type for the compiler. It is never set. */
  readonly keys?: K;
  /** @internal Set when the operation is a nested transaction. */
  readonly nested: Transaction | null;
  /** @internal If set, the prefix in Latin-1 of the only namespace in which the operation may be committed. */
  readonly namespace?: string;
}

/**
 * An operation that adds a job to a queue, from `queue.job`. Its result is `{ kind: "txn", succeeded }`, where
 * `succeeded` is false if the queue already had the id.
 */
export interface JobOperation extends Operation<never> {
  /** The job's id, which is known before the commit. */
  readonly id: string;
}

export interface Transaction {
  readonly txn: Txn;
  readonly then: readonly Operation[];
  readonly else: readonly Operation[];
}

/**
 * The result of one operation in a transaction. `put` and `touch` give the kind "put", `del` gives "delete", a nested
 * transaction or a job gives "txn", and the others give their own names.
 */
export type OperationResult<K extends Bytes = Bytes> =
  /** `previous` is null unless the `previous` option was set and the key existed. */
  | { readonly kind: "put"; readonly previous: KeyValue<K> | null }
  | { readonly kind: "delete"; readonly deleted: number; readonly previous: readonly KeyValue<K>[] }
  | {
      readonly kind: "get";
      /** The first element of `entries`, or null. It is a shortcut for single-key gets. */
      readonly kv: KeyValue<K> | null;
      readonly entries: readonly KeyValue<K>[];
      readonly more: boolean;
      readonly count: number | null;
    }
  | { readonly kind: "increment"; readonly value: number }
  /** The appended records have the sequence numbers in [first, next). */
  | { readonly kind: "append"; readonly first: number; readonly next: number; readonly timestampMs: number }
  | { readonly kind: "txn"; readonly succeeded: boolean; readonly results: readonly OperationResult<K>[] };

/**
 * How a put stores its key. It takes only one of `lease`, `ttlSeconds` and `keepTtl`. Without any, the key does not
 * expire, even if it did before.
 */
export interface PutFields {
  /** Attaches the key to a lease, given as a Lease or its id, so that the key is deleted when the lease ends. */
  readonly lease?: Lease | number | undefined;
  /** Deletes the key shortly after this many seconds, unless it is put again. Watches see a delete event. */
  readonly ttlSeconds?: number | undefined;
  /** Keeps the key's current TTL or lease. The put then fails with KEY_NOT_FOUND if the key does not exist. */
  readonly keepTtl?: boolean | undefined;
  /** Includes the key's previous entry in the result. */
  readonly previous?: boolean | undefined;
  /** Allows a key that has the form of a stream's internal keys, provided that the matching stream does not exist. */
  readonly anyKey?: boolean | undefined;
}

/** What a touch changes. */
export interface TouchFields {
  /** The key's new TTL, counted from now. It replaces the key's earlier TTL or lease. */
  readonly ttlSeconds: number;
}

/** What an increment adds, and how it creates a missing key. */
export interface IncrementFields {
  /** The amount to add, a positive or negative safe integer. Defaults to 1. */
  readonly by?: number | undefined;
  /** The TTL to use if the increment creates the key. An existing key keeps its TTL. */
  readonly ttlSeconds?: number | undefined;
}

/** Filters, orders and limits the keys of a range. */
export interface Selection {
  /** The maximum number of keys to return. By default there is no limit. */
  readonly limit?: number | undefined;
  /** The order of the keys, by their bytes. Defaults to "ascending". */
  readonly order?: "ascending" | "descending" | undefined;
  /** Returns the keys with empty values. */
  readonly keysOnly?: boolean | undefined;
  /** Returns only keys that were last modified at this revision or later. */
  readonly minModRevision?: number | undefined;
  /** Returns only keys that were last modified at this revision or earlier. */
  readonly maxModRevision?: number | undefined;
  /** Returns only keys that were created at this revision or later. */
  readonly minCreateRevision?: number | undefined;
  /** Returns only keys that were created at this revision or earlier. */
  readonly maxCreateRevision?: number | undefined;
}

/** The options of the operation `get`. With `countOnly`, the result has only the number of keys. */
export type GetFields = Selection & { countOnly?: boolean | undefined };
/** The options of the operation `del`. With `previous`, the result includes the deleted entries. */
export type DeleteFields = { readonly previous?: boolean | undefined };

export const PUT_NAMES: NamesOf<PutFields> = {
  lease: true,
  ttlSeconds: true,
  keepTtl: true,
  previous: true,
  anyKey: true,
};
export const INCREMENT_NAMES: NamesOf<IncrementFields> = { by: true, ttlSeconds: true };
export const SELECTION_NAMES: NamesOf<Selection> = {
  limit: true,
  order: true,
  keysOnly: true,
  minModRevision: true,
  maxModRevision: true,
  minCreateRevision: true,
  maxCreateRevision: true,
};

const PUT_FIELDS = new OptionNames<PutFields>(PUT_NAMES);
const TOUCH_FIELDS = new OptionNames<TouchFields>({ ttlSeconds: true });
const INCREMENT_FIELDS = new OptionNames<IncrementFields>(INCREMENT_NAMES);
const GET_FIELDS = new OptionNames<GetFields>(
  { ...SELECTION_NAMES, countOnly: true },
  { ignores: [...LISTING_NAMES, ...WRITE_NAMES], mayBeCallback: true },
);
const DELETE_FIELDS = new OptionNames<DeleteFields>(
  { previous: true },
  { ignores: [...LISTING_NAMES, ...WRITE_NAMES], mayBeCallback: true },
);

/**
 * Creates an operation that sets a key, for a transaction or an appender. To write at once, use `client.put`.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 */
export function put<K extends Bytes>(
  key: K,
  value: Bytes,
  fields: PutFields = NO_OPTIONS,
): Operation<KindOf<K>> {
  PUT_FIELDS.check("put", fields, key);
  const op: TxnOp = {
    kind: "put",
    key: toBytes("key", key),
    value: toBytes("value", value),
    lease: toLeaseId(fields.lease),
    wantPrevious: fields.previous === true,
  };
  const extra = toPutExtra(fields);
  return { op: extra === undefined ? op : { ...op, extra }, asText: typeof key === "string", nested: null };
}

/** Creates a put that keeps a key's value and renews its TTL. If the key is missing, the transaction fails with KEY_NOT_FOUND. */
export function touch<K extends Bytes>(key: K, fields: TouchFields): Operation<KindOf<K>> {
  const extra = toTouchExtra(fields, TOUCH_FIELDS);
  const plain = put(key, "");
  return { ...plain, op: { ...(plain.op as TxnPut), extra } };
}

/** Creates an operation that adds to the number in a key. It counts as a put of that key. */
export function increment<K extends Bytes>(
  key: K,
  by: number | IncrementFields = 1,
  ...surplus: []
): Operation<KindOf<K>> {
  const op = toIncrement(key, by, INCREMENT_FIELDS, surplus);
  return { op, asText: typeof key === "string", nested: null };
}

/** Creates an operation that appends records to a stream. If a condition fails, the whole transaction is rejected. */
export function append(
  stream: Bytes,
  records: readonly NewRecord[],
  conditions: AppendConditions = NO_OPTIONS,
): Operation<never> {
  CONDITIONS.check("append", conditions);
  const [{ bytes, timestampMs }, secondPart] = toParts(records);
  if (secondPart !== undefined) {
    const message =
      "in a transaction, the records of one append() must share one timestampMs: use one append() per timestamp";
    throw invalid(message);
  }
  const name = toStreamName(stream);
  const matchSeq = toMatchSeq(conditions.matchSeq);
  const fence = toFence(conditions.fence);
  return {
    op: { kind: "append", name, records: bytes, matchSeq, fence, timestampMs },
    asText: true,
    nested: null,
  };
}

/** Creates an operation that reads a key or range. @throws {RaftKvError} INVALID_ARGUMENT. */
export function get<K extends Bytes>(
  keys: K | Range<K>,
  selection: GetFields = NO_OPTIONS,
): Operation<KindOf<K>> {
  checkKeysAndOptions("get", keys, GET_FIELDS, selection);
  const { range, asText } = toKeyRange(keys);
  const countOnly = selection.countOnly === true;
  return { op: { kind: "get", ...toSelection(range, selection, countOnly) }, asText, nested: null };
}

/** Creates an operation that deletes a key or range. @throws {RaftKvError} INVALID_ARGUMENT. */
export function del<K extends Bytes>(
  keys: K | Range<K>,
  fields: DeleteFields = NO_OPTIONS,
): Operation<KindOf<K>> {
  checkKeysAndOptions("del", keys, DELETE_FIELDS, fields);
  const { range, asText } = toKeyRange(keys);
  return { op: { kind: "delete", range, wantPrevious: fields.previous === true }, asText, nested: null };
}

/** Throws if a job's queue is in another namespace than the transaction, because the job would never reach a worker. */
export function checkNamespace({ then, else: otherwise }: Transaction, prefix: string): void {
  for (const branch of [then, otherwise])
    for (const { namespace, nested } of branch) {
      if (namespace !== undefined && namespace !== prefix)
        throw invalid("the job's queue and the transaction come from different namespaces");
      if (nested !== null) checkNamespace(nested, prefix);
    }
}

export function checkOperation(given: Operation): Operation {
  if ((given as Operation | null | undefined)?.op !== undefined) return given;
  throw invalid("an operation must be created with put(), get(), del(), increment(), append() or txn()");
}

/** Returns undefined for a plain put, which nodes of every version support. @throws {RaftKvError} INVALID_ARGUMENT. */
export function toPutExtra(fields: PutFields): PutExtra | undefined {
  const { anyKey, keepTtl, lease, ttlSeconds } = fields;
  if (keepTtl === true) {
    if (toLeaseId(lease) !== 0 || (ttlSeconds !== undefined && ttlSeconds !== null))
      throw invalid("keepTtl cannot be combined with ttlSeconds or lease");
    return { ...PLAIN_PUT, keepLease: true, anyKey: anyKey === true };
  }
  const ttlMs = ttlSeconds === undefined || ttlSeconds === null ? 0 : toTtlMs(ttlSeconds);
  if (ttlMs !== 0 && toLeaseId(lease) !== 0) throw invalid("ttlSeconds cannot be combined with lease");
  return ttlMs === 0 && anyKey !== true ? undefined : { ...PLAIN_PUT, ttlMs, anyKey: anyKey === true };
}

export function toTouchExtra<Fields extends TouchFields>(
  fields: Fields,
  names: OptionNames<Fields>,
): PutExtra {
  names.check("touch", fields);
  const ttlSeconds = (fields as Partial<Fields> | undefined)?.ttlSeconds;
  if (ttlSeconds === undefined) throw invalid("touch() needs a TTL, as in touch(key, { ttlSeconds: 60 })");
  return { ...PLAIN_PUT, ttlMs: toTtlMs(ttlSeconds), keepValue: true };
}

export function toIncrement<Fields extends IncrementFields>(
  key: Bytes,
  given: number | Fields,
  names: OptionNames<Fields>,
  surplus: readonly unknown[],
): TxnIncrement {
  // A JavaScript caller may pass `{ ttlSeconds }` as a third argument. If that were ignored, the key would not expire.
  if (surplus[0] !== undefined) {
    const message = "increment() takes two arguments, as in increment(key, { by: 1, ttlSeconds: 60 })";
    throw invalid(message);
  }
  const isFields = typeof given === "object";
  if (isFields) names.check("increment", given, key);
  const by = isFields ? (given.by ?? 1) : given;
  if (!Number.isSafeInteger(by)) {
    const shown = typeof by === "number" ? by : `a ${typeof by}`;
    throw invalid(`by is ${shown}: a safe integer is expected`);
  }
  const ttlMs = isFields && given.ttlSeconds !== undefined ? toTtlMs(given.ttlSeconds) : 0;
  // `by + 0` turns -0 into 0, because -0 would be encoded as a float.
  return { kind: "increment", key: toBytes("key", key), by: by + 0, ttlMs };
}

export function toLeaseId(lease: Lease | number | undefined): number {
  if (lease === undefined) return 0;
  // An invalid lease from a JavaScript caller must not be ignored, or the key would never expire.
  const id: unknown = typeof lease === "number" ? lease : (lease as Lease | null)?.id;
  if (typeof id === "number") return toCount("lease", id, 0);
  throw invalid(`lease is of type ${typeof lease}: a Lease is expected, or the id of one`);
}

export function toSelection(
  range: CheckedRange["range"],
  given: Selection,
  countOnly = false,
): RangeSelection {
  const { order } = given;
  if (order !== undefined && order !== "ascending" && order !== "descending") {
    const allowed = `"ascending" and "descending" are allowed`;
    throw invalid(`order is ${JSON.stringify(order)}: ${allowed}`);
  }
  return {
    range,
    limit: toCount("limit", given.limit, EVERYTHING.limit),
    order: order ?? EVERYTHING.order,
    keysOnly: given.keysOnly === true,
    countOnly,
    minModRevision: toCount("minModRevision", given.minModRevision, EVERYTHING.minModRevision),
    maxModRevision: toCount("maxModRevision", given.maxModRevision, EVERYTHING.maxModRevision),
    minCreateRevision: toCount("minCreateRevision", given.minCreateRevision, EVERYTHING.minCreateRevision),
    maxCreateRevision: toCount("maxCreateRevision", given.maxCreateRevision, EVERYTHING.maxCreateRevision),
  };
}

/** A property of a key, or of every key in a range, that a transaction can test. */
export class Comparison<Operand> {
  readonly #compare: (relation: CompareRelation, operand: Operand) => Compare;

  /** @internal */
  constructor(compare: (relation: CompareRelation, operand: Operand) => Compare) {
    this.#compare = compare;
  }

  /** Holds if the property equals `operand`. */
  equals(operand: Operand): Compare {
    return this.#compare("=", operand);
  }
  /** Holds if the property differs from `operand`. */
  notEquals(operand: Operand): Compare {
    return this.#compare("!=", operand);
  }
  /** Holds if the property is less than `operand`. Values are compared byte by byte, not as numbers. */
  lessThan(operand: Operand): Compare {
    return this.#compare("<", operand);
  }
  /** Holds if the property is greater than `operand`. Values are compared byte by byte, not as numbers. */
  greaterThan(operand: Operand): Compare {
    return this.#compare(">", operand);
  }
}

/** The properties that can be compared. For a missing key the numbers are 0, and every value comparison fails. */
export interface Comparable {
  /** The key's value. */
  readonly value: Comparison<Bytes>;
  /** The number of puts since the key was created. `version.equals(0)` tests that the key is missing. */
  readonly version: Comparison<number>;
  /** The revision at which the key was created. */
  readonly createRevision: Comparison<number>;
  /** The revision at which the key was last modified. Compare it to test that the key is unchanged. */
  readonly modRevision: Comparison<number>;
  /** The id of the key's lease, or 0. */
  readonly lease: Comparison<number>;
}

/**
 * Starts a transaction condition. For a range, it must hold for every key.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 */
export function compare(keys: Bytes | Range): Comparable {
  checkRangeFields(keys);
  const { range } = toKeyRange(keys);
  const numberComparison = (target: "version" | "create" | "mod" | "lease"): Comparison<number> =>
    new Comparison((relation, operand) => {
      return { range, target, relation, operand: toCount("the operand", operand, 0) };
    });
  return {
    value: new Comparison((relation, operand) => {
      return { range, target: "value", relation, operand: toBytes("value", operand) };
    }),
    version: numberComparison("version"),
    createRevision: numberComparison("create"),
    modRevision: numberComparison("mod"),
    lease: numberComparison("lease"),
  };
}
