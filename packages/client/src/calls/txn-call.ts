import {
  Op,
  RaftKvError,
  TXN_DEPTH_MAX,
  isReadOnly,
  requestBytes,
  requestWeight,
  txnRequest,
} from "@raftkv/protocol";
import type { ErrorReply, Limits, Reply, Txn, TxnOp, TxnOpResult, WireRequest } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { keyValueFromReply } from "../model/key-value.js";
import type { Route } from "../transport/leader-finder.js";
import type { OperationResult, Transaction } from "../model/operations.js";
import { SMALL_BYTES, appendBytesFault, bytesFault, rangeFault } from "./call.js";
import type { Call } from "./call.js";
import { WriteCall } from "./write-call.js";

export function txnCall(transaction: Transaction): Call {
  return isReadOnly(transaction.txn) ? new ReadTxnCall(transaction) : new TxnCall(transaction);
}

/** A transaction or an appender's batch. It resolves with a `TxnResult`. */
export class TxnCall extends WriteCall implements Call {
  readonly #transaction: Transaction;
  /** `fault` sets this field, and always runs before the call is sent. */
  isBulk = false;

  constructor(txn: Transaction) {
    super();
    this.#transaction = txn;
  }

  get op(): typeof Op.txn {
    return Op.txn;
  }

  get isCheck(): boolean {
    const { compares, then, else: otherwise } = this.#transaction.txn;
    return !this.isWrite && then.length + otherwise.length === 0 && compares.at(-1)?.target === "lease";
  }

  /** Returns the error for a transaction that exceeds the cluster's limits, or null. */
  fault(limits: Limits): RaftKvError | null {
    const fault = txnFault(this.#transaction.txn, limits);
    if (fault !== null) return fault;
    const wire = sizedWire(this);
    const bytes = requestBytes(wire);
    this.isBulk = bytes > SMALL_BYTES;
    return txnSizeFault(wire, bytes, limits);
  }

  toWire(id: number, deadlineMs: number, predecessor: number): WireRequest {
    return txnRequest(id, deadlineMs, this.#transaction.txn, predecessor);
  }

  resultOf(reply: Exclude<Reply, ErrorReply>): unknown {
    if (reply.op !== Op.txn) return undefined;
    const { revision, succeeded } = reply;
    const branch = succeeded ? this.#transaction.then : this.#transaction.else;
    return { revision, succeeded, results: resultsOf(reply.results, branch) };
  }
}

/** A read-only transaction, which any node can answer like a get. */
class ReadTxnCall extends TxnCall {
  override get route(): Route {
    return "linearizable";
  }

  override get isWrite(): boolean {
    return false;
  }

  /** The call uses no session, because a node treats every transaction in a session as a write (F3). */
  get isOutsideSessions(): boolean {
    return true;
  }
}

/** Returns the wire request with the largest possible ids, so that its size is an upper bound. */
export function sizedWire(call: Call): WireRequest {
  return call.toWire(Number.MAX_SAFE_INTEGER, 0, Number.MAX_SAFE_INTEGER);
}

export function txnSizeFault(wire: WireRequest, bytes: number, limits: Limits): RaftKvError | null {
  const operations = requestWeight(wire) - 1;
  const limit = limits.operationsInTxn;
  if (operations > limit) {
    const message = `the transaction has ${operations} operations, the cluster takes ${limit} (--max-txn-operations)`;
    return new RaftKvError("TOO_LARGE", message, { limit });
  }
  if (bytes <= limits.frameBytes) return null;
  const message = `the transaction takes ${bytes} bytes, the cluster takes ${limits.frameBytes} (--max-frame-bytes)`;
  return new RaftKvError("TOO_LARGE", message, { limit: limits.frameBytes });
}

function txnFault(txn: Txn, limits: Limits, depth = 1): RaftKvError | null {
  // Check the depth before sending. A node closes the connection on a request that is nested far too deeply, so every
  // retry would also fail the other requests on that connection.
  if (depth > TXN_DEPTH_MAX) {
    const message = `transactions are nested more than ${TXN_DEPTH_MAX} levels deep`;
    return invalid(message);
  }
  for (const { range, target, operand } of txn.compares) {
    const fault = rangeFault(range, limits);
    if (fault !== null) return fault;
    if (target === "value") {
      const valueFault = bytesFault(range.start, operand, limits);
      if (valueFault !== null) return valueFault;
    }
  }
  for (const op of [...txn.then, ...txn.else]) {
    const fault = operationFault(op, limits, depth);
    if (fault !== null) return fault;
  }
  return null;
}

function operationFault(op: TxnOp, limits: Limits, depth: number): RaftKvError | null {
  switch (op.kind) {
    case "put":
      return bytesFault(op.key, op.value, limits);
    case "get":
    case "delete":
      return rangeFault(op.range, limits);
    case "increment":
      return bytesFault(op.key, null, limits);
    case "append":
      return appendBytesFault(op.records, limits);
    case "txn":
      return txnFault(op, limits, depth + 1);
  }
}

/** Converts a branch's results. Keys are returned as strings if the operation used strings, and otherwise as bytes. */
function resultsOf(results: readonly TxnOpResult[], branch: Transaction["then"]): OperationResult[] {
  return results.map((result, i) => {
    const operation = branch[i];
    const asText = operation?.asText ?? true;
    switch (result.kind) {
      case "put": {
        const { previous } = result;
        return { kind: "put", previous: previous === null ? null : keyValueFromReply(previous, asText) };
      }
      case "delete": {
        const previous = result.previous.map((kv) => keyValueFromReply(kv, asText));
        return { kind: "delete", deleted: result.deleted, previous };
      }
      case "get": {
        const entries = result.entries.map((kv) => keyValueFromReply(kv, asText));
        return { kind: "get", kv: entries[0] ?? null, entries, more: result.more, count: result.count };
      }
      case "increment":
      case "append":
        return result;
      case "txn": {
        const nested = operation?.nested ?? null;
        const inner = (result.succeeded ? nested?.then : nested?.else) ?? [];
        return { kind: "txn", succeeded: result.succeeded, results: resultsOf(result.results, inner) };
      }
    }
  });
}
