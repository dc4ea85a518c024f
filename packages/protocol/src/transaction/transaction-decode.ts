// Decodes transactions, and the parts that they share with plain requests. Each `want…` function validates a value and
// returns it, or throws a `RequestFault`.
import { singleKey } from "@raftkv/base";
import type { Compare, KeyRange, RangeSelection, Txn, TxnIncrement, TxnOp, TxnPut } from "../model.js";
import { TTL_MS_MAX, TXN_DEPTH_MAX } from "../limits.js";
import type { Limits } from "../limits.js";
import { describe } from "../wire/values.js";
import { Op, RANGE_COUNT_ONLY, RANGE_KEYS_ONLY, WRITE_WANTS_PREVIOUS } from "../op.js";
import { RequestFault, wantArray, wantBytes, wantCount, wantTuple } from "../request/request-fault.js";
import { wantAppend } from "../stream/stream-requests.js";
import { wantGetExtra, wantPutExtra } from "./extras.js";
import { COMPARE_RELATIONS, COMPARE_TARGETS } from "./transaction.js";
import { refuseDoubleWrites } from "./transaction-keys.js";

export function wantKey(value: unknown, limits: Limits): Buffer {
  return wantBytes(value, "key", limits.keyBytes);
}

/**
 * Decodes a range. `end` is nil for a single key, true for no upper bound, or the exclusive end. A bound may exceed the
 * key size limit by one byte, because the next page of a range starts at the last key plus a zero byte.
 */
export function wantRange(start: unknown, end: unknown, limits: Limits): KeyRange {
  if (end === null) return singleKey(wantKey(start, limits));
  const bytesMax = limits.keyBytes + 1;
  const from = wantBytes(start, "key", bytesMax);
  if (end === true) return { start: from, end: null };
  if (!Buffer.isBuffer(end)) {
    throw new RequestFault(`the range's end is ${describe(end)}: bytes, nil or true are expected`);
  }
  const to = wantBytes(end, "key", bytesMax);
  if (Buffer.compare(from, to) >= 0) throw new RequestFault("the range ends at or before its start");
  return { start: from, end: to };
}

/** Decodes the limit, order, flags and four revision bounds, starting at field `at`. */
export function selectionFromWire(range: KeyRange, fields: readonly unknown[], at: number): RangeSelection {
  const flags = wantCount(fields[at + 2], "the flags", RANGE_KEYS_ONLY + RANGE_COUNT_ONLY);
  return {
    range,
    limit: wantCount(fields[at], "the limit"),
    order: wantCount(fields[at + 1], "the order", 1) === 0 ? "ascending" : "descending",
    keysOnly: (flags & RANGE_KEYS_ONLY) !== 0,
    countOnly: (flags & RANGE_COUNT_ONLY) !== 0,
    minModRevision: wantCount(fields[at + 3], "the lowest modify revision"),
    maxModRevision: wantCount(fields[at + 4], "the highest modify revision"),
    minCreateRevision: wantCount(fields[at + 5], "the lowest create revision"),
    maxCreateRevision: wantCount(fields[at + 6], "the highest create revision"),
  };
}

/** Decodes the key, amount and TTL, starting at field `at`. */
export function wantIncrement(fields: readonly unknown[], at: number, limits: Limits): TxnIncrement {
  const by = fields[at + 1];
  if (typeof by !== "number" || !Number.isSafeInteger(by))
    throw new RequestFault(`the amount of an increment is ${describe(by)}: a safe integer is expected`);
  const ttlMs = wantCount(fields[at + 2], "the time to live", TTL_MS_MAX);
  return { kind: "increment", key: wantKey(fields[at], limits), by, ttlMs };
}

/** Decodes a transaction and its nested transactions, and counts their operations (C7). */
export class TxnReader {
  readonly #limits: Limits;
  /** The frame's remaining operation budget. */
  readonly #frameBudget: { left: number };
  #operations = 0;

  constructor(limits: Limits, frame: { left: number }) {
    this.#limits = limits;
    this.#frameBudget = frame;
  }

  /** Decodes the compares and the two branches, starting at field `at`. */
  read(fields: readonly unknown[], at: number): Txn {
    const txn = this.#txn(fields, at, 1);
    refuseDoubleWrites(txn);
    return txn;
  }

