import type { Login, Service, ServiceConnection, SocketClient } from "@raftkv/node";
import type { Call, Connection } from "../calls/call.js";

/** The size of the identity cache. A proxy sends the tokens of many users over one connection. */
const USERS_MAX = 64;

export interface Identity {
  readonly login: Login;
  readonly link: ServiceConnection;
  readonly proof: "none" | "token" | "invalid token";
}

export function tokenOf(call: Pick<Call<unknown>, "metadata">): string | null {
  return call.metadata("token") ?? call.metadata("authorization")?.replace(/^bearer +/i, "") ?? null;
}

/** The users of one connection. They all count as a single client for the node's request limits (C5). */
export class Identities {
  /** The identity of calls without a token: the user named in the client certificate, or anonymous. */
  readonly own: Identity;
  readonly #auth: Service["auth"];
  readonly #link: ServiceConnection;
  readonly #byUser = new Map<number, Identity>();
  #rejected: Identity | null = null;

  constructor(node: Service, connection: Connection) {
    const client: SocketClient = {
      name: "etcd",
      socket: connection.socket,
      get unsentBytes() {
        return connection.unsentBytes;
      },
      kept: connection.kept,
      onFull: (isFull) => connection.setFull(isFull),
    };
    const link = node.connect(client);
    connection.whenClosed(() => link.close());
    const login = node.auth.ofSocket(connection.socket);
    this.#auth = node.auth;
    this.#link = link;
    this.own = { login, link: link.as(login), proof: "none" };
  }

  /** Looks up a token. Returns a promise only if this member must catch up before it can verify the token. */
  of(token: string | null): Identity | Promise<Identity> {
    if (token === null) return this.own;
    const login = this.#auth.ofToken(this.own.login, token);
    return login instanceof Promise ? login.then((found) => this.#ofLogin(found)) : this.#ofLogin(login);
  }

  /** Counts the connection for the token's user, even if it makes no other call. This is no use of the token (A5). */
  async loggedIn(token: string): Promise<void> {
    this.#ofLogin(await this.#auth.ofTicket(this.own.login, token));
  }

  /** Postpones the token's expiry. As in etcd, every request on an open stream counts as a use of the token. */
  noteUse(token: string | null): void {
    if (token !== null) void this.#auth.ofToken(this.own.login, token);
  }

  #ofLogin(login: Login | null): Identity {
    if (login === null)
      return (this.#rejected ??= this.#identity(this.own.login.anonymous(), "invalid token"));
    const known = this.#byUser.get(login.proven);
    if (known !== undefined) return known;
    const [oldest] = this.#byUser.keys();
    if (oldest !== undefined && this.#byUser.size >= USERS_MAX) this.#byUser.delete(oldest);
    const identity = this.#identity(login, "token");
    this.#byUser.set(login.proven, identity);
    return identity;
  }

  #identity(login: Login, proof: Identity["proof"]): Identity {
    return { login, link: this.#link.as(login), proof };
  }
}
