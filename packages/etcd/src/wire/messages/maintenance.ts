import { serverStream, service, unary } from "../method.js";
import {
  bool,
  bytes,
  enumOf,
  int64,
  list,
  message,
  nested,
  string,
  uint32,
  uint64,
  unsignedId,
} from "../schema.js";
import type { Of } from "../schema.js";
import { EmptyRequest, HeaderResponse, ResponseHeader } from "./common.js";

export const ALARM_TYPE = { NONE: 0, NOSPACE: 1, CORRUPT: 2 } as const;

export const ALARM_ACTION = { GET: 0, ACTIVATE: 1, DEACTIVATE: 2 } as const;

export const DOWNGRADE_ACTION = { VALIDATE: 0, ENABLE: 1, CANCEL: 2 } as const;

export const HashKVRequest = message({ revision: int64(1) });

export const HashKVResponse = message({
  header: nested(1, ResponseHeader),
  hash: uint32(2),
  compact_revision: int64(3),
  hash_revision: int64(4),
});
export type HashKVResponse = Of<typeof HashKVResponse>;

export const HashResponse = message({ header: nested(1, ResponseHeader), hash: uint32(2) });

export const SnapshotResponse = message({
  header: nested(1, ResponseHeader),
  remaining_bytes: uint64(2),
  blob: bytes(3),
  version: string(4),
});
export type SnapshotResponse = Of<typeof SnapshotResponse>;

export const MoveLeaderRequest = message({ targetID: unsignedId(1) });

export const AlarmRequest = message({
  action: enumOf(1, ALARM_ACTION),
  memberID: unsignedId(2),
  alarm: enumOf(3, ALARM_TYPE),
});
export type AlarmRequest = Of<typeof AlarmRequest>;

export const AlarmMember = message({ memberID: unsignedId(1), alarm: enumOf(2, ALARM_TYPE) });
export type AlarmMember = Of<typeof AlarmMember>;

export const AlarmResponse = message({
  header: nested(1, ResponseHeader),
  alarms: list(nested(2, AlarmMember)),
});

export const DowngradeRequest = message({ action: enumOf(1, DOWNGRADE_ACTION), version: string(2) });

export const DowngradeResponse = message({ header: nested(1, ResponseHeader), version: string(2) });

export const DowngradeInfo = message({ enabled: bool(1), targetVersion: string(2) });

export const StatusResponse = message({
  header: nested(1, ResponseHeader),
  version: string(2),
  dbSize: int64(3),
  leader: unsignedId(4),
  raftIndex: uint64(5),
  raftTerm: uint64(6),
  raftAppliedIndex: uint64(7),
  errors: list(string(8)),
  dbSizeInUse: int64(9),
  isLearner: bool(10),
  storageVersion: string(11),
  dbSizeQuota: int64(12),
  downgradeInfo: nested(13, DowngradeInfo),
});
export type StatusResponse = Of<typeof StatusResponse>;

export const Maintenance = service("etcdserverpb.Maintenance", {
  Alarm: unary(AlarmRequest, AlarmResponse, "maintenance/alarm"),
  Status: unary(EmptyRequest, StatusResponse, "maintenance/status"),
  Defragment: unary(EmptyRequest, HeaderResponse, "maintenance/defragment"),
  Hash: unary(EmptyRequest, HashResponse, "maintenance/hash"),
  HashKV: unary(HashKVRequest, HashKVResponse, "maintenance/hashkv"),
  Snapshot: serverStream(EmptyRequest, SnapshotResponse, "maintenance/snapshot"),
  MoveLeader: unary(MoveLeaderRequest, HeaderResponse, "maintenance/transfer-leadership"),
  Downgrade: unary(DowngradeRequest, DowngradeResponse, "maintenance/downgrade"),
});
