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

export const MemberAddResponse = message({
  header: nested(1, ResponseHeader),
  member: nested(2, Member),
  members: list(nested(3, Member)),
});

export const MemberRemoveRequest = message({ ID: unsignedId(1) });

export const MemberUpdateRequest = message({ ID: unsignedId(1), peerURLs: list(string(2)) });

export const MemberListRequest = message({ linearizable: bool(1) });

export const MemberPromoteRequest = message({ ID: unsignedId(1) });

const MembersResponse = message({ header: nested(1, ResponseHeader), members: list(nested(2, Member)) });

export const Cluster = service("etcdserverpb.Cluster", {
  MemberAdd: unary(MemberAddRequest, MemberAddResponse, "cluster/member/add"),
  MemberRemove: unary(MemberRemoveRequest, MembersResponse, "cluster/member/remove"),
  MemberUpdate: unary(MemberUpdateRequest, MembersResponse, "cluster/member/update"),
  MemberList: unary(MemberListRequest, MembersResponse, "cluster/member/list"),
  MemberPromote: unary(MemberPromoteRequest, MembersResponse, "cluster/member/promote"),
});
