import type { Socket } from "node:net";
import type { LoginResult } from "@raftkv/protocol";
import type { Login } from "./login.js";
import type { AccessLevel } from "./needs.js";
import type { RequestRefusal } from "../base/refusals.js";

/** The interface through which a protocol authenticates its clients. */
export interface Authenticator {
  /** Whether authentication is enabled in the state that this member has applied. */
  readonly enabled: boolean;
  /** The node's own login, which has every permission. */
  readonly own: Login;
  /** Returns the connection's login: the common name of its verified certificate, or anonymous. Cached per socket. */
  ofSocket(socket: Socket): Login;
  /**
   * Returns the login for a token of etcd's API, or null if the token is invalid. A token is a signed ticket (see
   * tickets.ts) whose lifetime on this member restarts with each use. `base` is the connection's login.
   */
  ofToken(base: Login, token: string): Login | null | Promise<Login | null>;
  /** Like `ofToken`, but for a ticket, whose expiry time is fixed. */
  ofTicket(base: Login, ticket: string): Login | null | Promise<Login | null>;
  /** Returns true if the user was deleted or the password was changed after the login. */
  isVoid(login: Login): boolean;
  /** Queues a password check. A wrong password is not an error while authentication is off. */
  login(
    base: Login,
    name: string,
    password: Uint8Array,
    isWanted: () => boolean,
    legacyForm?: Uint8Array | null,
  ): Promise<LoginResult | RequestRefusal>;
  /** Authorizes the login against this member's state. Logs and returns the denial, or returns null. */
  refusalOf(login: Login, need: AccessLevel): RequestRefusal | null;
  /**
   * Waits until this member has applied every write that was acknowledged before the call, then resolves with null.
   * Call this method before denying a request, because this member's permissions may be outdated.
   *
   * If no leader is known, the method does not wait. If catching up takes over a second, the method resolves with a
   * retryable refusal. Send that refusal instead of the denial, because clients treat a denial as final.
   */
  catchUp(): Promise<RequestRefusal | null>;
}
