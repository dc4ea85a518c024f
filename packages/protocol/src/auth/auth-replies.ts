import { ProtocolError } from "../errors.js";
import type { Permission } from "../model.js";
import { Op } from "../op.js";
import type { WireReply } from "../op.js";
import { boolean, bytes, count, describe, list, text, tuple } from "../wire/values.js";
import { ACCESSES } from "./auth.js";
import type { AuthReply, AuthView, LoginResult, RoleInfo, UserInfo } from "./auth.js";

export function loginReply(requestId: number, { enabled, user, ticket, ttlMs }: LoginResult): WireReply {
  return [requestId, Op.login, enabled, user, ticket === null ? null : Buffer.from(ticket), ttlMs];
}

export function authChangeReply(requestId: number, authRevision: number): WireReply {
  return [requestId, Op.authChange, authRevision];
}

export function authQueryReply(requestId: number, view: AuthView): WireReply {
  const users = view.users.map(({ name, roles, hasPassword }) => [name, roles, hasPassword]);
  const roles = view.roles.map(({ name, permissions }) => [name, permissions.map(permissionToWire)]);
  return [requestId, Op.authQuery, view.enabled, view.authRevision, users, roles];
}

/** @throws {ProtocolError} */
export function authReplyFromWire(
  requestId: number,
  op: AuthReply["op"],
  fields: readonly unknown[],
): AuthReply {
  tuple(fields, op === Op.authChange ? 3 : 6, "a reply about users");
  if (op === Op.authChange)
    return { requestId, op, authRevision: count(fields[2], "the revision of the users") };
  const enabled = boolean(fields[2], "whether authentication is on");
  if (op === Op.login) {
    const user = fields[3] === null ? null : text(fields[3], "the user");
    const ticket = fields[4] === null ? null : Buffer.from(bytes(fields[4], "the ticket")).toString();
    return { requestId, op, enabled, user, ticket, ttlMs: count(fields[5], "the ticket's time to live") };
  }
  return {
    requestId,
    op,
    enabled,
    authRevision: count(fields[3], "the revision of the users"),
    users: list(fields[4], "the users").map(userFromWire),
    roles: list(fields[5], "the roles").map(roleFromWire),
  };
}

function permissionToWire({ access, range }: Permission): unknown[] {
  return [ACCESSES.indexOf(access) + 1, range.start, range.end];
}

function userFromWire(value: unknown): UserInfo {
  const [name, roles, hasPassword] = tuple(value, 3, "a user");
  return {
    name: text(name, "a user's name"),
    roles: list(roles, "a user's roles").map((role) => text(role, "a role's name")),
    hasPassword: boolean(hasPassword, "whether a user has a password"),
  };
}

function roleFromWire(value: unknown): RoleInfo {
  const [name, permissions] = tuple(value, 2, "a role");
  return {
    name: text(name, "a role's name"),
    permissions: list(permissions, "a role's permissions").map(permissionFromWire),
  };
}

function permissionFromWire(value: unknown): Permission {
  const [kind, start, end] = tuple(value, 3, "a permission");
  const access = ACCESSES[count(kind, "the access") - 1];
  if (access === undefined) throw new ProtocolError(`the access is ${describe(kind)}: 1 to 4 are known`);
  return { access, range: { start: bytes(start, "a key"), end: end === null ? null : bytes(end, "a key") } };
}
