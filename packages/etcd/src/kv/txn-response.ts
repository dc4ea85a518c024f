import type { OpResult, TxnOutcome } from "@raftkv/fsm";
import type { ResultOf } from "../wire/errors.js";
import type { LeaseIds } from "../api/lease-ids.js";
import type { Init, RangeRequest, RangeResponse, RequestOp } from "../wire/index.js";
import type { ResponseOp, TxnRequest, TxnResponse } from "../wire/index.js";
import { rangeOf, toKeyValue } from "./keys.js";
import { comparatorOf, sortsFirstKeysOnly } from "./selection.js";

/** Builds a `TxnResponse` without its header. Operations before the first write report the old revision. */
export function txnResponseOf(
  request: TxnRequest,
  result: ResultOf<"txn">,
  ids: LeaseIds,
): Init<TxnResponse> {
  let revision = revisionBefore(result);

  function ofTxn({ failure, success }: TxnRequest, { results, succeeded }: TxnOutcome): Init<TxnResponse> {
    const branch = succeeded ? success : failure;
    return { succeeded, responses: results.map((one, at) => ofOperation(branch[at] as RequestOp, one)) };
  }

  function ofOperation(op: RequestOp, one: OpResult): Init<ResponseOp> {
    if (one.kind === "txn")
      return { response_txn: { header: {}, ...ofTxn(op.request_txn as TxnRequest, one) } };
    if (isChange(one)) revision = result.revision;
    const header = { revision };
    if (one.kind === "put")
      return {
        response_put: { header, prev_kv: one.previous === null ? null : toKeyValue(one.previous, ids) },
      };
    if (one.kind === "delete") {
      const prev_kvs = one.previous.map((entry) => toKeyValue(entry, ids));
      return { response_delete_range: { header, deleted: one.deleted, prev_kvs } };
    }
    // A delete of an empty range was run as a placeholder get (see commands.ts), and reports no deleted keys.
    if (one.kind !== "get" || op.request_range === null) return { response_delete_range: { header } };
    return { response_range: { header, ...ofRange(op.request_range, one, ids) } };
  }

  return ofTxn(request, result);
}

function ofRange(
  request: RangeRequest,
  found: Extract<OpResult, { kind: "get" }>,
  ids: LeaseIds,
): Init<RangeResponse> {
  // A get of an empty range was run as a placeholder too, whose result is ignored.
  if (request.range_end.length > 0 && rangeOf(request) === null) return {};
  let { entries, more } = found;
  // Given a sort target but no order, etcd sorts only the first `limit + 1` keys. Those were fetched in key order.
  if (sortsFirstKeysOnly(request)) {
    more = entries.length > request.limit;
    entries = entries.toSorted(comparatorOf(request)).slice(0, request.limit);
  }
  const kvs = entries.map((entry) => toKeyValue(entry, ids, request.keys_only));
  return { kvs, more, count: found.count ?? kvs.length };
}

/** Returns the revision at which the compares were evaluated. */
export function revisionBefore(result: ResultOf<"txn">): number {
  return hasChanges(result) ? result.revision - 1 : result.revision;
}

function hasChanges({ results }: TxnOutcome): boolean {
  return results.some((one) => (one.kind === "txn" ? hasChanges(one) : isChange(one)));
}

function isChange(one: OpResult): boolean {
  return one.kind === "put" || (one.kind === "delete" && one.deleted > 0);
}
