import { RaftKvError } from "@raftkv/protocol";
import type {
  EndpointReport,
  ErrorReply,
  LeaderHint,
  Limits,
  MemberAddress,
  Welcome,
} from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import { backoffMs } from "../requests/backoff.js";
import { ConnectionPool } from "./connection-pool.js";
import type { ConnectionPoolOwner, Dial } from "./connection-pool.js";
import type { Connection } from "./connection.js";
import type { LeaderFinderOwner } from "./leader-finder-owner.js";
import type { Settings } from "../options/options.js";
import { OtherClusters } from "./other-clusters.js";
import { wantedWaitMs } from "../requests/retry.js";

/** A helper that has answered nothing for so long is passed over. */
const HELPER_MS = 250;
/** A node that cannot serve now is left alone for this long, unless it names a time itself. */
const ASK_AGAIN_MS = { first: 20, last: 400 };

/**
 * A route says which nodes can serve a request. Only the leader serves writes. Any node that has a leader to ask
 * serves linearizable gets, and ranges of the latest revision, which two nodes share. Any node serves serializable
 * gets.
 */
export type Route = "write" | "linearizable" | "range" | "serializable";

/**
 * Learns from the nodes who leads, and chooses a connection of its pool for each route. If only one endpoint was
 * given, gets are served there.
 */
export class LeaderFinder implements ConnectionPoolOwner {
  readonly otherClusters: OtherClusters;
  readonly #owner: LeaderFinderOwner;
  readonly #pool: ConnectionPool;
  #leader: LeaderHint | null = null;
  /** The highest term in which a leader was named. Hints of older terms are stale. */
  #leaderTerm = 0;
  #limits: Limits | null = null;
  #helperTimer: Timer | null = null;

