import type { KeyRange, Permission } from "../model.js";
import type { Op } from "../op.js";

/** The maximum length of a user or role name in UTF-8. */
export const AUTH_NAME_BYTES_MAX = 256;
export const PASSWORD_BYTES_MAX = 1024;

/** Passwords are sent as bytes, because error messages may quote a string but never quote bytes. */
export type LoginProof =
  | { readonly kind: "password"; readonly name: string; readonly password: Uint8Array }
  | { readonly kind: "ticket"; readonly ticket: string }
  /** Asks for the connection's current user and a new ticket. */
  | { readonly kind: "connection" };

export interface LoginResult {
  /** Whether authentication is enabled. While it is disabled, logins never fail. */
  readonly enabled: boolean;
  /** The connection's user, or null if it is unauthenticated. */
  readonly user: string | null;
  /** A token that every member accepts instead of the password for `ttlMs`. Certificate logins get none. */
  readonly ticket: string | null;
  readonly ttlMs: number;
}

export type AuthChange =
  /** `force` waives the requirement for TLS between the members. */
  | { readonly kind: "enable"; readonly force: boolean }
  | { readonly kind: "disable" }
  /** A user without a password can log in only by certificate. */
  | { readonly kind: "userAdd" | "userPassword"; readonly name: string; readonly password: Uint8Array | null }
  | { readonly kind: "userDelete" | "roleAdd" | "roleDelete"; readonly name: string }
  | { readonly kind: "userGrant" | "userRevoke"; readonly name: string; readonly role: string }
  /** Replaces the role's permission for the same range. */
  | { readonly kind: "roleAllow"; readonly name: string; readonly permission: Permission }
  /** Removes the role's permission for exactly this range. */
  | { readonly kind: "roleDeny"; readonly name: string; readonly range: KeyRange };

export type AuthQuery =
  | { readonly kind: "status" | "users" | "roles" }
  | { readonly kind: "user" | "role"; readonly name: string };

/** A user of the cluster. */
export interface UserInfo {
  /** The name that the user logs in with. */
  readonly name: string;
  /** The names of the user's roles. */
  readonly roles: readonly string[];
  /** False if the user can log in only by certificate. */
  readonly hasPassword: boolean;
}

/** A role, which gives its users access to ranges of keys. */
export interface RoleInfo {
  /** The role's name. */
  readonly name: string;
  /** The ranges, each with the kind of access. */
  readonly permissions: readonly Permission[];
}

/** The users and roles that a query requested, sorted by name. */
export interface AuthView {
  readonly enabled: boolean;
  /** Starts at 1 and increases with every change, as in etcd. */
  readonly authRevision: number;
  readonly users: readonly UserInfo[];
  readonly roles: readonly RoleInfo[];
}

interface RequestFields {
  readonly requestId: number;
  readonly deadlineMs: number;
}
export interface LoginRequest extends RequestFields {
  readonly op: typeof Op.login;
  readonly proof: LoginProof;
}
export interface AuthChangeRequest extends RequestFields {
  readonly op: typeof Op.authChange;
  readonly change: AuthChange;
}
export interface AuthQueryRequest extends RequestFields {
  readonly op: typeof Op.authQuery;
  readonly query: AuthQuery;
}
export type AuthRequest = LoginRequest | AuthChangeRequest | AuthQueryRequest;

export interface LoginReply extends LoginResult {
  readonly requestId: number;
  readonly op: typeof Op.login;
}
export interface AuthChangeReply {
  readonly requestId: number;
  readonly op: typeof Op.authChange;
  readonly authRevision: number;
}
export interface AuthQueryReply extends AuthView {
  readonly requestId: number;
  readonly op: typeof Op.authQuery;
}
export type AuthReply = LoginReply | AuthChangeReply | AuthQueryReply;

/** An access type's wire number is its 1-based position in this list. */
export const ACCESSES = [
  "read",
  "write",
  "readwrite",
  "append",
] as const satisfies readonly Permission["access"][];
