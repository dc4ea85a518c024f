import { service, unary } from "../method.js";
import { bool, bytes, enumOf, list, message, nested, secret, string, uint64 } from "../schema.js";
import type { Of } from "../schema.js";
import { ResponseHeader } from "./common.js";

export const PERMISSION_TYPE = { READ: 0, WRITE: 1, READWRITE: 2 } as const;

export const AuthEnableRequest = message({});

export const AuthDisableRequest = message({});

export const AuthStatusRequest = message({});

export const AuthenticateRequest = message({ name: string(1), password: secret(2) });
export type AuthenticateRequest = Of<typeof AuthenticateRequest>;

export const UserAddOptions = message({ no_password: bool(1) });
export type UserAddOptions = Of<typeof UserAddOptions>;

export const AuthUserAddRequest = message({
  name: string(1),
  password: secret(2),
  options: nested(3, UserAddOptions),
  hashedPassword: string(4),
});
export type AuthUserAddRequest = Of<typeof AuthUserAddRequest>;

export const AuthUserGetRequest = message({ name: string(1) });
export type AuthUserGetRequest = Of<typeof AuthUserGetRequest>;

export const AuthUserDeleteRequest = message({ name: string(1) });
export type AuthUserDeleteRequest = Of<typeof AuthUserDeleteRequest>;

export const AuthUserChangePasswordRequest = message({
  name: string(1),
  password: secret(2),
  hashedPassword: string(3),
});
export type AuthUserChangePasswordRequest = Of<typeof AuthUserChangePasswordRequest>;

export const AuthUserGrantRoleRequest = message({ user: string(1), role: string(2) });
export type AuthUserGrantRoleRequest = Of<typeof AuthUserGrantRoleRequest>;

export const AuthUserRevokeRoleRequest = message({ name: string(1), role: string(2) });
export type AuthUserRevokeRoleRequest = Of<typeof AuthUserRevokeRoleRequest>;

export const AuthRoleAddRequest = message({ name: string(1) });
export type AuthRoleAddRequest = Of<typeof AuthRoleAddRequest>;

export const AuthRoleGetRequest = message({ role: string(1) });
export type AuthRoleGetRequest = Of<typeof AuthRoleGetRequest>;

export const AuthUserListRequest = message({});

export const AuthRoleListRequest = message({});

export const AuthRoleDeleteRequest = message({ role: string(1) });
export type AuthRoleDeleteRequest = Of<typeof AuthRoleDeleteRequest>;

export const Permission = message({
  permType: enumOf(1, PERMISSION_TYPE),
  key: bytes(2),
  range_end: bytes(3),
});
export type Permission = Of<typeof Permission>;

export const AuthRoleGrantPermissionRequest = message({ name: string(1), perm: nested(2, Permission) });
export type AuthRoleGrantPermissionRequest = Of<typeof AuthRoleGrantPermissionRequest>;

export const AuthRoleRevokePermissionRequest = message({
  role: string(1),
  key: bytes(2),
  range_end: bytes(3),
});
export type AuthRoleRevokePermissionRequest = Of<typeof AuthRoleRevokePermissionRequest>;

export const AuthEnableResponse = message({ header: nested(1, ResponseHeader) });
export type AuthEnableResponse = Of<typeof AuthEnableResponse>;

export const AuthDisableResponse = message({ header: nested(1, ResponseHeader) });
export type AuthDisableResponse = Of<typeof AuthDisableResponse>;

export const AuthStatusResponse = message({
  header: nested(1, ResponseHeader),
  enabled: bool(2),
  authRevision: uint64(3),
});
export type AuthStatusResponse = Of<typeof AuthStatusResponse>;

export const AuthenticateResponse = message({ header: nested(1, ResponseHeader), token: string(2) });
export type AuthenticateResponse = Of<typeof AuthenticateResponse>;

export const AuthUserAddResponse = message({ header: nested(1, ResponseHeader) });
export type AuthUserAddResponse = Of<typeof AuthUserAddResponse>;

export const AuthUserGetResponse = message({ header: nested(1, ResponseHeader), roles: list(string(2)) });
export type AuthUserGetResponse = Of<typeof AuthUserGetResponse>;

