/** The checks that etcd makes before it reads any data, in the same order. Each throws a `StatusError`. */
import type { Limits } from "@raftkv/protocol";
import {
  EMPTY_KEY,
  INVALID_SORT,
  KEY_NOT_FOUND,
  LEASE_PROVIDED,
  REQUEST_TOO_LARGE,
  TOO_MANY_OPERATIONS,
  VALUE_PROVIDED,
  refuse,
} from "../wire/errors.js";
import { SORT_ORDER, SORT_TARGET } from "../wire/index.js";
import type { PutRequest, RangeRequest, RequestOp, TxnRequest } from "../wire/index.js";
import { STATUS } from "../wire/status.js";
import type { Keys } from "./keys.js";
import { hasBounds } from "./selection.js";

/** Transactions are processed recursively, so nesting is capped at the depth that etcd allows by default. */
const DEPTH_MAX = 128;

export function checkRange({ key, sort_order: order, sort_target: target }: RangeRequest): void {
  if (key.length === 0) refuse(EMPTY_KEY);
  if (order < 0 || order > SORT_ORDER.DESCEND || target < 0 || target > SORT_TARGET.VALUE)
    refuse(INVALID_SORT);
}

export function checkRangeStream(request: RangeRequest): void {
  checkRange(request);
  const { sort_order: order, sort_target: target } = request;
  const isPlain = order === SORT_ORDER.NONE || (order === SORT_ORDER.ASCEND && target === SORT_TARGET.KEY);
  if (isPlain && !hasBounds(request)) return;
  const message = `RangeStream does not support ${isPlain ? "revision filters" : "custom sort orders"}`;
  refuse({ code: STATUS.unimplemented, message });
}

export function checkPut(
  { ignore_lease, ignore_value, key, lease, value }: PutRequest,
  limits: Limits,
): void {
  if (key.length === 0) refuse(EMPTY_KEY);
  if (ignore_value && value.length > 0) refuse(VALUE_PROVIDED);
  if (ignore_lease && lease !== 0) refuse(LEASE_PROVIDED);
  if (key.length > limits.keyBytes || value.length > limits.valueBytes) refuse(REQUEST_TOO_LARGE);
}

export function checkKeys({ key, range_end: end }: Keys, limits: Limits): void {
  if (key.length === 0) refuse(EMPTY_KEY);
  if (Math.max(key.length, end.length) > limits.keyBytes) refuse(REQUEST_TOO_LARGE);
}

/**
 * `operationsMax` limits each of the three lists. As in etcd, a nested transaction's limit is its parent's limit minus
 * the length of the parent's longest list.
 */
export function checkTxn(request: TxnRequest, operationsMax: number, limits: Limits): void {
  if (checkAndCountOperations(request, operationsMax, limits, 1) > limits.operationsInTxn)
    refuse(TOO_MANY_OPERATIONS);
}

function checkAndCountOperations(
  request: TxnRequest,
  operationsMax: number,
  limits: Limits,
  depth: number,
): number {
  const { compare, failure, success } = request;
  const longest = Math.max(compare.length, success.length, failure.length);
  if (longest > operationsMax || depth > DEPTH_MAX) refuse(TOO_MANY_OPERATIONS);
  for (const comparison of compare) {
    checkKeys(comparison, limits);
    if ((comparison.value?.length ?? 0) > limits.valueBytes) refuse(REQUEST_TOO_LARGE);
  }
  let count = compare.length + success.length + failure.length;
  for (const op of [...success, ...failure]) {
    if (op.request_txn === null) checkOperation(op, limits);
    else count += checkAndCountOperations(op.request_txn, operationsMax - longest, limits, depth + 1);
  }
  return count;
}

function checkOperation(op: RequestOp, limits: Limits): void {
  if (op.request_put !== null) checkPut(op.request_put, limits);
  else if (op.request_delete_range !== null) checkKeys(op.request_delete_range, limits);
  else if (op.request_range === null) refuse(KEY_NOT_FOUND);
  else {
    checkRange(op.request_range);
    checkKeys(op.request_range, limits);
  }
}
