import { ProtocolError } from "@raftkv/protocol";
import type { AuthChange, AuthQuery, AuthView, KeyRange, Namespace } from "@raftkv/protocol";
import type { Permission, RoleInfo, UserInfo } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import type { Bytes } from "../base/bytes.js";
import { WHOAMI_CALL, authChangeCall, authQueryCall } from "../calls/auth-calls.js";
import type { Call } from "../calls/call.js";
import { checkRangeFields, ownRange, refuseUndefinedBound, toKeyRange } from "../model/key-range.js";
import type { Range } from "../model/key-range.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { REQUEST_NAMES, REQUEST_OPTIONS } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { toName, toPassword } from "../options/credentials.js";

/** What a role may do with a range of keys. "append" is for appending to streams. */
export type Access = Permission["access"];

/** The state of authentication in the cluster. */
export interface AuthStatus {
  /** Whether clients must log in. */
  readonly enabled: boolean;
  /** Increases with every change to users or roles. */
  readonly authRevision: number;
}

/** The options of `auth.enable`. */
export interface EnableAuthOptions extends RequestOptions {
  /** Enables authentication even though the members communicate over a network without TLS. */
  readonly force?: boolean | undefined;
}

const ENABLE_OPTIONS = new OptionNames<EnableAuthOptions>({ ...REQUEST_NAMES, force: true });
const ACCESSES: ReadonlySet<unknown> = new Set<Access>(["read", "write", "readwrite", "append"]);

/**
 * Manages the cluster's users and roles. While authentication is enabled, these methods require the `root` role, except
 * that a user may read their own account and roles. Besides the codes listed on each method, changes can fail like
 * `put` and queries like `get`.
 */
export class Auth {
  readonly #submit: (call: Call, options: RequestOptions) => Promise<unknown>;
  readonly #namespace: Namespace | null;

  /** @internal Use `client.auth`. */
  constructor(
    submit: (call: Call, options: RequestOptions) => Promise<unknown>,
    namespace: Namespace | null,
  ) {
    this.#submit = submit;
    this.#namespace = namespace;
  }

  /**
   * Returns this client's user name, or null. Fails if the password is wrong, even while authentication is disabled.
   */
  async whoami(options: RequestOptions = NO_OPTIONS): Promise<string | null> {
    REQUEST_OPTIONS.check("auth.whoami", options);
    return this.#submit(WHOAMI_CALL, options) as Promise<string | null>;
  }

  /** Tells whether authentication is enabled. */
  async status(options: RequestOptions = NO_OPTIONS): Promise<AuthStatus> {
    const { authRevision, enabled } = await this.#query("status", { kind: "status" }, options);
    return { enabled, authRevision };
  }

  /**
   * Enables authentication.
   * @throws {RaftKvError} USER_NOT_FOUND or NOT_GRANTED if no user `root` has the role `root`; PEERS_NOT_SECURED.
   */
  async enable(options: EnableAuthOptions = NO_OPTIONS): Promise<void> {
    ENABLE_OPTIONS.check("auth.enable", options);
    await this.#submit(authChangeCall({ kind: "enable", force: options.force === true }), options);
  }

  /** Disables authentication, so that every client may do everything. Users and roles are kept. */
  async disable(options: RequestOptions = NO_OPTIONS): Promise<void> {
    await this.#change("disable", { kind: "disable" }, options);
  }

  /** Adds a user. With a null password, the user can log in only by certificate. @throws {RaftKvError} USER_EXISTS. */
  async addUser(name: string, password: Bytes | null, options: RequestOptions = NO_OPTIONS): Promise<void> {
    await this.#change("addUser", { kind: "userAdd", ...withPassword(name, password) }, options);
  }

  /** Changes a password, which invalidates the user's logins and tickets. @throws {RaftKvError} USER_NOT_FOUND. */
  async setPassword(
    name: string,
    password: Bytes | null,
    options: RequestOptions = NO_OPTIONS,
  ): Promise<void> {
    await this.#change("setPassword", { kind: "userPassword", ...withPassword(name, password) }, options);
  }

  /**
   * Deletes a user.
   * @throws {RaftKvError} USER_NOT_FOUND, ROOT_NEEDED.
   */
  async deleteUser(name: string, options: RequestOptions = NO_OPTIONS): Promise<void> {
    await this.#change("deleteUser", { kind: "userDelete", name: toName("user", name) }, options);
  }

  /** Gives a user a role. @throws {RaftKvError} USER_NOT_FOUND, ROLE_NOT_FOUND. */
  async grant(user: string, role: string, options: RequestOptions = NO_OPTIONS): Promise<void> {
    await this.#change("grant", { kind: "userGrant", ...withRole(user, role) }, options);
  }

