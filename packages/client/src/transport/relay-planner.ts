import type { EndpointReport, LeaderHint, RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { backoffMs } from "../base/backoff.js";
import type { Connection } from "./connection.js";
import type { Endpoints } from "./endpoints.js";

/** The head start of a direct connection. An election or a slow handshake usually ends sooner, and needs no relay. */
const DIRECT_FIRST_MS = 400;
const RETRY_MS = { first: 50, last: 1_000 };
/** A relayed client tries the leader's own address this often. */
const PROBE_MS = 2_000;

export type Link = Pick<Connection, "address" | "isDirectTo" | "isOpen" | "isRelayed"> & {
  readonly welcome: { readonly nodeName: string } | null;
};

export interface PlannedDial {
  readonly address: string;
  readonly isRelayed: boolean;
  /** The `performance.now()` time from which the dial is due. */
  readonly at: number;
}

/**
 * Decides when the client asks a node to relay a connection to the leader, and when it tries the leader's own address
 * again (C13). A relayed connection ends at the leader, so the rest of the client treats it like a direct one.
 */
export class RelayPlanner {
  readonly #endpoints: Endpoints;
  /** The time since which the client has had no connection to the leader, or null while it has one. */
  #leaderMissingSince: number | null = null;
  #failures = 0;
  #nextRelayAt = 0;
  #nextDirectAt = 0;
  /** The number of relays dialed so far. Each attempt asks another node. */
  #attempts = 0;
  #lastFailure: EndpointReport | null = null;

  constructor(endpoints: Endpoints) {
    this.#endpoints = endpoints;
  }

  /**
   * Returns the next dial that relaying needs, or null.
   * @param hint the last known leader.
   * @param leader the open connection to that leader, or null.
   */
  next(hint: LeaderHint | null, leader: Link | null, connections: Iterable<Link>): PlannedDial | null {
    if (hint === null || leader === null) return this.#nextRelay(hint, [...connections]);
    this.#leaderMissingSince = null;
    this.#lastFailure = null;
    if (!leader.isRelayed) return null;
    const isProbing = [...connections].some((connection) => connection.isDirectTo(hint.address));
    if (isProbing) return null;
    const at = Math.max(this.#nextDirectAt, this.#endpoints.get(hint.address).retryAt);
    return { address: hint.address, isRelayed: false, at };
  }

  dialed({ isRelayed }: PlannedDial, now: number): void {
    this.#nextDirectAt = now + PROBE_MS;
    if (isRelayed) this.#attempts += 1;
  }

  failed({ address, answers }: Pick<Connection, "address" | "answers">, error: RaftKvError): void {
    if (answers > 0) this.#failures = 0;
    this.#nextRelayAt = performance.now() + backoffMs(this.#failures, RETRY_MS);
    this.#failures += 1;
    this.#lastFailure = { address, said: error.message };
  }

  /** Starts over for a new leader, whose own address gets the head start again. */
  elected(): void {
    this.#leaderMissingSince = null;
    this.#failures = 0;
    this.#nextRelayAt = 0;
  }

  /** Adds the failure of the last relay to the report of the address that was asked for it. */
  explain(report: EndpointReport): EndpointReport {
    const { address, said } = report;
    if (this.#lastFailure?.address !== address) return report;
    return { address, said: `${said}, and as a relay: ${this.#lastFailure.said}` };
  }

  /** Plans a relay while the client has no connection to the leader. Returns null if none would help now. */
  #nextRelay(hint: LeaderHint | null, connections: readonly Link[]): PlannedDial | null {
    this.#leaderMissingSince ??= performance.now();
    const openConnections = connections.filter((connection) => connection.isOpen);
    const isDialingRelay = connections.some((connection) => connection.isRelayed && !connection.isOpen);
    if (isDialingRelay) return null;
    const leaderEndpoint = hint === null ? null : this.#endpoints.get(hint.address);
    // A leader that is connected but paused, or that has too many clients, would be no different behind a relay.
    const isLeaderConnected = openConnections.some(({ welcome }) => welcome?.nodeName === hint?.name);
    if (isLeaderConnected || leaderEndpoint?.isFull === true) return null;
    // While no leader is known, only the address of a load balancer can lead to a node that knows more.
    const candidates = openConnections.filter(
      ({ address, isRelayed }) => !isRelayed && (hint !== null || this.#endpoints.mayBeShared(address)),
    );
    const relay = candidates[this.#attempts % candidates.length];
    if (relay === undefined) return null;
    // Waiting is useless if the leader's address has never worked, or leads to another node.
    const isHopeless =
      leaderEndpoint !== null &&
      (leaderEndpoint.hasAnswered === false ||
        openConnections.some((connection) => connection.isDirectTo(leaderEndpoint.address)));
    const at = Math.max(this.#nextRelayAt, isHopeless ? 0 : this.#leaderMissingSince + DIRECT_FIRST_MS);
    return { address: relay.address, isRelayed: true, at };
  }
}
