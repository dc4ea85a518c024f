import type { Socket } from "node:net";
import type { Holder, Holdings } from "@raftkv/fsm";
import { setTimeout } from "@raftkv/base/timers";
import type { Login } from "../../auth/login.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { unavailable } from "../../base/refusals.js";
import type { KeptAccount } from "../../scheduling/kept-bytes.js";
import type { ClientAddress } from "../../net/client-address.js";

/** A deleted user's connection stays this long, so that its last answers and denials arrive. */
const CLOSE_DELAY_MS = 500;

export const NODE_FULL = unavailable("the node has reached its limit of clients (--max-connections)");

/** A connection or a watch counts towards the limits of this client. `user` is 0 for a client that has not logged in. */
export interface Tenant {
  readonly holder: Holder;
  readonly user: number;
}

export interface SeatHost {
  readonly address: ClientAddress;
  readonly connections: Holdings;
  readonly watches: Holdings;
  tenantOf(login: Login, label: string): Tenant;
  whyNoMore(tenant: Tenant, kind: "connections"): RequestRefusal | null;
  lacksLogin(tenant: Tenant): boolean;
  verdictOn(tenant: Tenant, label: string): "place" | "guest" | "leave";
}

/** Counts one connection for its holder, and decides whether the connection may stay (C7). */
export class Seat {
  /** Null until a claim has succeeded. */
  tenant: Tenant | null = null;
  label = "";
  readonly kept: KeptAccount;
  readonly #holders: SeatHost;
  readonly #socket: Socket;
  /** The login of the last claim that succeeded. */
  #login: Login | null = null;
  /** The watches of a native connection, which has one login at a time. */
  #watches = 0;
  #isShared = false;
  #isOpen = true;

  constructor(holders: SeatHost, socket: Socket, kept: KeptAccount) {
    this.#holders = holders;
    this.#socket = socket;
    this.kept = kept;
  }

  /**
   * Counts the connection for the holder of `login`, and returns null. After a refusal, the connection is closed soon
   * unless another claim succeeds.
   */
  claim(login: Login, label: string): RequestRefusal | null {
    if (login === this.#login || !this.#isOpen) return null;
    const holders = this.#holders;
    const { guests } = holders.address;
    const tenant = holders.tenantOf(login, label);
    if (tenant.holder !== this.tenant?.holder || guests.has(this.#socket)) {
      // The connection must not count against itself.
      this.#leave();
      const overQuota = holders.whyNoMore(tenant, "connections");
      if (overQuota !== null) {
        guests.add(this.#socket, label);
        return overQuota;
      }
      if (holders.lacksLogin(tenant)) {
        if (holders.address.takesGuests) guests.tolerate(this.#socket, label);
      } else if (guests.has(this.#socket)) {
        const verdict = holders.verdictOn(tenant, label);
        if (verdict === "place") guests.keep(this.#socket);
        else guests.add(this.#socket, label, verdict === "leave" ? 0 : undefined);
        if (verdict === "leave") return NODE_FULL;
      }
      this.tenant = tenant;
      this.#count(1);
    }
    this.tenant = tenant;
    this.label = label;
    this.#login = login;
    return null;
  }

  /** Like `claim`, for a protocol in which each request has its own login. The connection counts for its first user. */
  share(login: Login, label: string): RequestRefusal | null {
    if (login === this.#login) return null;
    if (this.tenant === null || this.tenant.user === 0) return this.claim(login, label);
    const { holder, user } = this.#holders.tenantOf(login, label);
    this.#isShared ||= user !== 0 && holder !== this.tenant.holder;
    return null;
  }

  watched(change: 1 | -1): void {
    this.#watches += change;
    if (this.tenant !== null) this.#holders.watches.add(this.tenant.holder, change);
  }

  /** Closes the connection, unless it is a proxy's that serves other users too. */
  userDeleted(): void {
    this.#leave();
    if (this.#isShared) return;
    setTimeout(() => {
      // A proxy may have begun to use it for another user in the meantime.
      if ((this.tenant?.user ?? 0) === 0) this.#socket.destroy();
    }, CLOSE_DELAY_MS).unref();
  }

  /** A certificate that named no user may name one now, so the next request claims the seat anew. */
  usersChanged(): void {
    this.#login = null;
  }

  closed(): void {
    this.#leave();
    this.#isOpen = false;
  }

  #leave(): void {
    this.#count(-1);
    this.tenant = null;
    this.#login = null;
  }

  #count(sign: 1 | -1): void {
    if (this.tenant === null) return;
    this.#holders.connections.add(this.tenant.holder, sign);
    this.#holders.watches.add(this.tenant.holder, sign * this.#watches);
  }
}
