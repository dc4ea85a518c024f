import { service, unary } from "../method.js";
import { bool, bytes, enumOf, list, message, nested, secret, string, uint64 } from "../schema.js";
import type { Of } from "../schema.js";
import { EmptyRequest, HeaderResponse, ResponseHeader } from "./common.js";

export const PERMISSION_TYPE = { READ: 0, WRITE: 1, READWRITE: 2 } as const;

export const AuthenticateRequest = message({ name: string(1), password: secret(2) });

export const UserAddOptions = message({ no_password: bool(1) });

export const AuthUserAddRequest = message({
  name: string(1),
  password: secret(2),
  options: nested(3, UserAddOptions),
  hashedPassword: string(4),
});

export const AuthUserGetRequest = message({ name: string(1) });

export const AuthUserDeleteRequest = message({ name: string(1) });

export const AuthUserChangePasswordRequest = message({
  name: string(1),
  password: secret(2),
  hashedPassword: string(3),
});

export const AuthUserGrantRoleRequest = message({ user: string(1), role: string(2) });

export const AuthUserRevokeRoleRequest = message({ name: string(1), role: string(2) });

export const AuthRoleAddRequest = message({ name: string(1) });

export const AuthRoleGetRequest = message({ role: string(1) });

export const AuthRoleDeleteRequest = message({ role: string(1) });

export const Permission = message({
  permType: enumOf(1, PERMISSION_TYPE),
  key: bytes(2),
  range_end: bytes(3),
});
export type Permission = Of<typeof Permission>;

export const AuthRoleGrantPermissionRequest = message({ name: string(1), perm: nested(2, Permission) });

export const AuthRoleRevokePermissionRequest = message({
  role: string(1),
  key: bytes(2),
  range_end: bytes(3),
});

export const AuthStatusResponse = message({
  header: nested(1, ResponseHeader),
  enabled: bool(2),
  authRevision: uint64(3),
});

export const AuthenticateResponse = message({ header: nested(1, ResponseHeader), token: string(2) });

export const AuthUserGetResponse = message({ header: nested(1, ResponseHeader), roles: list(string(2)) });

export const AuthRoleGetResponse = message({
  header: nested(1, ResponseHeader),
  perm: list(nested(2, Permission)),
});

export const AuthRoleListResponse = message({ header: nested(1, ResponseHeader), roles: list(string(2)) });

export const AuthUserListResponse = message({ header: nested(1, ResponseHeader), users: list(string(2)) });

export const Auth = service("etcdserverpb.Auth", {
  AuthEnable: unary(EmptyRequest, HeaderResponse, "auth/enable"),
  AuthDisable: unary(EmptyRequest, HeaderResponse, "auth/disable"),
  AuthStatus: unary(EmptyRequest, AuthStatusResponse, "auth/status"),
  Authenticate: unary(AuthenticateRequest, AuthenticateResponse, "auth/authenticate"),
  UserAdd: unary(AuthUserAddRequest, HeaderResponse, "auth/user/add"),
  UserGet: unary(AuthUserGetRequest, AuthUserGetResponse, "auth/user/get"),
  UserList: unary(EmptyRequest, AuthUserListResponse, "auth/user/list"),
  UserDelete: unary(AuthUserDeleteRequest, HeaderResponse, "auth/user/delete"),
  UserChangePassword: unary(AuthUserChangePasswordRequest, HeaderResponse, "auth/user/changepw"),
  UserGrantRole: unary(AuthUserGrantRoleRequest, HeaderResponse, "auth/user/grant"),
  UserRevokeRole: unary(AuthUserRevokeRoleRequest, HeaderResponse, "auth/user/revoke"),
  RoleAdd: unary(AuthRoleAddRequest, HeaderResponse, "auth/role/add"),
  RoleGet: unary(AuthRoleGetRequest, AuthRoleGetResponse, "auth/role/get"),
  RoleList: unary(EmptyRequest, AuthRoleListResponse, "auth/role/list"),
  RoleDelete: unary(AuthRoleDeleteRequest, HeaderResponse, "auth/role/delete"),
  RoleGrantPermission: unary(AuthRoleGrantPermissionRequest, HeaderResponse, "auth/role/grant"),
  RoleRevokePermission: unary(AuthRoleRevokePermissionRequest, HeaderResponse, "auth/role/revoke"),
});