  /**
   * Takes a role away from a user.
   * @throws {RaftKvError} USER_NOT_FOUND, NOT_GRANTED, ROOT_NEEDED.
   */
  async revoke(user: string, role: string, options: RequestOptions = NO_OPTIONS): Promise<void> {
    await this.#change("revoke", { kind: "userRevoke", ...withRole(user, role) }, options);
  }

  /** Lists all users, sorted by name. */
  async users(options: RequestOptions = NO_OPTIONS): Promise<readonly UserInfo[]> {
    return (await this.#query("users", { kind: "users" }, options)).users;
  }

  /**
   * Returns a user with its roles.
   * @throws {RaftKvError} USER_NOT_FOUND.
   */
  async user(name: string, options: RequestOptions = NO_OPTIONS): Promise<UserInfo> {
    return first((await this.#query("user", { kind: "user", name: toName("user", name) }, options)).users);
  }

  /**
   * Adds a role without permissions. `allow` gives it some.
   * @throws {RaftKvError} ROLE_EXISTS.
   */
  async addRole(name: string, options: RequestOptions = NO_OPTIONS): Promise<void> {
    await this.#change("addRole", { kind: "roleAdd", name: toName("role", name) }, options);
  }

  /** Deletes a role and removes it from all users. @throws {RaftKvError} ROLE_NOT_FOUND, ROOT_NEEDED. */
  async deleteRole(name: string, options: RequestOptions = NO_OPTIONS): Promise<void> {
    await this.#change("deleteRole", { kind: "roleDelete", name: toName("role", name) }, options);
  }

  /**
   * Sets a role's access to a key or range, replacing any earlier permission for exactly that range. On a namespaced
   * client, `keys` are relative to the namespace.
   * @throws {RaftKvError} ROLE_NOT_FOUND.
   */
  async allow(
    role: string,
    access: Access,
    keys: Bytes | Range,
    options: RequestOptions = NO_OPTIONS,
  ): Promise<void> {
    if (!ACCESSES.has(access)) {
      const message = `the access is ${JSON.stringify(access)}: "read", "write", "readwrite" and "append" are allowed`;
      throw invalid(message);
    }
    const permission = { access, range: this.#rangeOf(keys) };
    await this.#change("allow", { kind: "roleAllow", name: toName("role", role), permission }, options);
  }

  /** Undoes an `allow` for exactly these keys. @throws {RaftKvError} ROLE_NOT_FOUND, NOT_GRANTED. */
  async deny(role: string, keys: Bytes | Range, options: RequestOptions = NO_OPTIONS): Promise<void> {
    const range = this.#rangeOf(keys);
    await this.#change("deny", { kind: "roleDeny", name: toName("role", role), range }, options);
  }

  /** Lists all roles. Their ranges contain full keys, even on a namespaced client. */
  async roles(options: RequestOptions = NO_OPTIONS): Promise<readonly RoleInfo[]> {
    return (await this.#query("roles", { kind: "roles" }, options)).roles.map(copyRole);
  }

  /**
   * Returns a role with its permissions.
   * @throws {RaftKvError} ROLE_NOT_FOUND.
   */
  async role(name: string, options: RequestOptions = NO_OPTIONS): Promise<RoleInfo> {
    const { roles } = await this.#query("role", { kind: "role", name: toName("role", name) }, options);
    return copyRole(first(roles));
  }

  #rangeOf(keys: Bytes | Range): KeyRange {
    checkRangeFields(keys);
    refuseUndefinedBound(keys);
    const { range } = toKeyRange(keys);
    return this.#namespace?.range(range) ?? range;
  }

  #change(method: string, change: AuthChange, options: RequestOptions): Promise<unknown> {
    REQUEST_OPTIONS.check(`auth.${method}`, options);
    return this.#submit(authChangeCall(change), options);
  }

  #query(method: string, query: AuthQuery, options: RequestOptions): Promise<AuthView> {
    REQUEST_OPTIONS.check(`auth.${method}`, options);
    return this.#submit(authQueryCall(query), options) as Promise<AuthView>;
  }
}

function withPassword(name: string, password: Bytes | null): { name: string; password: Uint8Array | null } {
  return { name: toName("user", name), password: password === null ? null : toPassword(password) };
}

function withRole(user: string, role: string): { name: string; role: string } {
  return { name: toName("user", user), role: toName("role", role) };
}

function first<T>([found]: readonly T[]): T {
  if (found === undefined)
    throw new ProtocolError("the answer lacks the user or the role that was asked for");
  return found;
}

function copyRole({ name, permissions }: RoleInfo): RoleInfo {
  return { name, permissions: permissions.map(({ access, range }) => ({ access, range: ownRange(range) })) };
}
