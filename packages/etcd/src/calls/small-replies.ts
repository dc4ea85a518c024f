import { Election, KV, Lease, Lock } from "../wire/index.js";
import type { DeleteRangeRequest, PutRequest, TxnRequest } from "../wire/index.js";
import type { Method } from "../wire/method.js";

const ALWAYS_SMALL = new Set<Method>([Lease.LeaseGrant, Lease.LeaseRevoke, Lock.Unlock, Election.Resign]);

/** Returns whether the reply is sure to hold no stored data. The limit on streams bounds such replies (E5). */
export function hasSmallReply(call: { readonly method: Method; peek?(): unknown }): boolean {
  const { method } = call;
  if (method === KV.Txn) return onlyWrites(call.peek?.() as TxnRequest | undefined);
  if (method !== KV.Put && method !== KV.DeleteRange) return ALWAYS_SMALL.has(method);
  return (call.peek?.() as PutRequest | DeleteRangeRequest | undefined)?.prev_kv === false;
}

function onlyWrites(txn: TxnRequest | undefined): boolean {
  const ops = txn?.success.concat(txn.failure);
  return ops?.every((op) => (op.request_put ?? op.request_delete_range)?.prev_kv === false) ?? false;
}
