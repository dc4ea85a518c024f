import { duplex, service, unary } from "../method.js";
import { bool, bytes, int64, list, message, nested, signedId, string } from "../schema.js";
import type { Of } from "../schema.js";
import { EmptyRequest, HeaderResponse, ResponseHeader } from "./common.js";

export const LeaseGrantRequest = message({ TTL: int64(1), ID: signedId(2) });

export const LeaseGrantResponse = message({
  header: nested(1, ResponseHeader),
  ID: signedId(2),
  TTL: int64(3),
  error: string(4),
});

export const LeaseRevokeRequest = message({ ID: signedId(1) });

export const LeaseKeepAliveRequest = message({ ID: signedId(1) });
export type LeaseKeepAliveRequest = Of<typeof LeaseKeepAliveRequest>;

export const LeaseKeepAliveResponse = message({
  header: nested(1, ResponseHeader),
  ID: signedId(2),
  TTL: int64(3),
});
export type LeaseKeepAliveResponse = Of<typeof LeaseKeepAliveResponse>;

export const LeaseTimeToLiveRequest = message({ ID: signedId(1), keys: bool(2) });
export type LeaseTimeToLiveRequest = Of<typeof LeaseTimeToLiveRequest>;

export const LeaseTimeToLiveResponse = message({
  header: nested(1, ResponseHeader),
  ID: signedId(2),
  TTL: int64(3),
  grantedTTL: int64(4),
  keys: list(bytes(5)),
});
export type LeaseTimeToLiveResponse = Of<typeof LeaseTimeToLiveResponse>;

export const LeaseStatus = message({ ID: signedId(1) });

export const LeaseLeasesResponse = message({
  header: nested(1, ResponseHeader),
  leases: list(nested(2, LeaseStatus)),
});

export const Lease = service("etcdserverpb.Lease", {
  LeaseGrant: unary(LeaseGrantRequest, LeaseGrantResponse, "lease/grant"),
  LeaseRevoke: unary(LeaseRevokeRequest, HeaderResponse, "lease/revoke", "kv/lease/revoke"),
  LeaseKeepAlive: duplex(LeaseKeepAliveRequest, LeaseKeepAliveResponse, "lease/keepalive"),
  LeaseTimeToLive: unary(
    LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
    "lease/timetolive",
    "kv/lease/timetolive",
  ),
  LeaseLeases: unary(EmptyRequest, LeaseLeasesResponse, "lease/leases", "kv/lease/leases"),
});
