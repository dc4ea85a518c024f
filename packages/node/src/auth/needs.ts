import { Op } from "@raftkv/protocol";

/** A requirement that depends only on the client's identity, not on any key. */
export type AccessLevel = "anybody" | "login" | "root";

/**
 * The permission that an operation requires while authentication is on. Every value except `anybody` and `setting`
 * requires a login. The root role has all permissions.
 *
 * - `read`, `write`, `readwrite`: that permission on the whole key, range or stream. Returning previous values also
 * requires `read`, and a put with a lease also requires `leaseWrite`.
 * - `append`: `append` or `write` on the whole stream.
 * - `parts`: the permissions of every compare and every operation in both branches.
 * - `leaseWrite`: write permission on all keys of the lease.
 * - `leaseRead`: read permission on all keys of the lease, if the request asks for the keys.
 * - `filtered`: the reply omits entries that the user may not read.
 * - `self`: root, except that users may view their own account and roles.
 * - `setting`: the level set by `--status-access`.
 */
export type Need =
  | AccessLevel
  | "read"
  | "write"
  | "readwrite"
  | "append"
  | "parts"
  | "leaseWrite"
  | "leaseRead"
  | "filtered"
  | "self"
  | "setting";

/** The requirement of every client operation (A1). An operation that is not listed requires root. */
export const NEEDS: {
  readonly own: Readonly<Record<keyof typeof Op, Need>>;
  /** Keyed by gRPC path. The JSON gateway calls the same methods. */
  readonly etcd: Readonly<Record<string, Need>>;
  readonly http: Readonly<Record<string, Need>>;
} = {
  own: {
    login: "anybody",
    memberList: "anybody",
    watchCancel: "anybody",
    sessionOpen: "login",
    sessionKeepAlive: "login",
    sessionClose: "login",
    leaseGrant: "login",
    leaseList: "login",
    catalog: "login",
    leaderLeasesShow: "login",
    get: "read",
    keyTimeToLive: "read",
    range: "read",
    watch: "read",
    streamInfo: "read",
    history: "read",
    revisionAt: "login",
    // The check of a range's deletions also requires `read` on that range.
    undoCheck: "filtered",
    undo: "readwrite",
    put: "write",
    delete: "write",
    append: "append",
    streamChange: "write",
    increment: "readwrite",
    txn: "parts",
    leaseRevoke: "leaseWrite",
    leaseKeepAlive: "leaseWrite",
    leaseTimeToLive: "leaseRead",
    streamList: "filtered",
    expiryList: "filtered",
    authQuery: "self",
    authChange: "root",
    compact: "root",
    revisionRaise: "root",
    catalogChange: "root",
    memberChange: "root",
    leaderTransfer: "root",
    leaderLeasesSet: "root",
    usage: "root",
    quotaChange: "root",
    quotaList: "filtered",
    leaseOwners: "filtered",
  },
  etcd: {
    "/etcdserverpb.Auth/Authenticate": "anybody",
    "/etcdserverpb.Auth/AuthStatus": "anybody",
    "/etcdserverpb.Cluster/MemberList": "anybody",
    "/grpc.health.v1.Health/Check": "anybody",
    "/grpc.health.v1.Health/Watch": "anybody",
    "/etcdserverpb.Lease/LeaseGrant": "login",
    "/etcdserverpb.Lease/LeaseLeases": "login",
    "/etcdserverpb.Maintenance/Status": "login",
    // Any logged-in user may list alarms. Raising or disarming an alarm requires root.
    "/etcdserverpb.Maintenance/Alarm": "login",
    "/etcdserverpb.KV/Range": "read",
    "/etcdserverpb.KV/RangeStream": "read",
    "/etcdserverpb.Watch/Watch": "read",
    "/v3electionpb.Election/Leader": "read",
    "/v3electionpb.Election/Observe": "read",
    "/etcdserverpb.KV/Put": "write",
    "/etcdserverpb.KV/DeleteRange": "write",
    "/v3lockpb.Lock/Unlock": "write",
    "/v3lockpb.Lock/Lock": "readwrite",
    "/v3electionpb.Election/Campaign": "readwrite",
    "/v3electionpb.Election/Proclaim": "readwrite",
    "/v3electionpb.Election/Resign": "readwrite",
    "/etcdserverpb.KV/Txn": "parts",
    "/etcdserverpb.Lease/LeaseRevoke": "leaseWrite",
    "/etcdserverpb.Lease/LeaseKeepAlive": "leaseWrite",
    "/etcdserverpb.Lease/LeaseTimeToLive": "leaseRead",
    "/etcdserverpb.Auth/UserGet": "self",
    "/etcdserverpb.Auth/RoleGet": "self",
    "/etcdserverpb.KV/Compact": "root",
    "/etcdserverpb.Cluster/MemberAdd": "root",
    "/etcdserverpb.Cluster/MemberRemove": "root",
    "/etcdserverpb.Cluster/MemberUpdate": "root",
    "/etcdserverpb.Cluster/MemberPromote": "root",
    "/etcdserverpb.Maintenance/Defragment": "root",
    "/etcdserverpb.Maintenance/Hash": "root",
    "/etcdserverpb.Maintenance/HashKV": "root",
    "/etcdserverpb.Maintenance/Snapshot": "root",
    "/etcdserverpb.Maintenance/MoveLeader": "root",
    "/etcdserverpb.Maintenance/Downgrade": "root",
    "/etcdserverpb.Auth/AuthEnable": "root",
    "/etcdserverpb.Auth/AuthDisable": "root",
    "/etcdserverpb.Auth/UserAdd": "root",
    "/etcdserverpb.Auth/UserList": "root",
    "/etcdserverpb.Auth/UserDelete": "root",
    "/etcdserverpb.Auth/UserChangePassword": "root",
    "/etcdserverpb.Auth/UserGrantRole": "root",
    "/etcdserverpb.Auth/UserRevokeRole": "root",
    "/etcdserverpb.Auth/RoleAdd": "root",
    "/etcdserverpb.Auth/RoleList": "root",
    "/etcdserverpb.Auth/RoleDelete": "root",
    "/etcdserverpb.Auth/RoleGrantPermission": "root",
    "/etcdserverpb.Auth/RoleRevokePermission": "root",
  },
  http: {
    "/health": "anybody",
    "/ready": "anybody",
    "/voting": "anybody",
    "/reached": "anybody",
    "/livez": "anybody",
    "/livez/serializable_read": "anybody",
    "/readyz": "anybody",
    "/readyz/data_corruption": "anybody",
    "/readyz/serializable_read": "anybody",
    "/readyz/linearizable_read": "anybody",
    "/readyz/non_learner": "anybody",
    "/version": "anybody",
    "/metrics": "setting",
    "/v1/status": "setting",
    "/v1/status?hash=true": "root",
    "/v1/clients": "root",
    "/v1/snapshot": "root",
    "/v1/admin/checkpoint": "root",
    "/v1/admin/accept-backup": "root",
    "/v1/admin/history": "root",
    "/v1/admin/resume-expiry": "root",
  },
};

const BY_NUMBER = new Map<number, Need>(
  Object.entries(Op).map(([name, op]) => [op, NEEDS.own[name as keyof typeof Op]]),
);

/** Returns the access level that a native operation requires before its keys are checked. */
export function accessLevelFor(op: Op): AccessLevel {
  const need = BY_NUMBER.get(op) ?? "root";
  return need === "anybody" || need === "root" ? need : "login";
}
