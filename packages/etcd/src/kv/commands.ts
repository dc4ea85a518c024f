// Translates validated requests into state machine commands. Operations map one to one.
//
// `rangeOf` returns null for a range that can hold no key, and `clamped` limits an int64 to a safe integer from 0 up.
// A get's `extra` is set only where needed. It holds a past `revision` (0 is the current one), a sort target, and
// `countAll`, which asks for the number of all keys in the range.
import { EVERYTHING, PLAIN_PUT } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { Compare, CompareRelation, NestedTxn, TxnGet, TxnOp, TxnPut } from "@raftkv/protocol";
import { leaseNumberOf } from "../api/lease-ids.js";
import { COMPARE_RESULT, COMPARE_TARGET, NO_BYTES, SORT_ORDER } from "../wire/index.js";
import type { Compare as CompareRequest, Id, PutRequest, RangeRequest } from "../wire/index.js";
import type { RequestOp, TxnRequest } from "../wire/index.js";
import { rangeOf } from "./keys.js";
import { SORT_TARGETS, boundsOf, clamped, hasBounds, sortsFirstKeysOnly } from "./selection.js";

/** The relations are indexed by etcd's `COMPARE_RESULT`. */
const RELATIONS: readonly CompareRelation[] = ["=", ">", "<", "!="];

export function putOf(request: PutRequest): TxnPut {
  const { ignore_lease: keepLease, ignore_value: keepValue, key, prev_kv: wantPrevious, value } = request;
  const put = { kind: "put", key, value, lease: leaseNumberOf(request.lease), wantPrevious } as const;
  return keepLease || keepValue ? { ...put, extra: { ...PLAIN_PUT, keepLease, keepValue } } : put;
}

export function txnOf({ compare, failure, success }: TxnRequest): NestedTxn {
  return {
    kind: "txn",
    compares: compare.flatMap(comparesOf),
    then: success.map(operationOf),
    else: failure.map(operationOf),
  };
}

function operationOf(op: RequestOp): TxnOp {
  if (op.request_put !== null) return putOf(op.request_put);
  if (op.request_range !== null) return getOf(op.request_range);
  if (op.request_txn !== null) return txnOf(op.request_txn);
  const {
    key = NO_BYTES,
    range_end = NO_BYTES,
    prev_kv: wantPrevious = false,
  } = op.request_delete_range ?? {};
  const range = rangeOf({ key, range_end });
  return range === null ? placeholder(key, 0) : { kind: "delete", range, wantPrevious };
}

/**
 * Translates a range request. `EVERYTHING` has the defaults of a get, and "bounds" are etcd's revision filters. etcd's
 * count ignores both the bounds and the limit, so `countAll` is set whenever they may leave keys out.
 */
function getOf(request: RangeRequest): TxnGet {
  const range = rangeOf(request);
  const revision = clamped(request.revision);
  if (range === null) return placeholder(request.key, revision);
  const { count_only: countOnly } = request;
  const limit = countOnly ? 0 : clamped(request.limit);
  const get: TxnGet = {
    ...EVERYTHING,
    ...(countOnly ? {} : boundsOf(request)),
    kind: "get",
    range,
    limit,
    order: request.sort_order === SORT_ORDER.DESCEND ? "descending" : "ascending",
    keysOnly: request.keys_only,
    countOnly,
  };
  // If the request has a sort target but no sort order, etcd sorts only the first `limit + 1` keys. Fetch those keys
  // here, and leave the sort to the code that builds the response. The sort may need the values, so fetch them too.
  if (!countOnly && sortsFirstKeysOnly(request))
    return { ...get, limit: limit + 1, keysOnly: false, extra: { revision, sortBy: "key", countAll: true } };
  const isSingleKey = request.range_end.length === 0;
  const sortBy = countOnly || isSingleKey ? "key" : (SORT_TARGETS[request.sort_target] ?? "key");
  const countAll = !countOnly && (hasBounds(request) || (limit > 0 && !isSingleKey));
  const needsExtra = revision !== 0 || sortBy !== "key" || countAll;
  return needsExtra ? { ...get, extra: { revision, sortBy, countAll } } : get;
}

/** Returns a cheap get that replaces an operation on an empty range, so that `revision` is still validated. */
function placeholder(key: Uint8Array, revision: number): TxnGet {
  const get: TxnGet = { ...EVERYTHING, kind: "get", range: singleKey(key), countOnly: true };
  return revision === 0 ? get : { ...get, extra: { revision, sortBy: "key", countAll: false } };
}

/** Translates one compare. Returns an empty list if the compare is always true. */
function comparesOf(request: CompareRequest): Compare[] {
  const range = rangeOf(request);
  const relation = RELATIONS[request.result];
  // Expresses an outcome that is known in advance: true as no compare, and false as "version < 0".
  const settled = (holds: boolean): Compare[] =>
    holds ? [] : [{ range: singleKey(request.key), target: "version", relation: "<", operand: 0 }];
  if (request.target === COMPARE_TARGET.VALUE) {
    if (range === null) return settled(false);
    // etcd treats an unknown relation as true if the key exists, and as false if the key is missing.
    if (relation === undefined) return [{ range, target: "version", relation: ">", operand: 0 }];
    return [{ range, target: "value", relation, operand: request.value ?? NO_BYTES }];
  }
  if (relation === undefined) return settled(true);
  const [target, operand] = targetAndOperand(request);
  if (target === null) return settled(request.result === COMPARE_RESULT.EQUAL);
  // A lease id may be negative, so a test for equality translates any operand to a lease number.
  const namesLease = target === "lease" && (relation === "=" || relation === "!=" || operand > 0);
  if (range !== null && namesLease) return [{ range, target, relation, operand: leaseNumberOf(operand) }];
  // Two cases need no keys, because their outcome is that of comparing 0 with the operand. In an empty range, the
  // target counts as 0. With a negative operand, every stored number is greater than the operand, just as 0 is.
  if (range === null || operand < 0) return settled(holdsForZero(relation, operand));
  return [{ range, target, relation, operand: clamped(Number(operand)) }];
}

type NumericTarget = "version" | "create" | "mod" | "lease";

/** The target is null if the request's is unknown. */
function targetAndOperand(request: CompareRequest): readonly [NumericTarget | null, Id] {
  switch (request.target) {
    case COMPARE_TARGET.VERSION:
      return ["version", request.version ?? 0];
    case COMPARE_TARGET.CREATE:
      return ["create", request.create_revision ?? 0];
    case COMPARE_TARGET.MOD:
      return ["mod", request.mod_revision ?? 0];
    case COMPARE_TARGET.LEASE:
      return ["lease", request.lease ?? 0];
    default:
      return [null, 0];
  }
}

function holdsForZero(relation: CompareRelation, operand: Id): boolean {
  switch (relation) {
    case "=":
      return operand === 0;
    case "!=":
      return operand !== 0;
    case "<":
      return operand > 0;
    case ">":
      return operand < 0;
  }
}
