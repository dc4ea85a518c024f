import { simulator } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import type {
  EndpointReport,
  ErrorReply,
  LeaderHint,
  Limits,
  MemberAddress,
  Welcome,
} from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { backoffMs, wantedWaitMs } from "../base/backoff.js";
import { ConnectionPool } from "./connection-pool.js";
import type { ConnectionPoolOwner, Dial } from "./connection-pool.js";
import type { Connection } from "./connection.js";
import type { LeaderFinderOwner } from "./leader-finder-owner.js";
import type { Settings } from "../options/options.js";
import { OtherClusters } from "./other-clusters.js";
import { giveUpAfter } from "../base/give-up.js";

/**
 * A follower may serve range reads to relieve the leader (see `lessBusy`). If the follower sends nothing for this
 * long, its reads move back to the leader.
 */
const HELPER_MS = 250;
/** The backoff for a node that cannot serve right now, unless it specifies a delay itself. */
const NODE_BACKOFF_MS = { first: 20, last: 400 };
/** This many members can lose the leader and the standby together and still elect a leader, if the standby is a learner. */
const MEMBERS_TO_OUTLAST_TWO = 4;

/**
 * Determines which nodes can serve a request. "write" needs the leader, "linearizable" needs a node that can reach the
 * leader, and "serializable" can use any node. "range" is like "linearizable", but spreads the load over two nodes.
 */
export type Route = "write" | "linearizable" | "range" | "serializable";

/**
 * Tracks the leader and picks a pooled connection for each route. With a single endpoint, reads go to that node.
 *
 * Two fields of a connection steer the choice. `mayAsk` is false during the pause that follows a node's refusal, and
 * `isSuperseded` marks a node that may have missed a leader change. `#owner.superseded` moves requests off a node.
 */
export class LeaderFinder implements ConnectionPoolOwner {
  readonly otherClusters: OtherClusters;
  readonly #owner: LeaderFinderOwner;
  readonly #pool: ConnectionPool;
  #leader: LeaderHint | null = null;
  /** The highest term for which a leader was reported. Hints from older terms are stale. */
  #leaderTerm = 0;
  #limits: Limits | null = null;
  #memberCount = 0;
  #stopHelperTimer: (() => void) | null = null;

