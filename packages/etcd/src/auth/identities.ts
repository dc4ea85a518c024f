import type { LentConnection, LentNode, Login } from "@raftkv/node";
import type { Call, Connection } from "../grpc/call.js";

/** A proxy brings the tokens of many users over one connection. */
const TOKENS_MAX = 64;

/** Whose a call is, and the link that makes its requests in that name. */
export interface Identity {
  readonly login: Login;
  readonly link: LentConnection;
  readonly proof: "none" | "token" | "invalid token";
}

/** etcd's Go client sends `token`; the gateway's clients and some others send `authorization`. */
export function tokenOf(call: Pick<Call<unknown>, "metadata">): string | null {
  return call.metadata("token") ?? call.metadata("authorization")?.replace(/^bearer +/i, "") ?? null;
}

/** Those who make calls over one connection. They share one client's part of the node (C5). */
export class Identities {
  /** Of a call without a token: the user that the client's certificate names, or nobody. */
  readonly own: Identity;
  readonly #auth: LentNode["auth"];
  readonly #link: LentConnection;
  /** A token that is here is not checked for its time again: as in etcd, one that is in use does not expire. */
  readonly #byToken = new Map<string, Identity>();

  constructor(node: LentNode, connection: Connection) {
    const link = node.connect({
      get unsentBytes() {
        return connection.unsentBytes;
      },
      onFull: (isFull) => connection.setFull(isFull),
    });
    connection.whenClosed(() => link.close());
    const login = node.auth.ofSocket(connection.socket);
    this.#auth = node.auth;
    this.#link = link;
    this.own = { login, link: link.as(login), proof: "none" };
  }

  /** It is a promise only where this member has to catch up before it can tell. */
  of(token: string | null): Identity | Promise<Identity> {
    if (token === null) return this.own;
    const known = this.#byToken.get(token);
    if (known !== undefined && !this.#auth.isVoid(known.login)) return known;
    this.#byToken.delete(token);
    const login = this.#auth.ofTicket(this.own.login, token);
    return login instanceof Promise
      ? login.then((found) => this.#keep(token, found))
      : this.#keep(token, login);
  }

  #keep(token: string, login: Login | null): Identity {
    if (login === null) return { ...this.own, proof: "invalid token" };
    const [oldest] = this.#byToken.keys();
    if (oldest !== undefined && this.#byToken.size >= TOKENS_MAX) this.#byToken.delete(oldest);
    const identity = { login, link: this.#link.as(login), proof: "token" } as const;
    this.#byToken.set(token, identity);
    return identity;
  }
}
