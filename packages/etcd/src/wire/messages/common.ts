import { bytes, int64, message, nested, signedId, uint64, unsignedId } from "../schema.js";
import type { Of } from "../schema.js";

export const KeyValue = message({
  key: bytes(1),
  create_revision: int64(2),
  mod_revision: int64(3),
  version: int64(4),
  value: bytes(5),
  lease: signedId(6),
});
export type KeyValue = Of<typeof KeyValue>;

export const ResponseHeader = message({
  cluster_id: unsignedId(1),
  member_id: unsignedId(2),
  revision: int64(3),
  raft_term: uint64(4),
});
export type ResponseHeader = Of<typeof ResponseHeader>;

/** etcd gives these two a different name for each method, but no name appears on the wire. */
export const EmptyRequest = message({});
export const HeaderResponse = message({ header: nested(1, ResponseHeader) });
