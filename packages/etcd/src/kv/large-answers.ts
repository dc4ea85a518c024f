/**
 * Handles transactions and deletes whose results are too large for the state machine to return. The state machine
 * executes the request without its reads. The reads are then served from history, page by page, at the revision just
 * before or just after the request.
 */
import type { KeyRange } from "@raftkv/protocol";
import { DeleteRangeResponse, NO_BYTES, PutResponse, RangeRequest, RangeResponse } from "../wire/index.js";
import { ResponseOp, TxnResponse, encode } from "../wire/index.js";
import type { Encoded, Init, RequestOp, TxnRequest } from "../wire/index.js";
import { fieldAt } from "../wire/fields.js";
import { rangeOf } from "./keys.js";
import type { Keys } from "./keys.js";
import { clamped } from "./selection.js";
import { isInMemory } from "./send-pieces.js";
import type { Piece } from "./send-pieces.js";

/** The protobuf tags of `TxnResponse.responses`, of the members of `ResponseOp`, and of a delete's `prev_kvs`. */
const TAG = { responses: 0x1a, range: 0x0a, put: 0x12, delete: 0x1a, txn: 0x22, prevKvs: 0x1a } as const;

/** Returns an encoded `RangeResponse` without its header. The last piece holds the totals, the others hold entries. */
export type ReadRange = (request: RangeRequest) => Promise<Piece[]>;

export interface Revisions {
  readonly before: number;
  readonly after: number;
}

interface History {
  readonly revisions: Revisions;
  readonly read: ReadRange;
}

/** A transaction, split into the part that the state machine executes and the reads that are served from history. */
export class SplitTxn {
  readonly #request: TxnRequest;
  readonly #deferredReads = new Map<RequestOp, keyof Revisions>();

  constructor(request: TxnRequest) {
    this.#request = request;
    this.#plan(operationsOf(request.success));
    this.#plan(operationsOf(request.failure));
  }

  /** The transaction with the same compares and writes, but with each deferred read reduced to a trivial one. */
  get withoutReads(): TxnRequest {
    return this.#stripped(this.#request);
  }

  /** Encodes the full `TxnResponse`, given the response to `withoutReads`. */
  pieces(response: Init<TxnResponse>, revisions: Revisions, read: ReadRange): Promise<Piece[]> {
    return this.#encodeTxn(this.#request, response, { revisions, read });
  }

  async #encodeTxn(txn: TxnRequest, response: Init<TxnResponse>, history: History): Promise<Piece[]> {
    const { responses = [], ...head } = response;
    const branch = head.succeeded === true ? txn.success : txn.failure;
    const pieces: Piece[][] = [[encode(TxnResponse, head)]];
    for (const [at, op] of branch.entries()) {
      const opPieces = await this.#encodeOperation(op, responses[at] as Init<ResponseOp>, history);
      pieces.push(field(TAG.responses, opPieces));
    }
    return pieces.flat();
  }

  /** Completes the response to a stripped operation with what its deferred read finds. */
  async #encodeOperation(op: RequestOp, response: Init<ResponseOp>, history: History): Promise<Piece[]> {
    if (op.request_txn !== null) {
      const nestedResponse = response.response_txn as Init<TxnResponse>;
      return field(TAG.txn, await this.#encodeTxn(op.request_txn, nestedResponse, history));
    }
    const when = this.#deferredReads.get(op);
    if (when === undefined) return [encode(ResponseOp, response)];
    const { read } = history;
    const revision = history.revisions[when];
    if (op.request_range !== null) {
      const { header } = response.response_range as Init<RangeResponse>;
      const request = { ...op.request_range, revision: clamped(op.request_range.revision) || revision };
      return field(TAG.range, [encode(RangeResponse, { header }), ...(await read(request))]);
    }
    if (op.request_put !== null) {
      // `PutResponse.prev_kv` has the same tag as `RangeResponse.kvs`, so the bytes can be reused.
      const previous = await entriesAt(keysOf(op), revision, read);
      return field(TAG.put, [encode(PutResponse, response.response_put ?? {}), ...previous]);
    }
    const deletion = response.response_delete_range ?? {};
    return field(TAG.delete, await deletePieces(keysOf(op), deletion, revision, read));
  }

  /**
   * Chooses the revision at which each read is served from history. A read uses the revision before the transaction if
   * no earlier operation writes to its range, or else the revision after the transaction if no later operation does. If
   * writes both precede and follow the read, neither revision is right, so the read stays in the transaction.
   */
  #plan(operations: readonly RequestOp[]): void {
    const ranges = operations.map((op) => rangeOf(keysOf(op)));
    const writtenRanges = operations.map((op, at) => (isWrite(op) ? (ranges[at] ?? null) : null));
    for (const [at, op] of operations.entries()) {
      const range = ranges[at] ?? null;
      if (range === null || readsNothing(op)) continue;
      const isTouched = (other: KeyRange | null): boolean => other !== null && overlap(range, other);
      const isHistorical = (op.request_range?.revision ?? 0) > 0;
      if (isHistorical || !writtenRanges.slice(0, at).some(isTouched)) this.#deferredReads.set(op, "before");
      else if (!writtenRanges.slice(at).some(isTouched)) this.#deferredReads.set(op, "after");
    }
  }

  #stripped({ compare, failure, success }: TxnRequest): TxnRequest {
    const stripped = (op: RequestOp): RequestOp => {
      const { request_delete_range: deletion, request_put: put, request_range: get, request_txn: txn } = op;
      if (txn !== null) return { ...op, request_txn: this.#stripped(txn) };
      if (!this.#deferredReads.has(op)) return op;
      return {
        request_range: get && { ...get, range_end: NO_BYTES, count_only: true },
        request_put: put && { ...put, prev_kv: false },
        request_delete_range: deletion && { ...deletion, prev_kv: false },
        request_txn: null,
      };
    };
    return { compare, success: success.map(stripped), failure: failure.map(stripped) };
  }
}

