import { duplex, service } from "../method.js";
import { bool, bytes, enumOf, int64, list, message, nested, oneOf, signedId, string } from "../schema.js";
import type { Of } from "../schema.js";
import { EmptyRequest, KeyValue, ResponseHeader } from "./common.js";

export const EVENT_TYPE = { PUT: 0, DELETE: 1 } as const;

export const FILTER_TYPE = { NOPUT: 0, NODELETE: 1 } as const;

export const Event = message({
  type: enumOf(1, EVENT_TYPE),
  kv: nested(2, KeyValue),
  prev_kv: nested(3, KeyValue),
});
export type Event = Of<typeof Event>;

export const WatchCreateRequest = message({
  key: bytes(1),
  range_end: bytes(2),
  start_revision: int64(3),
  progress_notify: bool(4),
  filters: list(enumOf(5, FILTER_TYPE)),
  prev_kv: bool(6),
  watch_id: signedId(7),
  fragment: bool(8),
});
export type WatchCreateRequest = Of<typeof WatchCreateRequest>;

export const WatchCancelRequest = message({ watch_id: signedId(1) });

export const WatchRequest = message({
  create_request: oneOf(nested(1, WatchCreateRequest)),
  cancel_request: oneOf(nested(2, WatchCancelRequest)),
  progress_request: oneOf(nested(3, EmptyRequest)),
});
export type WatchRequest = Of<typeof WatchRequest>;

export const WatchResponse = message({
  header: nested(1, ResponseHeader),
  watch_id: signedId(2),
  created: bool(3),
  canceled: bool(4),
  compact_revision: int64(5),
  cancel_reason: string(6),
  fragment: bool(7),
  events: list(nested(11, Event)),
});
export type WatchResponse = Of<typeof WatchResponse>;

export const Watch = service("etcdserverpb.Watch", {
  Watch: duplex(WatchRequest, WatchResponse, "watch"),
});
