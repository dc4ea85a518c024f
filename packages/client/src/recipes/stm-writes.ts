// A transaction may write each key once, so `stm` combines the writes that its body makes to one key. A write is a put,
// an increment or a delete. A put with the option `keepTtl` has `extra.keepLease`, and keeps the key's lease or TTL.
import { PLAIN_PUT, RaftKvError } from "@raftkv/protocol";
import type { TxnIncrement, TxnOp, TxnPut } from "@raftkv/protocol";
import { KeyValue } from "../model/key-value.js";

/** Returns whether the entry that a write leaves depends on the entry before it. */
export function dependsOnKey(op: TxnOp): boolean {
  return op.kind === "increment" || (op.kind === "put" && op.extra?.keepLease === true);
}

/** Returns the entry that a write leaves. Its revisions and version are 0, because they are not known yet. */
export function entryAfter(op: TxnOp, before: KeyValue | null): KeyValue | null {
  if (op.kind !== "put" && op.kind !== "increment") return null;
  const value = op.kind === "put" ? op.value : sumOf(before?.value ?? null, op.by);
  const lease = op.kind === "put" && !dependsOnKey(op) ? op.lease : (before?.lease ?? 0);
  return new KeyValue(op.key, value, { createRevision: 0, modRevision: 0, version: 0, lease });
}

/** Returns one write with the effect of both. @throws {RaftKvError} NOT_A_NUMBER, COUNTER_OVERFLOW, KEY_NOT_FOUND. */
export function combine(first: TxnOp, second: TxnOp): TxnOp {
  if (second.kind === "increment") {
    if (first.kind === "increment") return { ...first, by: checkedSum(first.by + second.by) };
    if (first.kind === "put") return { ...first, value: sumOf(first.value, second.by) };
    // The first write is a delete, so the counter starts again from 0.
    return putOfNewCounter(second, sumOf(null, second.by));
  }
  if (second.kind !== "put" || !dependsOnKey(second)) return second;
  // The second write is a put with `keepTtl`. It replaces the value, and needs the first write to have left the key.
  if (first.kind === "put") return { ...first, value: second.value };
  if (first.kind === "increment") return second;
  throw new RaftKvError(
    "KEY_NOT_FOUND",
    "keepTtl needs an existing key, but this transaction has deleted the key",
  );
}

/** Returns the put that an increment amounts to if its key does not exist. */
function putOfNewCounter({ key, ttlMs }: TxnIncrement, value: Uint8Array): TxnPut {
  return { kind: "put", key, value, lease: 0, wantPrevious: false, extra: { ...PLAIN_PUT, ttlMs } };
}

function sumOf(value: Uint8Array | null, by: number): Uint8Array {
  const text = value === null ? "0" : Buffer.from(value).toString("latin1");
  if (!Number.isSafeInteger(Number(text)) || String(Number(text)) !== text)
    throw new RaftKvError("NOT_A_NUMBER", "the key's value is not a counter");
  return Buffer.from(String(checkedSum(Number(text) + by)));
}

function checkedSum(sum: number): number {
  if (Number.isSafeInteger(sum)) return sum;
  throw new RaftKvError("COUNTER_OVERFLOW", "the sum is not a safe integer");
}
