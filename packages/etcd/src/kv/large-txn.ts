/** Transactions that only read, and find more than the state machine answers at once. Their ranges are read one by one, at one revision. */
import type { Txn, TxnOp } from "@raftkv/protocol";
import type { TxnOutcome } from "../api/node-types.js";
import { RangeResponse, ResponseOp, TxnResponse, encode } from "../wire/index.js";
import type { Init, RangeRequest, RequestOp, ResponseHeader, TxnRequest } from "../wire/index.js";
import { placeholder } from "./commands.js";
import { clamped } from "./selection.js";

const TAG = { responses: 0x1a, range: 0x0a, txn: 0x22 } as const;

/** Gives a `RangeResponse` without its header, encoded. */
export type ReadRange = (request: RangeRequest) => Promise<Uint8Array[]>;

/** The same transaction, whose gets find next to nothing. It tells which branches are taken. */
export function branchesOnly<Nested extends Txn>(txn: Nested): Nested {
  const emptied = (op: TxnOp): TxnOp => {
    if (op.kind === "get") return placeholder(op.range.start, op.extra?.revision ?? 0);
    return op.kind === "txn" ? branchesOnly(op) : op;
  };
  return { ...txn, then: txn.then.map(emptied), else: txn.else.map(emptied) };
}

/** Encodes the `TxnResponse`. `header` has the revision at which the compares were judged. */
export function txnPieces(
  request: TxnRequest,
  outcome: TxnOutcome,
  header: ResponseHeader,
  read: ReadRange,
): Promise<Uint8Array[]> {
  const { revision } = header;

  async function ofTxn(txn: TxnRequest, { results, succeeded }: TxnOutcome, own: Init<ResponseHeader>) {
    const pieces: Uint8Array[] = [encode(TxnResponse, { header: own, succeeded })];
    for (const [at, op] of (succeeded ? txn.success : txn.failure).entries())
      pieces.push(...field(TAG.responses, await ofOperation(op, results[at] as TxnOutcome)));
    return pieces;
  }

  async function ofOperation(op: RequestOp, nested: TxnOutcome): Promise<Uint8Array[]> {
    if (op.request_txn !== null) return field(TAG.txn, await ofTxn(op.request_txn, nested, {}));
    // A delete in a range that holds nothing is no write.
    if (op.request_range === null)
      return [encode(ResponseOp, { response_delete_range: { header: { revision } } })];
    const found = await read({
      ...op.request_range,
      revision: clamped(op.request_range.revision) || revision,
    });
    return field(TAG.range, [encode(RangeResponse, { header: { revision } }), ...found]);
  }

  return ofTxn(request, outcome, header);
}

function field(tag: number, pieces: readonly Uint8Array[]): Uint8Array[] {
  const head = [tag];
  let rest = pieces.reduce((sum, piece) => sum + piece.length, 0);
  for (; rest >= 128; rest = Math.floor(rest / 128)) head.push((rest & 127) | 128);
  return [Uint8Array.of(...head, rest), ...pieces];
}
