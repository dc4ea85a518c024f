import { answering } from "../api/caller.js";
import { AUTH_NOT_ENABLED, ownError } from "../api/errors.js";
import type { LocalMember } from "../api/local-member.js";
import { route } from "../grpc/call.js";
import type { Route } from "../grpc/call.js";
import { STATUS } from "../grpc/status.js";
import type { Status } from "../grpc/status.js";
import { Auth } from "../wire/index.js";
import type { Method } from "../wire/index.js";

const missing = (what: string): Status => ({
  code: STATUS.failedPrecondition,
  message: `etcdserver: ${what}`,
});
const NO_USER = missing("user name not found");
const NO_ROLE = missing("role name not found");
const NO_USERS = ownError(STATUS.unimplemented, "this version has no users and roles");

/** Answers as an etcd does that has authentication off, and neither users nor roles. */
export function authRoutes(member: LocalMember): Route[] {
  const header = async () => ({ header: member.header() });
  const refusing = (status: Status, ...methods: Method<unknown, unknown, "unary">[]): Route[] =>
    methods.map((method) => route(method, (_request, call) => call.fail(status)));
  return [
    answering(member, Auth.AuthStatus, async () => ({ header: member.header(), authRevision: 1 })),
    answering(member, Auth.AuthDisable, header),
    answering(member, Auth.UserList, header),
    answering(member, Auth.RoleList, header),
    ...refusing(AUTH_NOT_ENABLED, Auth.Authenticate),
    ...refusing(missing("root user does not exist"), Auth.AuthEnable),
    ...refusing(NO_USER, Auth.UserGet, Auth.UserDelete, Auth.UserChangePassword),
    ...refusing(NO_USER, Auth.UserGrantRole, Auth.UserRevokeRole),
    ...refusing(NO_ROLE, Auth.RoleGet, Auth.RoleDelete, Auth.RoleGrantPermission, Auth.RoleRevokePermission),
    ...refusing(NO_USERS, Auth.UserAdd, Auth.RoleAdd),
  ];
}
