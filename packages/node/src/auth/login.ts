import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { MEMBER_USER, ROOT } from "@raftkv/fsm";
import type { UsersView } from "@raftkv/fsm";
import type { ClientOrigin } from "@raftkv/protocol/peer";
import { isServerOf } from "../settings/tls/certificates.js";
import { storedName } from "./names.js";

/** The identity behind a request. It holds no permissions; they are looked up for each authorization. */
export class Login {
  /** The client's address without its port. */
  readonly address: string;
  /** The user's number if a password or ticket authenticated the user, otherwise 0. */
  readonly proven: number;
  /** The common name of a verified client certificate, encoded by `storedName`. */
  readonly commonName: string | null;
  /** Whether that certificate is a member's, which logs in as root unless it names a user (A13). */
  readonly #isMember: boolean;
  #anonymous: Login | null = null;

  constructor(address: string, proven: number, certified: string | null = null, isMember = false) {
    this.address = address;
    this.proven = proven;
    this.commonName = certified;
    this.#isMember = isMember;
  }

  /** A key that is equal for two logins only if they identify the same user. */
  get proof(): number | string {
    // No stored name has a character above U+00FF.
    return this.#isMember ? `\u0100${this.commonName ?? ""}` : (this.commonName ?? this.proven);
  }

  /**
   * Returns an anonymous login from the same address. It is used after a password or ticket was rejected, because the
   * request must not fall back to the user of the connection's certificate (A5).
   */
  anonymous(): Login {
    // The result is cached, because the password queue identifies a connection by its login object (A7).
    return (this.#anonymous ??= new Login(this.address, 0));
  }

  /** Returns the user's number, or 0 if anonymous. A certificate maps to the current user with the certified name. */
  numberIn(users: UsersView | null): number {
    const named = this.commonName === null ? null : users?.named(this.commonName);
    return (named ?? (this.#isMember ? users?.named(ROOT) : null))?.number ?? this.proven;
  }
}

export const ANONYMOUS = new Login("", 0);

/**
 * The login for the node's own writes. It is anonymous until the first user has been created, because members that run
 * an older version cannot read a log entry that names a user.
 */
export class OwnLogin extends Login {
  constructor() {
    super("", 0);
  }

  override numberIn(users: UsersView | null): number {
    return users === null || users.lastNumber === MEMBER_USER ? 0 : MEMBER_USER;
  }
}

/** @param memberHosts the hosts whose server certificates count as a member's. */
export function originOfSocket(socket: Socket, memberHosts: readonly string[]): ClientOrigin {
  const certificate = socket instanceof TLSSocket && socket.authorized ? socket.getPeerCertificate() : null;
  // A certificate with several common names yields an array, and identifies no user.
  const name: unknown = certificate?.subject?.CN;
  const x509 =
    certificate === null || memberHosts.length === 0
      ? undefined
      : (socket as TLSSocket).getPeerX509Certificate();
  return {
    address: socket.remoteAddress ?? "",
    port: socket.remotePort ?? 0,
    isCertified: certificate?.raw !== undefined,
    commonName: typeof name === "string" ? name : null,
    isMember: x509 !== undefined && memberHosts.some((host) => isServerOf(x509, host)),
  };
}

export function loginOfOrigin({ address, commonName, isMember }: ClientOrigin): Login {
  return new Login(address, 0, commonName === null ? null : storedName(commonName), isMember);
}