export const AuthUserDeleteResponse = message({ header: nested(1, ResponseHeader) });
export type AuthUserDeleteResponse = Of<typeof AuthUserDeleteResponse>;

export const AuthUserChangePasswordResponse = message({ header: nested(1, ResponseHeader) });
export type AuthUserChangePasswordResponse = Of<typeof AuthUserChangePasswordResponse>;

export const AuthUserGrantRoleResponse = message({ header: nested(1, ResponseHeader) });
export type AuthUserGrantRoleResponse = Of<typeof AuthUserGrantRoleResponse>;

export const AuthUserRevokeRoleResponse = message({ header: nested(1, ResponseHeader) });
export type AuthUserRevokeRoleResponse = Of<typeof AuthUserRevokeRoleResponse>;

export const AuthRoleAddResponse = message({ header: nested(1, ResponseHeader) });
export type AuthRoleAddResponse = Of<typeof AuthRoleAddResponse>;

export const AuthRoleGetResponse = message({
  header: nested(1, ResponseHeader),
  perm: list(nested(2, Permission)),
});
export type AuthRoleGetResponse = Of<typeof AuthRoleGetResponse>;

export const AuthRoleListResponse = message({ header: nested(1, ResponseHeader), roles: list(string(2)) });
export type AuthRoleListResponse = Of<typeof AuthRoleListResponse>;

export const AuthUserListResponse = message({ header: nested(1, ResponseHeader), users: list(string(2)) });
export type AuthUserListResponse = Of<typeof AuthUserListResponse>;

export const AuthRoleDeleteResponse = message({ header: nested(1, ResponseHeader) });
export type AuthRoleDeleteResponse = Of<typeof AuthRoleDeleteResponse>;

export const AuthRoleGrantPermissionResponse = message({ header: nested(1, ResponseHeader) });
export type AuthRoleGrantPermissionResponse = Of<typeof AuthRoleGrantPermissionResponse>;

export const AuthRoleRevokePermissionResponse = message({ header: nested(1, ResponseHeader) });
export type AuthRoleRevokePermissionResponse = Of<typeof AuthRoleRevokePermissionResponse>;

export const Auth = service("etcdserverpb.Auth", {
  AuthEnable: unary(AuthEnableRequest, AuthEnableResponse, "auth/enable"),
  AuthDisable: unary(AuthDisableRequest, AuthDisableResponse, "auth/disable"),
  AuthStatus: unary(AuthStatusRequest, AuthStatusResponse, "auth/status"),
  Authenticate: unary(AuthenticateRequest, AuthenticateResponse, "auth/authenticate"),
  UserAdd: unary(AuthUserAddRequest, AuthUserAddResponse, "auth/user/add"),
  UserGet: unary(AuthUserGetRequest, AuthUserGetResponse, "auth/user/get"),
  UserList: unary(AuthUserListRequest, AuthUserListResponse, "auth/user/list"),
  UserDelete: unary(AuthUserDeleteRequest, AuthUserDeleteResponse, "auth/user/delete"),
  UserChangePassword: unary(
    AuthUserChangePasswordRequest,
    AuthUserChangePasswordResponse,
    "auth/user/changepw",
  ),
  UserGrantRole: unary(AuthUserGrantRoleRequest, AuthUserGrantRoleResponse, "auth/user/grant"),
  UserRevokeRole: unary(AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse, "auth/user/revoke"),
  RoleAdd: unary(AuthRoleAddRequest, AuthRoleAddResponse, "auth/role/add"),
  RoleGet: unary(AuthRoleGetRequest, AuthRoleGetResponse, "auth/role/get"),
  RoleList: unary(AuthRoleListRequest, AuthRoleListResponse, "auth/role/list"),
  RoleDelete: unary(AuthRoleDeleteRequest, AuthRoleDeleteResponse, "auth/role/delete"),
  RoleGrantPermission: unary(
    AuthRoleGrantPermissionRequest,
    AuthRoleGrantPermissionResponse,
    "auth/role/grant",
  ),
  RoleRevokePermission: unary(
    AuthRoleRevokePermissionRequest,
    AuthRoleRevokePermissionResponse,
    "auth/role/revoke",
  ),
});