  constructor(settings: Settings, owner: LeaderFinderOwner, dial: Dial) {
    this.#owner = owner;
    this.#pool = new ConnectionPool(settings, this, dial);
    this.otherClusters = new OtherClusters(this.#pool, settings);
  }

  /** The limits in the latest welcome; null before the first. */
  get limits(): Limits | null {
    return this.#limits;
  }

  /** The last word of every endpoint. */
  get reports(): readonly EndpointReport[] {
    return this.#pool.endpoints.reports();
  }

  /** Not null if every given endpoint has refused the client for good. */
  get refusalOfAll(): RaftKvError | null {
    return this.#pool.endpoints.refusalOfAll();
  }

  /** Whether every endpoint of `askAll` has answered, or failed. */
  get hasHeardAll(): boolean {
    return this.#pool.hasHeardAll;
  }

  /** Asks all endpoints at once which cluster they are of. */
  askAll(): void {
    this.#pool.dialAll();
  }

  /**
   * Chooses the node for a range. A range takes as long as a hundred puts, so another node helps `leader` when
   * several are under way.
   * @param ranges counts the ranges that a connection has still to answer.
   */
  lessBusy(leader: Connection | null, ranges: (one: Connection) => number): Connection | null {
    if (leader === null || this.#pool.home !== null || leader !== this.#leaderConnection()) return leader;
    const helper = this.#pool.firstOpen(
      (one) =>
        one !== leader && !one.isSuperseded && !one.isSlow && one.mayAsk && one.isWritable && !one.congested,
    );
    if (helper === null || ranges(helper) >= ranges(leader)) return leader;
    this.#watchHelper(helper);
    return helper;
  }

  /**
   * A helper that answers nothing for a while is frozen or far behind. The leader is asked instead until it
   * answers again.
   */
  #watchHelper(helper: Connection): void {
    if (this.#helperTimer !== null) return;
    const { answers: answered } = helper;
    this.#helperTimer = setTimeout(() => {
      this.#helperTimer = null;
      if (helper.inFlight.size === 0 || !helper.isOpen) return;
      if (helper.answers !== answered) this.#watchHelper(helper);
      else {
        helper.isSlow = true;
        this.#owner.superseded(helper);
      }
    }, HELPER_MS);
  }

  /** Returns the connection for a route, or null if no node can be asked now. */
  connectionFor(route: Route): Connection | null {
    const home = route === "write" ? null : this.#pool.openHome;
    if (route === "serializable") {
      const other =
        this.#leaderConnection() ?? this.#pool.firstOpen((one) => !one.isSuperseded && one.mayAsk);
      return (home !== null && home.mayAsk ? home : other) ?? this.#pool.firstOpen(() => true);
    }
    // If the only endpoint cannot serve now, as just after its start, requests go to the leader.
    const leader = this.#leaderConnection();
    if (home !== null && home.mayAsk && (leader === null || !home.isLeaderless)) return home;
    if (leader !== null) return leader.mayAsk ? leader : null;
    if (this.#leader !== null && this.#pool.has(this.#leader.address)) return null; // being dialled
    // No reachable leader is known. Any other node refuses with a hint, which costs one round trip.
    const current = this.#pool.firstOpen((connection) => connection.mayAsk && !connection.isSuperseded);
    return current ?? (this.#leader === null ? this.#pool.firstOpen((one) => one.mayAsk) : null);
  }

  /** Dials what is needed to have a node to ask. */
  seek(): void {
    this.#pool.seek(this.#leader, this.#leaderConnection());
  }

  /**
   * A node has refused because of its own state, not because of the request. Its hint is taken, and it is left
   * alone for a moment. The caller still has the request to send, and so will call `seek`.
   */
  refused(connection: Connection, reply: ErrorReply): void {
    const now = performance.now();
    const isLeader = this.#leaderConnection() === connection;
    if (connection.mayAsk) {
      connection.askAgainAt = now + (wantedWaitMs(reply) ?? backoffMs(connection.refusals, ASK_AGAIN_MS));
      connection.refusals += 1;
      this.#pool.endpoints.get(connection.address).said = `${reply.code}: ${reply.message}`;
    }
    if (reply.code === "NOT_LEADER" && isLeader) this.#leader = null;
    this.#learn(reply.leader, connection);
  }

  opened(connection: Connection, welcome: Welcome): void {
    const { clusterId } = this.#pool;
    if (clusterId !== null && welcome.clusterId !== "" && welcome.clusterId !== clusterId) {
      const message = `node ${welcome.nodeName} is of cluster ${welcome.clusterId}, not ${clusterId}`;
      connection.fail(new RaftKvError("WRONG_CLUSTER", message));
      return;
    }
    // A node whose cluster has not formed is of none yet, and says nothing about which one it will be.
    if (welcome.clusterId !== "") this.#pool.clusterId = welcome.clusterId;
    this.#pool.opened(connection);
    this.#limits = welcome.limits;
    const endpoint = this.#pool.endpoints.get(connection.address);
    endpoint.nodeName = welcome.nodeName;
    endpoint.said =
      `node ${welcome.nodeName} answers` + (welcome.leader === null ? ", and knows of no leader" : "");
    connection.isLeaderless = welcome.leader === null;
    this.#learn(welcome.leader, connection);
    this.#leaveLeaderless();
    this.membersChanged(connection, welcome.members);
    this.#owner.tryAgain();
  }

  membersChanged(connection: Connection, members: readonly MemberAddress[]): void {
    this.#pool.endpoints.learn(members, connection === this.#leaderConnection());
    this.seek();
  }

  idle(connection: Connection): void {
    if (connection !== this.#leaderConnection()) this.seek();
  }

  leaderChanged(connection: Connection, leader: LeaderHint | null): void {
    connection.isLeaderless = leader === null;
    // It stepped down. A follower that has lost its leader says nothing about where the leader is.
    if (leader === null && this.#leaderConnection() === connection) this.#leader = null;
    this.#learn(leader, connection);
    this.#leaveLeaderless();
    if (leader !== null && connection.welcome?.clusterId === "") this.#greetAgain(connection);
    this.seek();
    this.#owner.tryAgain();
  }

  down(connection: Connection, error: RaftKvError): void {
    if (this.#leader !== null && this.#isLeader(connection, this.#leader)) this.#leader = null;
    this.#pool.lost(connection, error);
    this.#owner.lost(connection, error);
    this.otherClusters.tell();
    const { gone } = this.otherClusters;
    if (gone !== null) this.#owner.gone(gone);
    this.seek();
    this.#owner.tryAgain();
  }

  left(connection: Connection): void {
    this.#owner.left(connection);
  }

  due(): void {
    this.seek();
    this.#owner.tryAgain();
  }

  /** Resolves when all sockets are gone. */
  close(): Promise<void> {
    if (this.#helperTimer !== null) clearTimeout(this.#helperTimer);
    return this.#pool.close();
  }

  /**
   * The node's cluster has formed since its welcome, and only a welcome says which one it is. A client that never learned
   * that would go on in whichever cluster comes to these addresses next. No write is made unknown for it (C1).
   */
  #greetAgain(connection: Connection): void {
    if (connection.inFlight.values().some((request) => !request.isRepeatable)) return;
    connection.fail(new RaftKvError("UNAVAILABLE", "its cluster has just formed"));
  }

  /** Takes a hint over, unless it is stale. */
  #learn(hint: LeaderHint | null, teller: Connection): void {
    if (hint === null || hint.term < this.#leaderTerm) return;
    teller.isSuperseded = false;
    const isNews = hint.term > this.#leaderTerm;
    const before = this.#leaderConnection();
    this.#leader = hint;
    this.#leaderTerm = hint.term;
    if (!isNews) return;
    // The new leader may take now what it refused before.
    this.#pool.elected(hint);
    const leader = this.#leaderConnection() ?? this.#pool.firstOpen((one) => this.#isLeader(one, hint));
    if (leader !== null) {
      leader.askAgainAt = 0;
      leader.isSuperseded = false;
    }
    for (const connection of this.#pool.all) {
      if (connection === leader || connection === teller || !connection.isOpen) continue;
      // The only endpoint goes on serving gets, unless it led: then it may stand still, with all that it was asked.
      if (connection.address === this.#pool.home && connection !== before) continue;
      connection.isSuperseded = true;
      this.#owner.superseded(connection);
    }
  }

  /**
   * A node that knows of no leader may be cut off for long, and sees no changes. Its requests and watches move to
   * the leader.
   */
  #leaveLeaderless(): void {
    const leader = this.#leaderConnection();
    if (leader === null) return;
    for (const one of this.#pool.all) if (one !== leader && one.isLeaderless) this.#owner.superseded(one);
  }

  #isLeader(connection: Connection, leader: LeaderHint): boolean {
    // The name counts too, because one node can have several addresses and needs no second connection.
    return connection.address === leader.address || connection.welcome?.nodeName === leader.name;
  }

  #leaderConnection(): Connection | null {
    const leader = this.#leader;
    if (leader === null) return null;
    // A former member with the leader's name may still be connected and serve nothing. Then the leader is dialled
    // at its own address.
    return (
      this.#pool.firstOpen(({ address }) => address === leader.address) ??
      this.#pool.firstOpen((connection) => this.#isLeader(connection, leader) && connection.mayAsk)
    );
  }
}
