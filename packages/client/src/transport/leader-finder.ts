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
import type { Settings } from "../options.js";
import { OtherClusters } from "./other-clusters.js";
import { wantedWaitMs } from "../requests/retry.js";

/** A helper that has answered nothing for so long is passed over. */
const HELPER_MS = 250;
/** How long a node that cannot serve now is left alone, unless it says so itself. */
const ASK_AGAIN_MS = { first: 20, last: 400 };

/**
 * Kinds of requests, by who can serve them: writes the leader alone; linearizable gets any node that has a leader to
 * ask, and ranges of the latest revision too, which two nodes share; serializable gets any node.
 */
export type Route = "write" | "linearizable" | "range" | "serializable";

/**
 * Knows whom to ask: learns from what nodes say who leads, and chooses among the connections of its pool for each kind
 * of request. When one endpoint alone was given, gets are served there.
 */
export class LeaderFinder implements ConnectionPoolOwner {
  readonly otherClusters: OtherClusters;
  readonly #owner: LeaderFinderOwner;
  readonly #pool: ConnectionPool;
  #leader: LeaderHint | null = null;
  /** The highest term of which a leader was heard: hints of older terms are stale. */
  #leaderTerm = 0;
  #limits: Limits | null = null;
  #helperTimer: Timer | null = null;

  constructor(settings: Settings, owner: LeaderFinderOwner, dial: Dial) {
    this.#owner = owner;
    this.#pool = new ConnectionPool(settings, this, dial);
    this.otherClusters = new OtherClusters(this.#pool, settings);
  }

  /** Limits that the last node to take us told; null before the first did. */
  get limits(): Limits | null {
    return this.#limits;
  }

  /** What every endpoint said last. */
  get reports(): readonly EndpointReport[] {
    return this.#pool.endpoints.reports();
  }

  /** Set when no given endpoint will ever take us. */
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
   * Who is to be asked for a range: it takes a node as long as a hundred puts, so where several are asked for at one time another node helps `leader`.
   * `ranges` counts those that one has still to answer.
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

  /** One that answers nothing for a while, frozen or far behind, helps nobody until it does: the leader is asked in its place. */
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

  /** Where requests of a kind go, or null when there is nobody to ask now. */
  connectionFor(route: Route): Connection | null {
    const home = route === "write" ? null : this.#pool.openHome;
    if (route === "serializable") {
      const other =
        this.#leaderConnection() ?? this.#pool.firstOpen((one) => !one.isSuperseded && one.mayAsk);
      return (home !== null && home.mayAsk ? home : other) ?? this.#pool.firstOpen(() => true);
    }
    // A node that cannot serve now, as one that has just been started, keeps nobody from the leader.
    const leader = this.#leaderConnection();
    if (home !== null && home.mayAsk && (leader === null || !home.isLeaderless)) return home;
    if (leader !== null) return leader.mayAsk ? leader : null;
    if (this.#leader !== null && this.#pool.has(this.#leader.address)) return null; // being dialled
    // No leader that can be reached is known. Whoever is there refuses with a hint, which costs one round trip.
    const current = this.#pool.firstOpen((connection) => connection.mayAsk && !connection.isSuperseded);
    return current ?? (this.#leader === null ? this.#pool.firstOpen((one) => one.mayAsk) : null);
  }

  /** Sees to it that there is somebody to ask. */
  seek(): void {
    this.#pool.seek(this.#leader, this.#leaderConnection());
  }

  /**
   * A node refused for what it is, not for what was asked: learn from it, and leave it alone for a moment. The caller
   * has a request left to send, and so comes back to `seek`.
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
    // What it refused before it may take now.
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

  /** A node that knows of no leader may be cut off for long, and hears of nothing that is to be watched: the leader does. */
  #leaveLeaderless(): void {
    const leader = this.#leaderConnection();
    if (leader === null) return;
    for (const one of this.#pool.all) if (one !== leader && one.isLeaderless) this.#owner.superseded(one);
  }

  #isLeader(connection: Connection, leader: LeaderHint): boolean {
    // By name as well: one node can be reached under several addresses, and needs no second connection.
    return connection.address === leader.address || connection.welcome?.nodeName === leader.name;
  }

  #leaderConnection(): Connection | null {
    const leader = this.#leader;
    if (leader === null) return null;
    // One that had the name before may be there still, and serve nobody: then the leader is dialled at its own address.
    return (
      this.#pool.firstOpen(({ address }) => address === leader.address) ??
      this.#pool.firstOpen((connection) => this.#isLeader(connection, leader) && connection.mayAsk)
    );
  }
}