  /** @param known a finder of the same client, whose leader and addresses this one starts from. */
  constructor(settings: Settings, owner: LeaderFinderOwner, dial: Dial, known?: LeaderFinder) {
    this.#owner = owner;
    this.#pool = new ConnectionPool(settings, this, dial, known && known.#pool);
    if (known !== undefined) [this.#leader, this.#leaderTerm] = [known.#leader, known.#leaderTerm];
    this.otherClusters = new OtherClusters(this.#pool, settings);
  }

  /** The limits from the latest handshake, or null before the first. */
  get limits(): Limits | null {
    return this.#limits;
  }

  get reports(): readonly EndpointReport[] {
    const lookups = new Map(
      [...this.#pool.all].map(({ address, missingLookup }) => [address, missingLookup]),
    );
    return this.#pool.endpoints
      .reports()
      .map(({ address, said }) => this.#pool.relays.explain({ address, said: lookups.get(address) ?? said }));
  }

  get refusalOfAll(): RaftKvError | null {
    return this.#pool.endpoints.refusalOfAll();
  }

  get hasHeardAll(): boolean {
    return this.#pool.hasHeardAll;
  }

  askAll(): void {
    this.#pool.dialAll();
  }

  /**
   * Picks the node for a range read. Such a read costs as much as a hundred puts, so concurrent ones are shared between
   * the leader and a follower, the helper. `ranges` counts the range reads in flight on a connection, and the
   * leader takes `lead` more of them than the helper.
   */
  lessBusy(
    leader: Connection | null,
    ranges: (connection: Connection) => number,
    lead = 0,
  ): Connection | null {
    if (leader === null || this.#pool.home !== null || leader !== this.#leaderConnection()) return leader;
    const helper = this.#pool.firstOpen((connection) => connection !== leader && canHelp(connection));
    if (helper === null || ranges(helper) + lead >= ranges(leader)) return leader;
    this.#watchHelper(helper);
    return helper;
  }

  /** Moves the helper's reads back to the leader if the helper stops replying, since it may be frozen or far behind. */
  #watchHelper(helper: Connection): void {
    if (this.#stopHelperTimer !== null) return;
    const { answers, bytesRead } = helper;
    this.#stopHelperTimer = giveUpAfter(HELPER_MS, () => {
      this.#stopHelperTimer = null;
      if (helper.inFlight.size === 0 || !helper.isOpen) return;
      if (helper.answers !== answers || helper.bytesRead !== bytesRead) this.#watchHelper(helper);
      else {
        helper.isSlow = true;
        this.#owner.superseded(helper);
      }
    });
  }

  /** Returns the connection for a route, or null if no suitable node is available. */
  connectionFor(route: Route): Connection | null {
    if (route === "serializable") return this.#anyConnection();
    const home = route === "write" ? null : this.#pool.openHome;
    // If the caller gave only one endpoint (`home`), read from that node. Use the leader instead while that node cannot
    // serve, for example just after it has started.
    const leader = this.#leaderConnection();
    if (home !== null && home.mayAsk && (leader === null || !home.isLeaderless)) return home;
    if (leader !== null) return leader.mayAsk ? leader : null;
    if (this.#leader !== null && this.#pool.isConnecting(this.#leader)) return null;
    // No reachable leader is known. Any other node will reply with a leader hint, at the cost of one round trip.
    const upToDateNode = this.#pool.firstOpen(isUpToDate);
    if (upToDateNode !== null) return upToDateNode;
    return this.#leader === null ? this.#pool.firstOpen((connection) => connection.mayAsk) : null;
  }

  /** Prefers `home`, then the leader, then an up-to-date node. */
  #anyConnection(): Connection | null {
    const home = this.#pool.openHome;
    if (home !== null && home.mayAsk) return home;
    return this.#leaderConnection() ?? this.#pool.firstOpen(isUpToDate) ?? this.#pool.firstOpen(() => true);
  }

  /** Dials the connections that are missing. */
  seek(): void {
    this.#pool.seek(this.#leader, this.#leaderConnection());
  }

  /** Handles a NOT_LEADER or UNAVAILABLE reply: adopts its leader hint and pauses requests to the node that sent it. */
  refused(connection: Connection, reply: ErrorReply): void {
    const now = performance.now();
    const isLeader = this.#leaderConnection() === connection;
    if (connection.mayAsk) {
      connection.askAgainAt = now + (wantedWaitMs(reply) ?? backoffMs(connection.refusals, NODE_BACKOFF_MS));
      connection.refusals += 1;
      this.#pool.endpoints.get(connection.address).said = `${reply.code}: ${reply.message}`;
    }
    if (reply.code === "NOT_LEADER" && isLeader) this.#leader = null;
    this.#adoptHint(reply.leader, connection);
  }

  /**
   * Handles a node's answer to the hello. A relayed connection is one that another member was asked to pass on to the
   * leader, so the welcome says nothing about the node at the dialled address.
   */
  opened(connection: Connection, welcome: Welcome): void {
    const refusal = this.otherClusters.refusalOf(welcome);
    if (refusal !== null) {
      connection.fail(refusal);
      return;
    }
    // A node reports an empty cluster id until its cluster has formed.
    if (welcome.clusterId !== "") this.#pool.clusterId = welcome.clusterId;
    this.#pool.opened(connection);
    this.#limits = welcome.limits;
    connection.isLeaderless = welcome.leader === null;
    if (!connection.isRelayed) {
      const endpoint = this.#pool.endpoints.get(connection.address);
      endpoint.nodeName = welcome.nodeName;
      endpoint.said =
        `node ${welcome.nodeName} answers` + (welcome.leader === null ? ", and knows of no leader" : "");
    }
    this.#adoptHint(welcome.leader, connection);
    if (connection.isRelayed && welcome.nodeName !== this.#leader?.name) {
      simulator?.mark("a relay ends at a node that does not lead");
      connection.fail(new RaftKvError("UNAVAILABLE", `node ${welcome.nodeName} is not the leader`));
      return;
    }
    this.#leaveLeaderless();
    this.membersChanged(connection, welcome.members);
    this.#owner.tryAgain();
  }

  membersChanged(connection: Connection, members: readonly MemberAddress[]): void {
    this.#memberCount = members.length;
    this.#pool.endpoints.learn(members, connection === this.#leaderConnection());
    this.seek();
  }

  idle(connection: Connection): void {
    if (connection !== this.#leaderConnection()) this.seek();
  }

  /**
   * Pings are rare only while the client waits for nothing, and a standby would report the leader's successor (C36).
   * The standby itself must be watched if it serves the reads, or if the cluster could go on without both nodes.
   */
  mayRest(connection: Connection): boolean {
    const leader = this.#leaderConnection();
    if (leader === null || leader.isRelayed || !leader.mayAsk || !this.#owner.isIdle()) return false;
    const needsStandby =
      connection.isDirectTo(this.#pool.home) || this.#memberCount >= MEMBERS_TO_OUTLAST_TWO;
    if (connection !== leader && needsStandby) return false;
    if (this.#pool.firstOpen(({ isAwaited }) => isAwaited) !== null) return false;
    const standby = this.#pool.standby(leader);
    return standby !== null && standby.isOpen && !standby.isLeaderless;
  }

  leaderChanged(connection: Connection, leader: LeaderHint | null): void {
    connection.isLeaderless = leader === null;
    // Forget the leader only if the leader itself reports that there is none. A follower that knows of no leader may
    // just be partitioned.
    if (leader === null && this.#leaderConnection() === connection) this.#leader = null;
    this.#adoptHint(leader, connection);
    this.#leaveLeaderless();
    if (leader !== null && connection.welcome?.clusterId === "") this.#reconnect(connection);
    this.seek();
    this.#owner.tryAgain();
  }

  down(connection: Connection, error: RaftKvError): void {
    this.#pool.lost(connection, error);
    simulator?.mark(
      "a relay breaks under a write",
      connection.isRelayed && connection.inFlight.values().some(({ call }) => call.isWrite),
    );
    this.#forgetLeaderIfUnreachable(connection);
    this.#owner.lost(connection, error);
    this.otherClusters.report();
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

  close(): Promise<void> {
    this.#stopHelperTimer?.();
    return this.#pool.close();
  }

  /** Forgets the leader if `lost` was the last connection or dial that could reach it. */
  #forgetLeaderIfUnreachable(lost: Connection): void {
    const leader = this.#leader;
    if (leader === null) return;
    if (lost.welcome === null) {
      // The dial failed before the node gave its name, so only its target shows whether it was meant for the leader.
      if (!lost.isRelayed && lost.address !== leader.address) return;
      // The leader's address has failed, so a relay may be due now.
      this.seek();
    } else if (!this.#isLeader(lost, leader)) return;
    if (this.#leaderConnection() === null && !this.#pool.isConnecting(leader)) this.#leader = null;
  }

  /**
   * Reconnects to a node in order to learn the id of its cluster, which had not formed yet at the first handshake. Only
   * the handshake carries the id. Without the id, the client could not notice if another cluster took over these
   * addresses.
   *
   * The connection is kept if it carries a write that cannot be retried, whose outcome would become unknown (C1).
   */
  #reconnect(connection: Connection): void {
    if (connection.inFlight.values().some((request) => !request.isRepeatable)) return;
    connection.fail(new RaftKvError("UNAVAILABLE", "its cluster has just formed"));
  }

  /** Adopts a leader hint from `source`, unless it is stale. */
  #adoptHint(hint: LeaderHint | null, source: Connection): void {
    if (hint === null || hint.term < this.#leaderTerm) return;
    source.isSuperseded = false;
    const isNewTerm = hint.term > this.#leaderTerm;
    const previousLeader = this.#leaderConnection();
    this.#leader = hint;
    this.#leaderTerm = hint.term;
    if (isNewTerm) this.#enterTerm(hint, source, previousLeader);
  }

  /** Ends the new leader's pause, and moves requests off the nodes that have not reported this leader. */
  #enterTerm(hint: LeaderHint, source: Connection, previousLeader: Connection | null): void {
    // The new leader may now accept requests that it rejected earlier.
    this.#pool.elected(hint);
    this.#owner.elected();
    const leader =
      this.#leaderConnection() ?? this.#pool.firstOpen((connection) => this.#isLeader(connection, hint));
    if (leader !== null) {
      leader.askAgainAt = 0;
      leader.isSuperseded = false;
    }
    for (const connection of this.#pool.all) {
      if (connection === leader || connection === source || !connection.isOpen) continue;
      // The other nodes may have missed the leader change, so their requests are moved. The caller's only endpoint
      // (`home`) is exempt and keeps serving reads, unless it was the previous leader, which may be frozen.
      if (connection.isDirectTo(this.#pool.home) && connection !== previousLeader) continue;
      connection.isSuperseded = true;
      this.#owner.superseded(connection);
    }
  }

  /** Moves requests and watches off nodes that know of no leader, since those may be partitioned and see no changes. */
  #leaveLeaderless(): void {
    const leader = this.#leaderConnection();
    if (leader === null) return;
    for (const connection of this.#pool.all)
      if (connection !== leader && connection.isLeaderless) this.#owner.superseded(connection);
  }

  #isLeader(connection: Connection, leader: LeaderHint): boolean {
    // The name decides. A node can have several addresses, and its advertised address can lead to another node.
    return connection.welcome?.nodeName === leader.name;
  }

  #leaderConnection(): Connection | null {
    const leader = this.#leader;
    if (leader === null) return null;
    // The advertised address comes first, because a removed member with the leader's name may still be connected.
    const atOwnAddress = this.#pool.firstOpen(
      (connection) => connection.isDirectTo(leader.address) && this.#isLeader(connection, leader),
    );
    if (atOwnAddress !== null) return atOwnAddress;
    const atOtherAddress = this.#pool.firstOpen(
      (connection) => !connection.isRelayed && this.#isLeader(connection, leader) && connection.mayAsk,
    );
    if (atOtherAddress !== null) return atOtherAddress;
    return this.#pool.firstOpen(
      (connection) => connection.isRelayed && this.#isLeader(connection, leader) && connection.mayAsk,
    );
  }
}

/** Returns whether the node may be asked, and has missed no leader change. */
function isUpToDate(connection: Connection): boolean {
  return connection.mayAsk && !connection.isSuperseded;
}

function canHelp(connection: Connection): boolean {
  const { congested, hasRested, isSlow, isWritable } = connection;
  return isUpToDate(connection) && !isSlow && !hasRested && isWritable && !congested;
}
