import type { Socket } from "node:net";
import type { LoginResult } from "@raftkv/protocol";
import type { Login } from "./login.js";
import type { AccessLevel } from "./needs.js";
import type { RequestRefusal } from "../base/refusals.js";

/** How another protocol finds out who its clients are. */
export interface Authenticator {
  /** Whether authentication is on, as far as this member has applied the log. */
  readonly enabled: boolean;
  /** The node itself, which may do everything. */
  readonly own: Login;
  /** Nobody, or the common name of the socket's verified certificate. It is made once for a connection. */
  ofSocket(socket: Socket): Login;
  /** Null when the token is not valid. A token is a ticket whose time begins anew at this member with each use. `base` is the connection's login. */
  ofToken(base: Login, token: string): Login | null | Promise<Login | null>;
  /** Does the same for a ticket, whose time is fixed. */
  ofTicket(base: Login, ticket: string): Login | null | Promise<Login | null>;
  /** Whether the user of a ticket was deleted since, or has another password. */
  isVoid(login: Login): boolean;
  /** Checks a password in its turn. While authentication is off it does not fail. See `Attempt` for `legacyForm`. */
  login(
    base: Login,
    name: string,
    password: Uint8Array,
    isWanted: () => boolean,
    legacyForm?: Uint8Array | null,
  ): Promise<LoginResult | RequestRefusal>;
  /** Judges by this member's state, and writes the audit line. */
  refusalOf(login: Login, need: AccessLevel): RequestRefusal | null;
  /**
   * Resolves with null when this member has applied all that was acknowledged before the call, or knows no leader. If that takes more
   * than a second, it resolves with the refusal that must be given in place of any denial, since clients take a denial for final.
   */
  catchUp(): Promise<RequestRefusal | null>;
}
