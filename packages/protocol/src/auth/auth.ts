// What clients ask and are told about logins, users and roles.
import type { KeyRange, Permission } from "../model.js";
import type { Op } from "../op.js";

/** The name of a user or a role, in UTF-8. */
export const AUTH_NAME_BYTES_MAX = 256;
export const PASSWORD_BYTES_MAX = 1024;

/** Passwords travel as bytes, which no message about a bad frame shows. */
export type LoginProof =
  | { readonly kind: "password"; readonly name: string; readonly password: Uint8Array }
  | { readonly kind: "ticket"; readonly ticket: string }
  /** Asks whose the connection is, and for a new ticket. */
  | { readonly kind: "connection" };

export interface LoginResult {
  /** Whether authentication is on. While it is off no login fails. */
  readonly enabled: boolean;
  /** Null: the connection is nobody's. */
  readonly user: string | null;
  /** Every member takes it instead of the password, for `ttlMs`. A certificate earns none. */
  readonly ticket: string | null;
  readonly ttlMs: number;
}

export type AuthChange =
  /** `force` overrides the demand for TLS between the members. */
  | { readonly kind: "enable"; readonly force: boolean }
  | { readonly kind: "disable" }
  /** A user without a password comes by certificate only. */
  | { readonly kind: "userAdd" | "userPassword"; readonly name: string; readonly password: Uint8Array | null }
  | { readonly kind: "userDelete" | "roleAdd" | "roleDelete"; readonly name: string }
  | { readonly kind: "userGrant" | "userRevoke"; readonly name: string; readonly role: string }
  /** It replaces the role's permission for the same range. */
  | { readonly kind: "roleAllow"; readonly name: string; readonly permission: Permission }
  /** It takes the permission for exactly this range away. */
  | { readonly kind: "roleDeny"; readonly name: string; readonly range: KeyRange };

export type AuthQuery =
  | { readonly kind: "status" | "users" | "roles" }
  | { readonly kind: "user" | "role"; readonly name: string };

export interface UserInfo {
  readonly name: string;
  readonly roles: readonly string[];
  readonly hasPassword: boolean;
}

export interface RoleInfo {
  readonly name: string;
  readonly permissions: readonly Permission[];
}

/** It has only the users and roles that were asked for, by ascending name. */
export interface AuthView {
  readonly enabled: boolean;
  /** Counts the changes from 1, as in etcd. */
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

/** Their numbers on the wire are their places, from 1. */
export const ACCESSES = ["read", "write", "readwrite"] as const satisfies readonly Permission["access"][];
