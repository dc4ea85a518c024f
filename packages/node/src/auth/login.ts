import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { MEMBER_USER } from "@raftkv/fsm";
import type { UsersView } from "@raftkv/fsm";
import { storedName } from "./names.js";

/** Who is behind a request. It says nothing of permissions: those are looked up whenever something is judged. */
export class Login {
  /** The client's address without its port. */
  readonly address: string;
  /** The user's number, if a password or a ticket proved it; otherwise 0. */
  readonly proven: number;
  /** The common name of a verified certificate, as the state stores names. */
  readonly #certified: string | null;

  constructor(address: string, proven: number, certified: string | null = null) {
    this.address = address;
    this.proven = proven;
    this.#certified = certified;
  }

  /** Logins with the same proof are the same user, whichever that is. */
  get proof(): number | string {
    return this.#certified ?? this.proven;
  }

  /** 0 for nobody. A certificate stands for whichever user has its name now. */
  numberIn(users: UsersView | null): number {
    return this.#certified === null ? this.proven : (users?.named(this.#certified)?.number ?? 0);
  }
}

export const ANONYMOUS = new Login("", 0);

/** The node itself. It is nobody while there never were users, so that its entries stay readable for older members. */
export class OwnLogin extends Login {
  constructor() {
    super("", 0);
  }

  override numberIn(users: UsersView | null): number {
    return users === null || users.lastNumber === MEMBER_USER ? 0 : MEMBER_USER;
  }
}

export function loginOfSocket(socket: Socket): Login {
  const subject =
    socket instanceof TLSSocket && socket.authorized ? socket.getPeerCertificate().subject : undefined;
  // Several common names come as an array, and name nobody.
  const name: unknown = subject?.CN;
  return new Login(socket.remoteAddress ?? "", 0, typeof name === "string" ? storedName(name) : null);
}
