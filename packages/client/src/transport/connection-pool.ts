import { RaftKvError } from "@raftkv/protocol";
import type { LeaderHint } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import type { TopologyListener } from "./connection-listeners.js";
import type { Connection } from "./connection.js";
import { Endpoints } from "./endpoints.js";
import { splitAddress } from "./endpoint-list.js";
import type { Settings } from "../options/options.js";

/** Begins a connection. Its replies go to the requester, whom the pool does not know. */
export type Dial = (address: string, clusterId: string | null, topology: TopologyListener) => Connection;

/** Hears from the pool as well as from its connections. */
export interface ConnectionPoolOwner extends TopologyListener {
  /** The connection is being left, with nothing in flight. */
  left(connection: Connection): void;
  /** The time has come at which something can be dialled, or asked again. */
  due(): void;
}

/**
 * Keeps the connections that a client needs: one to the leader, and one to another node, which names the next
 * leader even if this one falls silent. It dials what is missing and drops the rest. If only one endpoint was
 * given, it keeps a connection to that too. The pool knows addresses and when each may be dialled; the leader
 * finder knows who leads.
 */
export class ConnectionPool {
  readonly endpoints: Endpoints;
  /** The endpoint, when the caller gave just one. */
  readonly home: string | null;
  /** The cluster whose nodes are dialled; null until one has said which that is. */
  clusterId: string | null;
  readonly #settings: Settings;
  readonly #owner: ConnectionPoolOwner;
  readonly #connect: Dial;
  /** Connections by address, those that are still being made included. */
  readonly #connections = new Map<string, Connection>();
  /** `performance.now()` before which no second endpoint is tried beside the one being dialled. */
  #nextDialAt = 0;
  /** Connections of `dialAll` that have neither answered nor failed. */
  readonly #unheard = new Set<Connection>();
  #timer: Timer | null = null;
  #closed = false;
  readonly #isTaken = (address: string): boolean => this.#connections.has(address);

  constructor(settings: Settings, owner: ConnectionPoolOwner, dial: Dial) {
    this.#settings = settings;
    this.#owner = owner;
    this.#connect = dial;
    this.endpoints = new Endpoints(settings.endpoints);
    this.home = settings.endpoints.length === 1 ? (settings.endpoints[0] ?? null) : null;
    this.clusterId = settings.clusterId;
  }

  /** All connections, including those that are still being made. */
  get all(): Iterable<Connection> {
    return this.#connections.values();
  }

  /**
   * The connection to the only endpoint. It is null also while that node is a former leader that has not named the
   * new one.
   */
  get openHome(): Connection | null {
    const home = this.home === null ? undefined : this.#connections.get(this.home);
    return home !== undefined && home.isOpen && !home.isSuperseded ? home : null;
  }

  /** Whether every endpoint of `dialAll` has said which cluster it is of, or has failed. */
  get hasHeardAll(): boolean {
    return this.#unheard.size === 0;
  }

  /** Whether there is a connection to an address, or one is being made. */
  has(address: string): boolean {
    return this.#connections.has(address);
  }

  firstOpen(accept: (connection: Connection) => boolean): Connection | null {
    for (const connection of this.#connections.values()) {
      if (connection.isOpen && accept(connection)) return connection;
    }
    return null;
  }

