import { simulator } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import type { LeaderHint } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import type { Connection, DialTarget, TopologyListener } from "./connection.js";
import { Endpoints } from "./endpoints.js";
import { splitAddress } from "../options/endpoint-list.js";
import { RelayPlanner } from "./relay-planner.js";
import type { Settings } from "../options/options.js";

/** Starts a connection. The pool sees only its `topology` events, not the replies to requests. */
export type Dial = (target: DialTarget, topology: TopologyListener) => Connection;

/** Receives events from the pool as well as from its connections. */
export interface ConnectionPoolOwner extends TopologyListener {
  /** Called when the pool drops an idle connection. */
  left(connection: Connection): void;
  /** Called when a backoff ends, so that an endpoint can be dialed or a node can be asked again. */
  due(): void;
}

/**
 * Maintains a connection to the leader and a standby connection to another node. The standby can report the next leader
 * if the current leader goes silent. If only one endpoint was given, the pool also stays connected to that endpoint.
 * All other connections are dropped. The pool tracks addresses and backoffs, and `LeaderFinder` tracks the leader.
 *
 * If the leader's own address cannot be reached, another node can relay a connection to it. `relays` plans those dials.
 *
 * A connection's `welcome` is the node's half of the handshake, and is null until that arrives. `mayAsk` is false
 * during the pause after the node has rejected a request.
 */
export class ConnectionPool {
  readonly endpoints: Endpoints;
  readonly relays: RelayPlanner;
  /** The caller's endpoint if only one was given, and null otherwise. */
  readonly home: string | null;
  /** The cluster that dialed nodes must belong to, or null until a node has reported it. */
  clusterId: string | null;
  readonly #settings: Settings;
  readonly #owner: ConnectionPoolOwner;
  readonly #createConnection: Dial;
  /** The connections by `keyOf`, including those that are still connecting. */
  readonly #connections = new Map<string | Connection, Connection>();
  /** The `performance.now()` time before which no further endpoint is dialed in parallel. */
  #nextDialAt = 0;
  /** The connections from `dialAll` that have neither completed the handshake nor failed. */
  readonly #pendingHandshakes = new Set<Connection>();
  #timer: Timer | null = null;
  #closed = false;
  readonly #hasConnection = (address: string): boolean => this.#connections.has(address);

  /** @param known a pool of the same client, with which this one shares the addresses and their backoffs. */
  constructor(settings: Settings, owner: ConnectionPoolOwner, dial: Dial, known?: ConnectionPool) {
    this.#settings = settings;
    this.#owner = owner;
    this.#createConnection = dial;
    this.endpoints = known?.endpoints ?? new Endpoints(settings.endpoints);
    this.relays = new RelayPlanner(this.endpoints);
    this.home = settings.endpoints.length === 1 ? (settings.endpoints[0] ?? null) : null;
    this.clusterId = known?.clusterId ?? settings.clusterId;
  }

  get all(): Iterable<Connection> {
    return this.#connections.values();
  }

  /** The open connection to `home`. It is null if there is none, or if that node has missed a leader change. */
  get openHome(): Connection | null {
    const home = this.home === null ? undefined : this.#connections.get(this.home);
    return home !== undefined && home.isOpen && !home.isSuperseded ? home : null;
  }

  /** Whether every endpoint from `dialAll` has reported its cluster or failed. */
  get hasHeardAll(): boolean {
    return this.#pendingHandshakes.size === 0;
  }

  /** Whether a connection that may reach the leader, directly or through a relay, has not opened yet. */
  isConnecting({ address }: LeaderHint): boolean {
    for (const connection of this.all)
      if (!connection.isOpen && (connection.isRelayed || connection.address === address)) return true;
    return false;
  }

  firstOpen(accept: (connection: Connection) => boolean): Connection | null {
    for (const connection of this.#connections.values()) {
      if (connection.isOpen && accept(connection)) return connection;
    }
    return null;
  }

