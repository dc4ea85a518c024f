import type { Socket } from "node:net";
import type { StateMachine, UsersView } from "@raftkv/fsm";
import { Holdings, clientHolder, userHolder } from "@raftkv/fsm";
import { quotaMessage } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { Store } from "@raftkv/store";
import type { Login } from "../../auth/login.js";
import { overPassingQuota } from "../../base/refusals.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { ClientAddress } from "../../net/client-address.js";
import { KeptBytes } from "../../scheduling/kept-bytes.js";
import type { KeptAccount } from "../../scheduling/kept-bytes.js";
import { UserRate } from "../scheduling/user-rate.js";
import { Seat } from "./seat.js";
import type { SeatHost, Tenant } from "./seat.js";

/** A program of root's that has this many connections is no command that comes to help. */
const COMMAND_CONNECTIONS_MAX = 8;
const COMMAND_NAME = " raftkv-cli ";
/** One user's logins beyond its quota are refused this far apart, but none waits longer than `REFUSAL_WAIT_MS_MAX`. */
const REFUSAL_GAP_MS = 100;
const REFUSAL_WAIT_MS_MAX = 2_000;

export interface HoldersOptions {
  readonly address: ClientAddress;
  readonly machine: () => StateMachine | null;
  readonly store: () => Store | null;
}

/** Counts this node's connections and watches by holder (F18, F21), and applies the users' quotas and rates (F22). */
export class Holders implements SeatHost {
  readonly address: ClientAddress;
  readonly connections = new Holdings();
  readonly watches = new Holdings();
  readonly seats = new Map<Socket, Seat>();
  /** The state machine as of the last `look`, which spares each request the lookup. */
  machine: StateMachine | null = null;
  readonly #options: HoldersOptions;
  readonly #rates = new Map<number, UserRate>();
  readonly #delayed: KeptBytes;
  readonly #nextRefusalAtMs = new Map<number, number>();
  #checkedUsers: { readonly users: UsersView; readonly changes: number } | null = null;

  constructor(options: HoldersOptions) {
    this.address = options.address;
    this.#options = options;
    this.#delayed = new KeptBytes(options.address.kept.bytesMax);
  }

  get store(): Store | null {
    return this.#options.store();
  }

  /** A socket that carries two protocols has one seat. */
  seatOf(socket: Socket, kept: KeptAccount): Seat {
    const known = this.seats.get(socket);
    if (known !== undefined) return known;
    const seat = new Seat(this, socket, kept);
    const close = (): void => {
      this.seats.delete(socket);
      seat.closed();
    };
    this.seats.set(socket, seat);
    if (socket.destroyed) close();
    else socket.once("close", close);
    return seat;
  }

  #userOf(login: Login): number {
    return login.numberIn(this.machine?.users ?? null);
  }

  tenantOf(login: Login, label: string): Tenant {
    const user = this.machine?.users.numbered(this.#userOf(login)) ?? null;
    return user === null
      ? { holder: clientHolder(label), user: 0 }
      : { holder: userHolder(user.name), user: user.number };
  }

  /** Returns a refusal if the tenant has all that its quota allows at this member. */
  whyNoMore({ holder, user }: Tenant, kind: "connections" | "watches"): RequestRefusal | null {
    const limit = this.machine?.sharing.quotaOf(user)?.[kind] ?? Infinity;
    const used = this[kind].of(holder);
    if (used < limit) return null;
    return overPassingQuota(quotaMessage(this.#nameOf(user), kind, limit, used), limit);
  }

  /**
   * Returns how long the refusal of a login beyond the quota should wait. A program that connects again after each
   * refusal would otherwise keep the node busy with handshakes.
   */
  refusalWaitMs(login: Login): number {
    const user = this.#userOf(login);
    const nowMs = performance.now();
    const waitMs = Math.min(REFUSAL_WAIT_MS_MAX, Math.max(0, (this.#nextRefusalAtMs.get(user) ?? 0) - nowMs));
    this.#nextRefusalAtMs.set(user, nowMs + waitMs + REFUSAL_GAP_MS);
    // A guest that is evicted while it waits would never learn the cause.
    return this.address.guests.isCrowded ? 0 : Math.min(waitMs, this.address.limits.handshakeMs / 2);
  }

  lacksLogin({ user }: Tenant): boolean {
    return user === 0 && this.machine?.users.enabled === true;
  }

  /** Decides whether a guest gets a place, goes on as a guest, or must leave at once. */
  verdictOn({ holder, user }: Tenant, label: string): "place" | "guest" | "leave" {
    const { limits, placed, placesMax } = this.address;
    const users = this.machine?.users;
    const isRoot = users?.enabled === true && users.rightsOf(user)?.isRoot === true;
    if (placed < placesMax && this.connections.admits(holder, isRoot, placed, limits.connections))
      return "place";
    // Without users, a leak that is spread over processes can fill the reserve, and only its name marks a command.
    if (!isRoot && (users?.enabled === true || !label.includes(COMMAND_NAME))) return "leave";
    // Root's own programs may be the ones that leak, and its commands must get in even then.
    const alike = [...this.seats.values()].filter(
      (seat) => seat.label === label && seat.tenant?.user === user,
    );
    return alike.length < COMMAND_CONNECTIONS_MAX ? "guest" : "leave";
  }

  /** Returns null if the login's requests are not limited. */
  rateOf(login: Login): UserRate | null {
    if (this.machine?.sharing.hasUserQuotas !== true && this.#rates.size === 0) return null;
    const user = this.#userOf(login);
    const known = this.#rates.get(user);
    const quota = this.machine?.sharing.quotaOf(user);
    // After a rate is lifted, new requests still line up behind those that wait.
    if ((quota?.requestsPerSecond ?? quota?.bytesPerSecond) === undefined && !known?.isWaiting) {
      this.#rates.delete(user);
      return null;
    }
    if (known !== undefined) return known;
    const rate = new UserRate(
      this.#nameOf(user),
      () => this.machine?.sharing.quotaOf(user) ?? null,
      this.#delayed,
    );
    this.#rates.set(user, rate);
    return rate;
  }

  /** Called after entries are applied, and at each tick. Closes the connections of the users that have been deleted. */
  look(): void {
    this.machine = this.#options.machine();
    const users = this.machine?.users;
    if (users === undefined) return;
    if (this.#checkedUsers?.users === users && this.#checkedUsers.changes === users.changes) return;
    this.#checkedUsers = { users, changes: users.changes };
    for (const seat of this.seats.values()) {
      const { holder = "", user = 0 } = seat.tenant ?? {};
      if (user === 0) seat.usersChanged();
      // A new password gives a user a new number too, so the name decides.
      else if (users.named(holder.slice(userHolder("").length)) === null) seat.userDeleted();
    }
    for (const byUser of [this.#rates, this.#nextRefusalAtMs])
      for (const user of byUser.keys()) if (users.numbered(user) === null) byUser.delete(user);
  }

  #nameOf(user: number): string {
    return this.machine?.users.numbered(user)?.name ?? "";
  }
}
