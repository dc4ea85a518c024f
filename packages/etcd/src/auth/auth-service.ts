import type { RequestRefusal } from "@raftkv/node";
import { AUTH_NAME_BYTES_MAX, PASSWORD_BYTES_MAX } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { AuthChange, AuthQuery, AuthView, Permission } from "@raftkv/protocol";
import { asyncRoute } from "../api/caller.js";
import type { Caller } from "../api/caller.js";
import {
  AUTH_FAILED,
  AUTH_NOT_ENABLED,
  BAD_AUTH_MANAGEMENT,
  ROLE_EMPTY,
  USER_EMPTY,
} from "../wire/errors.js";
import { NO_PERMISSION_GIVEN, NO_ROOT_ROLE, NO_ROOT_USER, PERMISSION_NOT_GRANTED } from "../wire/errors.js";
import { ownError, refuse } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { Route } from "../calls/call.js";
import { STATUS } from "../wire/status.js";
import type { Status } from "../wire/status.js";
import { rangeOf } from "../kv/keys.js";
import { hasEnded } from "@raftkv/node";
import type { Keys } from "../kv/keys.js";
import { checkKeys } from "../kv/validate.js";
import { Auth, NO_BYTES } from "../wire/index.js";

/** Indexed by etcd's permission type. */
const ACCESSES: readonly Permission["access"][] = ["read", "write", "readwrite"];
const FIRST_KEY = Uint8Array.of(0);
const TO_THE_END = Uint8Array.of(0);

/** Maps the node's error codes to etcd's errors, for codes whose meaning depends on the call. */
type ErrorOverrides = Readonly<Record<string, Status>>;

export function authRoutes(member: LocalMember): Route[] {
  const change = async (caller: Caller, authRequest: AuthChange, overrides: ErrorOverrides = {}) => {
    checkNames(authRequest);
    unwrap(member, await caller.link.changeAuth(authRequest, caller.pending), overrides);
    return { header: member.header() };
  };
  const query = async (caller: Caller, authRequest: AuthQuery): Promise<AuthView> => {
    checkNames(authRequest);
    return unwrap(member, await caller.link.queryAuth(authRequest, caller.pending));
  };
  const permissionRange = (keys: Keys, whenEmpty: Status): Permission["range"] => {
    const range = rangeOf(keys) ?? refuse(whenEmpty);
    checkKeys(keys.key.length === 0 ? { ...keys, key: FIRST_KEY } : keys, member.node.limits);
    return range;
  };
  return [
    asyncRoute(member, Auth.AuthEnable, (_request, caller) =>
      change(
        caller,
        { kind: "enable", force: false },
        { USER_NOT_FOUND: NO_ROOT_USER, NOT_GRANTED: NO_ROOT_ROLE },
      ),
    ),
    asyncRoute(member, Auth.AuthDisable, (_request, caller) => change(caller, { kind: "disable" })),
    asyncRoute(member, Auth.AuthStatus, async (_request, caller) => {
      const { authRevision, enabled } = await caller.read({
        linearizable: true,
        isLarge: false,
        needs: "anybody",
        run: ({ machine: { users } }) => ({ authRevision: users.revision, enabled: users.enabled }),
      });
      return { header: member.header(), enabled, authRevision };
    }),
    asyncRoute(member, Auth.Authenticate, async ({ name, password }, _caller, call) => {
      if (Buffer.byteLength(name) > AUTH_NAME_BYTES_MAX) refuse(AUTH_FAILED);
      const { own } = member.identitiesOf(call);
      const attempt = attemptOf(password);
      const result = await member.node.auth.login(
        own.login,
        name,
        attempt.password,
        () => !hasEnded(call),
        attempt.legacyForm,
      );
      const { enabled, ticket } = unwrap(member, result);
      if (!enabled) refuse(AUTH_NOT_ENABLED);
      if (ticket !== null) await member.identitiesOf(call).loggedIn(ticket);
      return { header: member.header(), token: ticket ?? refuse(AUTH_FAILED) };
    }),
    asyncRoute(member, Auth.UserAdd, async (request, caller) => {
      if (request.name === "") refuse(USER_EMPTY);
      const password = request.options?.no_password === true ? null : newPasswordOf(request);
      return change(caller, { kind: "userAdd", name: request.name, password });
    }),
    asyncRoute(member, Auth.UserGet, async ({ name }, caller) => {
      const { users } = await query(caller, { kind: "user", name });
      return { header: member.header(), roles: users.flatMap(({ roles }) => roles) };
    }),
    asyncRoute(member, Auth.UserList, async (_request, caller) => {
      const { users } = await query(caller, { kind: "users" });
      return { header: member.header(), users: users.map(({ name }) => name) };
    }),
    asyncRoute(member, Auth.UserDelete, ({ name }, caller) => change(caller, { kind: "userDelete", name })),
    asyncRoute(member, Auth.UserChangePassword, async (request, caller) => {
      const { name } = request;
      const { users } = await query(caller, { kind: "user", name });
      // In etcd, a user who was created without a password can never be given one.
      const password = users[0]?.hasPassword === true ? newPasswordOf(request) : null;
      return change(caller, { kind: "userPassword", name, password });
    }),
    asyncRoute(member, Auth.UserGrantRole, ({ role, user }, caller) =>
      change(caller, { kind: "userGrant", name: user, role }),
    ),
    asyncRoute(member, Auth.UserRevokeRole, ({ name, role }, caller) =>
      change(caller, { kind: "userRevoke", name, role }),
    ),
    asyncRoute(member, Auth.RoleAdd, async ({ name }, caller) =>
      name === "" ? refuse(ROLE_EMPTY) : change(caller, { kind: "roleAdd", name }),
    ),
    asyncRoute(member, Auth.RoleGet, async ({ role }, caller) => {
      const { roles } = await query(caller, { kind: "role", name: role });
      // etcd has no access type for appending to streams.
      const etcdPermissions = roles
        .flatMap(({ permissions }) => permissions)
        .filter(({ access }) => ACCESSES.includes(access));
      return {
        header: member.header(),
        perm: etcdPermissions.map((permission) => toPermission(permission, role)),
      };
    }),
    asyncRoute(member, Auth.RoleList, async (_request, caller) => {
      const { roles } = await query(caller, { kind: "roles" });
      return { header: member.header(), roles: roles.map(({ name }) => name) };
    }),
    asyncRoute(member, Auth.RoleDelete, ({ role }, caller) =>
      change(caller, { kind: "roleDelete", name: role }),
    ),
    asyncRoute(member, Auth.RoleGrantPermission, async ({ name, perm }, caller) => {
      if (perm === null) refuse(NO_PERMISSION_GIVEN);
      const access = ACCESSES[perm.permType] ?? refuse(BAD_AUTH_MANAGEMENT);
      if (perm.key.length === 0) refuse(BAD_AUTH_MANAGEMENT);
      const range = permissionRange(perm, BAD_AUTH_MANAGEMENT);
      return change(caller, { kind: "roleAllow", name, permission: { access, range } });
    }),
    asyncRoute(member, Auth.RoleRevokePermission, async (request, caller) => {
      // The key may be empty here, because the native protocol can grant ranges that start at the empty key.
      const range = permissionRange(request, PERMISSION_NOT_GRANTED);
      const overrides = { NOT_GRANTED: PERMISSION_NOT_GRANTED };
      return change(caller, { kind: "roleDeny", name: request.role, range }, overrides);
    }),
  ];
}