  /**
   * Dials what is missing. Attempts race: each has a head start over the next, so that an endpoint that does not
   * answer costs that and not its whole timeout, and one that refuses costs nothing.
   * @param hint who leads, as far as is known.
   * @param leader the open connection to it.
   */
  seek(hint: LeaderHint | null, leader: Connection | null): void {
    if (this.#closed) return;
    const now = performance.now();
    if (leader !== null && leader.mayAsk) {
      const standby = this.#standby(leader);
      this.#dropSpare(leader, standby);
      if (this.home !== null && this.#mayDial(this.home, now)) this.#dial(this.home);
      else if (standby === null) this.#dialStandby(leader, now);
    } else if (now >= this.#nextDialAt) {
      const address = this.#nextToDial(leader === null ? hint : null, now);
      if (address !== null) {
        this.#nextDialAt = now + this.#settings.headStartMs;
        this.#dial(address);
      }
    }
    this.#wakeUp(leader);
  }

  /** Dials all endpoints at once, to hear which cluster each is of. None of them is dropped before it has said so. */
  dialAll(): void {
    for (const { address } of this.endpoints.candidates(performance.now(), this.#isTaken))
      this.#dial(address);
    for (const connection of this.#connections.values()) this.#unheard.add(connection);
  }

  /** A node of the cluster has taken the client. */
  opened(connection: Connection): void {
    this.#unheard.delete(connection);
    this.endpoints.welcomed(connection.address);
  }

  /** A node has just won an election, so it is alive: whatever came of its address before does not count. */
  elected({ address, name }: LeaderHint): void {
    this.endpoints.forgive(address);
    this.endpoints.get(address).nodeName = name;
    this.#nextDialAt = 0;
  }

  /** A connection is down. */
  lost(connection: Connection, error: RaftKvError): void {
    const { address, welcome } = connection;
    this.#remove(connection);
    this.#unheard.delete(connection);
    this.endpoints.failed(address, error);
    if (welcome !== null && error.code !== "WRONG_CLUSTER") this.endpoints.forgetMisses();
    this.#nextDialAt = 0;
  }

  /** Resolves when all sockets are gone. */
  async close(): Promise<void> {
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const connections = [...this.#connections.values()];
    this.#connections.clear();
    await Promise.all(connections.map((connection) => connection.close()));
  }

  /**
   * Returns the leader's address if it may be dialled, else the best other one. @param missing a leader without a
   * connection.
   */
  #nextToDial(missing: LeaderHint | null, now: number): string | null {
    if (missing !== null && this.#mayDial(missing.address, now)) return missing.address;
    return this.endpoints.candidates(now, this.#isTaken)[0]?.address ?? null;
  }

  #mayDial(address: string, now: number): boolean {
    return !this.#isTaken(address) && this.endpoints.get(address).retryAt <= now;
  }

  #dial(address: string): void {
    // An address that a node has named is not checked yet, and the WebSocket would throw on a bad one (C6).
    if (splitAddress(address) === null) {
      this.endpoints.failed(address, new RaftKvError("UNAVAILABLE", `${address} is no address`));
      return;
    }
    this.#connections.set(address, this.#connect(address, this.clusterId, this.#owner));
  }

  /** The connection besides the leader's that is kept, also one that is still being made; null when there is none. */
  #standby(leader: Connection): Connection | null {
    let dialling: Connection | null = null;
    for (const connection of this.#connections.values()) {
      if (connection === leader || connection.welcome?.nodeName === leader.welcome?.nodeName) continue;
      if (connection.isSuperseded) continue;
      if (connection.isOpen) return connection;
      dialling ??= connection;
    }
    return dialling;
  }

  #dialStandby(leader: Connection, now: number): void {
    const address = this.endpoints.candidates(now, this.#isNoStandby(leader))[0]?.address;
    if (address !== undefined) this.#dial(address);
  }

  /** Whether an address is connected, or is the leader's under another name. */
  #isNoStandby(leader: Connection): (address: string) => boolean {
    return (address) =>
      this.#isTaken(address) || this.endpoints.get(address).nodeName === leader.welcome?.nodeName;
  }

  /** Drops all connections but the leader, the standby, the only endpoint, and those that still owe an answer. */
  #dropSpare(leader: Connection, standby: Connection | null): void {
    for (const connection of this.#connections.values()) {
      if (connection === leader || connection === standby || connection.address === this.home) continue;
      if (connection.inFlight.size > 0 || this.#unheard.has(connection)) continue;
      this.#remove(connection);
      this.#owner.left(connection);
      void connection.close();
    }
  }

  /** An address whose node has replied starts its backoff anew. */
  #remove({ address, answers }: Connection): void {
    this.#connections.delete(address);
    if (answers > 0) this.endpoints.succeeded(address);
  }

  /** Sets the timer to when something can be dialled or asked again. */
  #wakeUp(leader: Connection | null): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const now = performance.now();
    let at = Number.POSITIVE_INFINITY;
    if (leader === null || !leader.mayAsk) {
      at = Math.max(this.#nextDialAt, this.endpoints.nextRetryAt(this.#isTaken));
    } else if (this.home !== null && !this.#isTaken(this.home)) {
      at = this.endpoints.get(this.home).retryAt;
    } else if (this.#standby(leader) === null) {
      at = this.endpoints.nextRetryAt(this.#isNoStandby(leader));
    }
    for (const connection of this.#connections.values()) {
      if (!connection.mayAsk) at = Math.min(at, connection.askAgainAt);
    }
    if (at === Number.POSITIVE_INFINITY) return;
    this.#timer = setTimeout(
      () => {
        this.#timer = null;
        this.#endPauses();
        this.#owner.due();
      },
      Math.max(1, Math.ceil(at - now)),
    );
  }

  /** Pauses end only here, so that none ends unnoticed and leaves requests waiting. */
  #endPauses(): void {
    const now = performance.now();
    for (const connection of this.#connections.values()) {
      if (connection.askAgainAt <= now) connection.askAgainAt = 0;
    }
  }
}