  #txn(fields: readonly unknown[], at: number, depth: number): Txn {
    if (depth > TXN_DEPTH_MAX) {
      throw new RequestFault(`transactions are nested more than ${TXN_DEPTH_MAX} levels deep`);
    }
    const compares = this.#countedList(fields[at], "the compares");
    const then = this.#countedList(fields[at + 1], "the operations of then");
    const otherwise = this.#countedList(fields[at + 2], "the operations of else");
    return {
      compares: compares.map((compare) => this.#compare(compare)),
      then: then.map((op) => this.#op(op, depth)),
      else: otherwise.map((op) => this.#op(op, depth)),
    };
  }

  #countedList(value: unknown, name: string): readonly unknown[] {
    const items = wantArray(value, name);
    this.#operations += items.length;
    this.#frameBudget.left -= items.length;
    const limit = this.#limits.operationsInTxn;
    if (this.#operations > limit) {
      throw new RequestFault(`the transaction has more operations than the ${limit} that the cluster takes`, {
        limit,
      });
    }
    return items;
  }

  #compare(value: unknown): Compare {
    const fields = wantTuple(value, 5, "a compare");
    const target = typeof fields[0] === "number" ? COMPARE_TARGETS[fields[0]] : null;
    const relation = typeof fields[1] === "number" ? COMPARE_RELATIONS[fields[1]] : null;
    if (target === null || target === undefined) {
      throw new RequestFault(`a compare's target is ${describe(fields[0])}: 1 to 5 are known`);
    }
    if (relation === null || relation === undefined) {
      throw new RequestFault(`a compare's relation is ${describe(fields[1])}: 1 to 4 are known`);
    }
    const range = wantRange(fields[2], fields[3], this.#limits);
    if (target === "value") {
      return { range, target, relation, operand: wantBytes(fields[4], "value", this.#limits.valueBytes) };
    }
    return { range, target, relation, operand: wantCount(fields[4], "a compare's operand") };
  }

  #op(value: unknown, depth: number): TxnOp {
    const fields = wantArray(value, "an operation's fields");
    const limits = this.#limits;
    switch (fields[0]) {
      case Op.put: {
        // A put has 5 fields, or 6 with `extra`.
        if (fields.length !== 6) wantTuple(fields, 5, "a put in a transaction");
        const put: TxnPut = {
          kind: "put",
          key: wantKey(fields[1], limits),
          value: wantBytes(fields[2], "value", limits.valueBytes),
          lease: wantCount(fields[3], "the lease"),
          wantPrevious: wantCount(fields[4], "the flags", WRITE_WANTS_PREVIOUS) === WRITE_WANTS_PREVIOUS,
        };
        return fields.length === 5 ? put : { ...put, extra: wantPutExtra(fields[5], put.lease) };
      }
      case Op.increment:
        return wantIncrement(wantTuple(fields, 4, "an increment in a transaction"), 1, limits);
      case Op.append:
        return wantAppend(wantTuple(fields, 6, "an append in a transaction"), 1, limits);
      case Op.delete:
        wantTuple(fields, 4, "a delete in a transaction");
        return {
          kind: "delete",
          range: wantRange(fields[1], fields[2], limits),
          wantPrevious: wantCount(fields[3], "the flags", WRITE_WANTS_PREVIOUS) === WRITE_WANTS_PREVIOUS,
        };
      case Op.range:
        // A range has 10 fields, or 11 with `extra`.
        if (fields.length !== 11) wantTuple(fields, 10, "a range in a transaction");
        return {
          kind: "get",
          ...selectionFromWire(wantRange(fields[1], fields[2], limits), fields, 3),
          ...(fields.length === 10 ? {} : { extra: wantGetExtra(fields[10]) }),
        };
      case Op.txn:
        wantTuple(fields, 4, "a transaction in a transaction");
        return { kind: "txn", ...this.#txn(fields, 1, depth + 1) };
      default:
        throw new RequestFault(
          `an operation in a transaction is ${describe(fields[0])}: 1 (put), 3 (delete), 4 (range), 5 (txn), 24 (increment) and 25 (append) are known`,
        );
    }
  }
}