function unwrap<Answer extends object>(
  member: LocalMember,
  result: Answer | RequestRefusal,
  overrides: ErrorOverrides = {},
): Answer {
  if (!("code" in result)) return result;
  return refuse(overrides[result.code] ?? member.statusOf(result));
}

function checkNames(authRequest: AuthChange | AuthQuery): void {
  const names = [
    "name" in authRequest ? authRequest.name : "",
    "role" in authRequest ? authRequest.role : "",
  ];
  if (names.some((name) => Buffer.byteLength(name) > AUTH_NAME_BYTES_MAX))
    refuse(ownError(STATUS.invalidArgument, `a name must be at most ${AUTH_NAME_BYTES_MAX} bytes`));
}

function toPermission({ access, range: { end, start } }: Permission, role: string) {
  // etcd reports "all keys" with the start key "\0", except for the root role, where the key is empty.
  const isAllKeys = start.length === 0 && end === null && role !== "root";
  const isSingleKey = end !== null && Buffer.compare(end, singleKey(start).end ?? start) === 0;
  return {
    permType: ACCESSES.indexOf(access),
    key: isAllKeys ? FIRST_KEY : start,
    range_end: isSingleKey ? NO_BYTES : (end ?? TO_THE_END),
  };
}

// Passwords are byte strings. A JSON string with a lone surrogate has no UTF-8 encoding, so it is not a password.

const LONE_SURROGATE = /\p{Surrogate}/u;

/**
 * Validates a new password and returns its bytes. An empty password passes here, because the node rejects it later.
 * @throws {StatusError}
 */
function newPasswordOf(request: {
  readonly password: string | Buffer;
  readonly hashedPassword: string;
}): Buffer {
  const invalid = (message: string): never => refuse(ownError(STATUS.invalidArgument, message));
  if (request.hashedPassword !== "") invalid("bcrypt hashes are not supported: send the password itself");
  const bytes = bytesOf(request.password) ?? invalid("a password in JSON must be valid UTF-8");
  return bytes.length <= PASSWORD_BYTES_MAX
    ? bytes
    : invalid(`a password must be at most ${PASSWORD_BYTES_MAX} bytes`);
}

/**
 * Returns the bytes of a password given at login. raftkv 0.2.0 replaced invalid UTF-8 with U+FFFD before hashing, so a
 * hash that it stored matches only the altered password, `legacyForm`. If nothing is replaced, `legacyForm` is null.
 * @throws {StatusError} if the password is too long.
 */
function attemptOf(given: string | Buffer): { password: Buffer; legacyForm: Buffer | null } {
  if (Buffer.byteLength(given) > PASSWORD_BYTES_MAX) refuse(AUTH_FAILED);
  const password = bytesOf(given) ?? NO_BYTES;
  const legacyForm = Buffer.from(given.toString());
  return { password, legacyForm: legacyForm.equals(password) ? null : legacyForm };
}

function bytesOf(password: string | Buffer): Buffer | null {
  return typeof password === "string" && LONE_SURROGATE.test(password) ? null : Buffer.from(password);
}