/** Encodes a `DeleteRangeResponse` whose `prev_kvs` are the entries at `revision`. */
export async function deletePieces(
  keys: Keys,
  response: Init<DeleteRangeResponse> | Encoded,
  revision: number,
  read: ReadRange,
): Promise<Piece[]> {
  const entries = (await entriesAt(keys, revision, read)).map((piece) =>
    isInMemory(piece)
      ? asPrevious(piece)
      : {
          length: piece.length,
          read: () => piece.read().then((parts) => [asPrevious(Buffer.concat(parts))]),
        },
  );
  return [encode(DeleteRangeResponse, response), ...entries];
}

/** Retags encoded `kvs` as `prev_kvs`, in place. */
function asPrevious(entries: Uint8Array): Uint8Array {
  for (let at = 0; at < entries.length; at = fieldAt(entries, at).end) entries[at] = TAG.prevKvs;
  return entries;
}

async function entriesAt({ key, range_end }: Keys, revision: number, read: ReadRange): Promise<Piece[]> {
  const request = { ...RangeRequest.empty, key, range_end, revision } as RangeRequest;
  return (await read(request)).slice(0, -1);
}

function operationsOf(branch: readonly RequestOp[]): RequestOp[] {
  return branch.flatMap((op) =>
    op.request_txn === null ? [op] : operationsOf([...op.request_txn.success, ...op.request_txn.failure]),
  );
}

function isWrite(op: RequestOp): boolean {
  return op.request_range === null;
}

function readsNothing(op: RequestOp): boolean {
  return (op.request_put ?? op.request_delete_range)?.prev_kv === false;
}

function keysOf({ request_delete_range, request_put, request_range }: RequestOp): Keys {
  return request_range ?? request_delete_range ?? { key: request_put?.key ?? NO_BYTES, range_end: NO_BYTES };
}

function overlap(a: KeyRange, b: KeyRange): boolean {
  const isBelow = (key: Uint8Array, end: Uint8Array | null): boolean =>
    end === null || Buffer.compare(key, end) < 0;
  return isBelow(a.start, b.end) && isBelow(b.start, a.end);
}

/** Prefixes the pieces with a protobuf tag and with their total length as a varint. */
export function field<Part extends Piece>(tag: number, pieces: readonly Part[]): (Part | Uint8Array)[] {
  const head = [tag];
  let rest = pieces.reduce((sum, piece) => sum + piece.length, 0);
  for (; rest >= 128; rest = Math.floor(rest / 128)) head.push((rest & 127) | 128);
  return [Uint8Array.of(...head, rest), ...pieces];
}
