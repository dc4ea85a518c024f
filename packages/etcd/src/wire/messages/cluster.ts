import { service, unary } from "../method.js";
import { bool, list, message, nested, string, unsignedId } from "../schema.js";
import type { Of } from "../schema.js";
import { ResponseHeader } from "./common.js";

export const Member = message({
  ID: unsignedId(1),
  name: string(2),
  peerURLs: list(string(3)),
  clientURLs: list(string(4)),
  isLearner: bool(5),
});
export type Member = Of<typeof Member>;

export const MemberAddRequest = message({ peerURLs: list(string(1)), isLearner: bool(2) });
export type MemberAddRequest = Of<typeof MemberAddRequest>;

export const MemberAddResponse = message({
  header: nested(1, ResponseHeader),
  member: nested(2, Member),
  members: list(nested(3, Member)),
});
export type MemberAddResponse = Of<typeof MemberAddResponse>;

export const MemberRemoveRequest = message({ ID: unsignedId(1) });
export type MemberRemoveRequest = Of<typeof MemberRemoveRequest>;

export const MemberRemoveResponse = message({
  header: nested(1, ResponseHeader),
  members: list(nested(2, Member)),
});
export type MemberRemoveResponse = Of<typeof MemberRemoveResponse>;

export const MemberUpdateRequest = message({ ID: unsignedId(1), peerURLs: list(string(2)) });
export type MemberUpdateRequest = Of<typeof MemberUpdateRequest>;

export const MemberUpdateResponse = message({
  header: nested(1, ResponseHeader),
  members: list(nested(2, Member)),
});
export type MemberUpdateResponse = Of<typeof MemberUpdateResponse>;

export const MemberListRequest = message({ linearizable: bool(1) });
export type MemberListRequest = Of<typeof MemberListRequest>;

export const MemberListResponse = message({
  header: nested(1, ResponseHeader),
  members: list(nested(2, Member)),
});
export type MemberListResponse = Of<typeof MemberListResponse>;

export const MemberPromoteRequest = message({ ID: unsignedId(1) });
export type MemberPromoteRequest = Of<typeof MemberPromoteRequest>;

export const MemberPromoteResponse = message({
  header: nested(1, ResponseHeader),
  members: list(nested(2, Member)),
});
export type MemberPromoteResponse = Of<typeof MemberPromoteResponse>;

export const Cluster = service("etcdserverpb.Cluster", {
  MemberAdd: unary(MemberAddRequest, MemberAddResponse, "cluster/member/add"),
  MemberRemove: unary(MemberRemoveRequest, MemberRemoveResponse, "cluster/member/remove"),
  MemberUpdate: unary(MemberUpdateRequest, MemberUpdateResponse, "cluster/member/update"),
  MemberList: unary(MemberListRequest, MemberListResponse, "cluster/member/list"),
  MemberPromote: unary(MemberPromoteRequest, MemberPromoteResponse, "cluster/member/promote"),
});
