import { serverStream, service, unary } from "../method.js";
import { bool, bytes, enumOf, int64, list, message, nested, oneOf, signedId } from "../schema.js";
import type { MessageType, Of } from "../schema.js";
import { HeaderResponse, KeyValue, ResponseHeader } from "./common.js";

export const SORT_ORDER = { NONE: 0, ASCEND: 1, DESCEND: 2 } as const;

export const SORT_TARGET = { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 } as const;

export const COMPARE_RESULT = { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 } as const;

export const COMPARE_TARGET = { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 } as const;

export const RangeRequest = message({
  key: bytes(1),
  range_end: bytes(2),
  limit: int64(3),
  revision: int64(4),
  sort_order: enumOf(5, SORT_ORDER),
  sort_target: enumOf(6, SORT_TARGET),
  serializable: bool(7),
  keys_only: bool(8),
  count_only: bool(9),
  min_mod_revision: int64(10),
  max_mod_revision: int64(11),
  min_create_revision: int64(12),
  max_create_revision: int64(13),
});
export type RangeRequest = Of<typeof RangeRequest>;

export const RangeResponse = message({
  header: nested(1, ResponseHeader),
  kvs: list(nested(2, KeyValue)),
  more: bool(3),
  count: int64(4),
});
export type RangeResponse = Of<typeof RangeResponse>;

export const PutRequest = message({
  key: bytes(1),
  value: bytes(2),
  lease: signedId(3),
  prev_kv: bool(4),
  ignore_value: bool(5),
  ignore_lease: bool(6),
});
export type PutRequest = Of<typeof PutRequest>;

export const PutResponse = message({ header: nested(1, ResponseHeader), prev_kv: nested(2, KeyValue) });
export type PutResponse = Of<typeof PutResponse>;

export const DeleteRangeRequest = message({ key: bytes(1), range_end: bytes(2), prev_kv: bool(3) });
export type DeleteRangeRequest = Of<typeof DeleteRangeRequest>;

export const DeleteRangeResponse = message({
  header: nested(1, ResponseHeader),
  deleted: int64(2),
  prev_kvs: list(nested(3, KeyValue)),
});
export type DeleteRangeResponse = Of<typeof DeleteRangeResponse>;

export interface RequestOp {
  readonly request_range: RangeRequest | null;
  readonly request_put: PutRequest | null;
  readonly request_delete_range: DeleteRangeRequest | null;
  readonly request_txn: TxnRequest | null;
}
export const RequestOp: MessageType<RequestOp> = message({
  request_range: oneOf(nested(1, RangeRequest)),
  request_put: oneOf(nested(2, PutRequest)),
  request_delete_range: oneOf(nested(3, DeleteRangeRequest)),
  request_txn: oneOf(nested(4, () => TxnRequest)),
});

export interface ResponseOp {
  readonly response_range: RangeResponse | null;
  readonly response_put: PutResponse | null;
  readonly response_delete_range: DeleteRangeResponse | null;
  readonly response_txn: TxnResponse | null;
}
export const ResponseOp: MessageType<ResponseOp> = message({
  response_range: oneOf(nested(1, RangeResponse)),
  response_put: oneOf(nested(2, PutResponse)),
  response_delete_range: oneOf(nested(3, DeleteRangeResponse)),
  response_txn: oneOf(nested(4, () => TxnResponse)),
});

export const Compare = message({
  result: enumOf(1, COMPARE_RESULT),
  target: enumOf(2, COMPARE_TARGET),
  key: bytes(3),
  version: oneOf(int64(4)),
  create_revision: oneOf(int64(5)),
  mod_revision: oneOf(int64(6)),
  value: oneOf(bytes(7)),
  lease: oneOf(signedId(8)),
  range_end: bytes(64),
});
export type Compare = Of<typeof Compare>;

export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}
export const TxnRequest: MessageType<TxnRequest> = message({
  compare: list(nested(1, Compare)),
  success: list(nested(2, RequestOp)),
  failure: list(nested(3, RequestOp)),
});

export interface TxnResponse {
  readonly header: ResponseHeader | null;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
}
export const TxnResponse: MessageType<TxnResponse> = message({
  header: nested(1, ResponseHeader),
  succeeded: bool(2),
  responses: list(nested(3, ResponseOp)),
});

export const CompactionRequest = message({ revision: int64(1), physical: bool(2) });

export const RangeStreamResponse = message({ range_response: nested(1, RangeResponse) });
export type RangeStreamResponse = Of<typeof RangeStreamResponse>;

export const KV = service("etcdserverpb.KV", {
  Range: unary(RangeRequest, RangeResponse, "kv/range"),
  RangeStream: serverStream(RangeRequest, RangeStreamResponse),
  Put: unary(PutRequest, PutResponse, "kv/put"),
  DeleteRange: unary(DeleteRangeRequest, DeleteRangeResponse, "kv/deleterange"),
  Txn: unary(TxnRequest, TxnResponse, "kv/txn"),
  Compact: unary(CompactionRequest, HeaderResponse, "kv/compaction"),
});