  /**
   * Dials the connections that are missing, and drops the spare ones.
   * @param hint the last known leader.
   * @param leader the open connection to that leader, or null.
   */
  seek(hint: LeaderHint | null, leader: Connection | null): void {
    if (this.#closed) return;
    const now = performance.now();
    if (leader !== null && leader.mayAsk) this.#keepHomeAndStandby(hint, leader, now);
    else this.#dialNextEndpoint(leader === null ? hint : null, now);
    const nextRelayAt = this.#seekRelay(hint, leader, now);
    this.#setTimer(leader, nextRelayAt);
  }

  /** Dials all endpoints at once to learn their clusters. None is dropped before it has answered. */
  dialAll(): void {
    for (const { address } of this.endpoints.candidates(performance.now(), this.#hasConnection))
      this.#dial(address);
    for (const connection of this.#connections.values()) this.#pendingHandshakes.add(connection);
  }

  opened(connection: Connection): void {
    this.#pendingHandshakes.delete(connection);
    if (!connection.isRelayed) this.endpoints.welcomed(connection.address);
  }

  /** Clears the backoff of a node that has just won an election, since it is evidently alive. */
  elected({ address, name }: LeaderHint): void {
    this.endpoints.resetBackoff(address);
    this.endpoints.get(address).nodeName = name;
    this.relays.elected();
    this.#nextDialAt = 0;
  }

  lost(connection: Connection, error: RaftKvError): void {
    const { address, welcome } = connection;
    this.#remove(connection);
    this.#pendingHandshakes.delete(connection);
    if (connection.isRelayed) this.relays.failed(connection, error);
    else this.endpoints.failed(address, error);
    if (welcome !== null && error.code !== "WRONG_CLUSTER") this.endpoints.forgetMisses();
    this.#nextDialAt = 0;
  }

  async close(): Promise<void> {
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const connections = [...this.#connections.values()];
    this.#connections.clear();
    await Promise.all(connections.map((connection) => connection.close()));
  }

  #keepHomeAndStandby(hint: LeaderHint | null, leader: Connection, now: number): void {
    const standby = this.standby(leader);
    this.#dropSpare(leader, standby, leader.isRelayed ? hint : null);
    if (this.home !== null && this.#mayDial(this.home, now)) this.#dial(this.home);
    else if (standby === null) this.#dialStandby(leader, now);
  }

  /**
   * Without a usable leader, endpoints are dialed one after another. Each attempt gets a head start of `headStartMs`
   * unless it fails sooner, so a silent endpoint does not cost a full timeout.
   */
  #dialNextEndpoint(unconnectedLeader: LeaderHint | null, now: number): void {
    if (now < this.#nextDialAt) return;
    const address = this.#nextToDial(unconnectedLeader, now);
    if (address === null) return;
    this.#nextDialAt = now + this.#settings.headStartMs;
    this.#dial(address);
  }

  /**
   * Picks the next address to dial. The leader's address comes first if it may be dialed now. After that comes the
   * endpoint with the fewest failures.
   */
  #nextToDial(unconnectedLeader: LeaderHint | null, now: number): string | null {
    if (unconnectedLeader !== null && this.#mayDial(unconnectedLeader.address, now))
      return unconnectedLeader.address;
    return this.endpoints.candidates(now, this.#hasConnection)[0]?.address ?? null;
  }

  /** Starts the dial that relaying needs, if it is due. Returns the time at which the next one is due. */
  #seekRelay(hint: LeaderHint | null, leader: Connection | null, now: number): number {
    const nextDial = this.relays.next(hint, leader, this.all);
    if (nextDial === null) return Number.POSITIVE_INFINITY;
    if (nextDial.at > now) return nextDial.at;
    simulator?.mark("a client that knows of no leader asks a balancer for a relay", hint === null);
    this.relays.dialed(nextDial, now);
    this.#dial(nextDial.address, nextDial.isRelayed);
    return Number.POSITIVE_INFINITY;
  }

  #mayDial(address: string, now: number): boolean {
    return !this.#hasConnection(address) && this.endpoints.get(address).retryAt <= now;
  }

  #dial(address: string, isRelayed = false): void {
    // Addresses reported by nodes are unvalidated, and the WebSocket constructor would throw on a bad one (C6).
    if (splitAddress(address) === null) {
      this.endpoints.failed(address, new RaftKvError("UNAVAILABLE", `${address} is no address`));
      return;
    }
    const connection = this.#createConnection({ address, clusterId: this.clusterId, isRelayed }, this.#owner);
    this.#connections.set(keyOf(connection), connection);
  }

  /** Returns the standby connection, which may still be connecting, or null. */
  standby(leader: Connection): Connection | null {
    let connectingStandby: Connection | null = null;
    for (const connection of this.#connections.values()) {
      if (connection === leader || connection.welcome?.nodeName === leader.welcome?.nodeName) continue;
      if (connection.isSuperseded || connection.isRelayed) continue;
      if (connection.isOpen) return connection;
      connectingStandby ??= connection;
    }
    return connectingStandby;
  }

  #dialStandby(leader: Connection, now: number): void {
    const address = this.endpoints.candidates(now, this.#standbyExclusion(leader))[0]?.address;
    if (address !== undefined) this.#dial(address);
  }

  /** Returns a predicate that excludes connected addresses and other addresses of the leader. */
  #standbyExclusion(leader: Connection): (address: string) => boolean {
    return (address) =>
      this.#hasConnection(address) || this.endpoints.get(address).nodeName === leader.welcome?.nodeName;
  }

  /**
   * Drops every connection except the leader, the standby, `home`, and those that are still waiting for a reply.
   * @param relayedLeader the leader if it is reached through a relay. An attempt at its own address is kept too.
   */
  #dropSpare(leader: Connection, standby: Connection | null, relayedLeader: LeaderHint | null): void {
    for (const connection of this.#connections.values()) {
      if (connection === leader || connection === standby || connection.isDirectTo(this.home)) continue;
      const mayReplaceRelay =
        relayedLeader !== null && !connection.isOpen && connection.isDirectTo(relayedLeader.address);
      if (mayReplaceRelay) continue;
      if (connection.inFlight.size > 0 || this.#pendingHandshakes.has(connection)) continue;
      this.#remove(connection);
      simulator?.mark(
        "a relayed client goes direct",
        connection.isRelayed && connection.isOpen && !leader.isRelayed,
      );
      this.#owner.left(connection);
      void connection.close();
    }
  }

  /** Removes a connection, and resets the address's backoff if the node ever replied. */
  #remove(connection: Connection): void {
    this.#connections.delete(keyOf(connection));
    if (connection.answers > 0 && !connection.isRelayed) this.endpoints.succeeded(connection.address);
  }

  /** Sets the timer for the next time at which a dial is due or a node's pause ends. */
  #setTimer(leader: Connection | null, relayAt: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const now = performance.now();
    let wakeAt = Math.min(this.#nextDirectDialAt(leader), relayAt);
    for (const connection of this.#connections.values()) {
      if (!connection.mayAsk) wakeAt = Math.min(wakeAt, connection.askAgainAt);
    }
    if (wakeAt === Number.POSITIVE_INFINITY) return;
    this.#timer = setTimeout(
      () => {
        this.#timer = null;
        this.#endPauses();
        this.#owner.due();
      },
      Math.max(1, Math.ceil(wakeAt - now)),
    );
  }

  /** Returns the time at which `seek` can dial the next missing connection, or infinity if none is missing. */
  #nextDirectDialAt(leader: Connection | null): number {
    if (leader === null || !leader.mayAsk)
      return Math.max(this.#nextDialAt, this.endpoints.nextRetryAt(this.#hasConnection));
    if (this.home !== null && !this.#hasConnection(this.home)) return this.endpoints.get(this.home).retryAt;
    if (this.standby(leader) === null) return this.endpoints.nextRetryAt(this.#standbyExclusion(leader));
    return Number.POSITIVE_INFINITY;
  }

  /**
   * A node that rejects a request is paused until its `askAgainAt` time. This method ends the pauses that are over. It
   * must be called only by the timer in `#setTimer`, because that timer also wakes the requests that are waiting for a
   * node.
   */
  #endPauses(): void {
    const now = performance.now();
    for (const connection of this.#connections.values()) {
      if (connection.askAgainAt <= now) connection.askAgainAt = 0;
    }
  }
}

/** Returns a connection's key in the pool. A relayed one is its own key, as an address can relay to several leaders. */
function keyOf(connection: Connection): string | Connection {
  return connection.isRelayed ? connection : connection.address;
}
