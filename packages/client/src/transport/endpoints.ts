import type { EndpointReport, ErrorCode, MemberAddress, RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { backoffMs } from "../base/backoff.js";
import { HangUpError, TooManyClientsError } from "./dial-errors.js";

const REDIAL_MS = { first: 50, last: 1_000 };

/** The maximum number of discovered addresses to keep, since nodes come and go during a client's life. */
const DISCOVERED_MAX = 64;

const PERMANENT_CODES: ReadonlySet<ErrorCode> = new Set([
  "WRONG_CLUSTER",
  "UNSUPPORTED_VERSION",
  "TLS_FAILED",
]);

export interface Endpoint {
  readonly address: string;
  /** Whether the caller supplied the address. Otherwise it was discovered from a node. */
  readonly given: boolean;
  nodeName: string | null;
  failures: number;
  /** The `performance.now()` time before which the address is not dialed again. */
  retryAt: number;
  /** The result of the last attempt, for error messages. */
  said: string;
  /** The error of the last attempt if it is permanent: wrong cluster, no common version, or a TLS failure. */
  refusal: RaftKvError | null;
  /** Whether the node last reported that it has too many clients. */
  isFull: boolean;
  /** Whether dialing this address has failed since the client last lost a working connection. */
  isMissed: boolean;
  /** Whether a node of the cluster has ever accepted the client at this address. It is null before the first result. */
  hasAnswered: boolean | null;
}

/** The known addresses and the results of dialing them. */
export class Endpoints {
  readonly #byAddress = new Map<string, Endpoint>();
  #members: readonly MemberAddress[] = [];

  constructor(given: readonly string[]) {
    for (const address of given) this.#add(address, true);
  }

  get(address: string): Endpoint {
    return this.#byAddress.get(address) ?? this.#add(address, false);
  }

  /** Adds the addresses that a node reported. The leader's list (`isWhole`) also removes stale discovered addresses. */
  learn(members: readonly MemberAddress[], isWhole: boolean): void {
    this.#members = members;
    for (const { client, name } of members) this.get(client).nodeName ??= name;
    if (!isWhole) return;
    const memberAddresses = new Set(members.map(({ client }) => client));
    for (const { address, given } of this.#byAddress.values()) {
      if (!given && !memberAddresses.has(address)) this.#byAddress.delete(address);
    }
  }

  /** Whether the address may be a load balancer's, because it is not the advertised address of exactly one member. */
  mayBeShared(address: string): boolean {
    return this.#members.filter(({ client }) => client === address).length !== 1;
  }

  failed(address: string, error: RaftKvError): void {
    const endpoint = this.get(address);
    endpoint.retryAt = performance.now() + backoffMs(endpoint.failures, REDIAL_MS);
    endpoint.failures += 1;
    // A node with too many clients closes some connections without giving a reason. If this node has reported that it
    // is full, keep that more helpful message.
    if (!endpoint.isFull || !(error instanceof HangUpError)) {
      endpoint.said = error.message;
      endpoint.isFull = error instanceof TooManyClientsError;
    }
    endpoint.refusal = PERMANENT_CODES.has(error.code) ? error : null;
    endpoint.isMissed = true;
    endpoint.hasAnswered ??= false;
  }

  /** Called when a working connection is lost. Every address must then fail again before the cluster counts as gone. */
  forgetMisses(): void {
    for (const endpoint of this.#byAddress.values()) endpoint.isMissed = false;
  }

  /** Records that a node of the cluster accepted the client at this address. */
  welcomed(address: string): void {
    const endpoint = this.get(address);
    endpoint.refusal = null;
    endpoint.isFull = false;
    endpoint.hasAnswered = true;
  }

  /** Called when a connection ends on which the node has answered a request. A welcome alone resets no backoff. */
  succeeded(address: string): void {
    this.get(address).failures = 0;
  }

  resetBackoff(address: string): void {
    const endpoint = this.get(address);
    endpoint.failures = 0;
    endpoint.retryAt = 0;
  }

  /** Returns the dialable endpoints, fewest failures first. Ties are shuffled to spread clients over the nodes. */
  candidates(now: number, isTaken: (address: string) => boolean): readonly Endpoint[] {
    const candidates: { endpoint: Endpoint; draw: number }[] = [];
    for (const endpoint of this.#byAddress.values()) {
      if (endpoint.retryAt <= now && !isTaken(endpoint.address))
        candidates.push({ endpoint, draw: Math.random() });
    }
    candidates.sort((a, b) => a.endpoint.failures - b.endpoint.failures || a.draw - b.draw);
    return candidates.map(({ endpoint }) => endpoint);
  }

  /** Returns the earliest time at which an unconnected endpoint may be dialed, or infinity if there is none. */
  nextRetryAt(isTaken: (address: string) => boolean): number {
    let earliest = Number.POSITIVE_INFINITY;
    for (const endpoint of this.#byAddress.values()) {
      if (!isTaken(endpoint.address)) earliest = Math.min(earliest, endpoint.retryAt);
    }
    return earliest;
  }

  /** Returns the first endpoint's error if all the caller's endpoints failed permanently, and null otherwise. */
  refusalOfAll(): RaftKvError | null {
    let first: RaftKvError | null = null;
    for (const { given, refusal } of this.#byAddress.values()) {
      if (!given) continue;
      if (refusal === null) return null;
      first ??= refusal;
    }
    return first;
  }

  /** Returns the caller's endpoints that belong to another cluster. */
  foreign(): readonly Endpoint[] {
    return [...this.#byAddress.values()].filter(isForeign);
  }

  /**
   * Returns whether the cluster is gone from every known address.
   * - An endpoint that the caller gave must have answered as a node of another cluster. Being down is not enough,
   *   because the endpoint may come back.
   * - An address that was discovered from a node only has to have failed, because a member that a restore
   *   has left out never answers again.
   */
  areAllForeign(): boolean {
    return [...this.#byAddress.values()].every(
      (endpoint) => endpoint.isMissed && (!endpoint.given || isForeign(endpoint)),
    );
  }

  reports(): readonly EndpointReport[] {
    return [...this.#byAddress.values()].map(({ address, said }) => ({ address, said }));
  }

  #add(address: string, given: boolean): Endpoint {
    const endpoint: Endpoint = {
      address,
      given,
      nodeName: null,
      failures: 0,
      retryAt: 0,
      said: "no answer yet",
      refusal: null,
      isFull: false,
      isMissed: false,
      hasAnswered: null,
    };
    this.#byAddress.set(address, endpoint);
    if (!given) this.#forgetOldest();
    return endpoint;
  }

  #forgetOldest(): void {
    const discoveredEndpoints = [...this.#byAddress.values()].filter((endpoint) => !endpoint.given);
    for (const { address } of discoveredEndpoints.slice(0, -DISCOVERED_MAX)) this.#byAddress.delete(address);
  }
}

function isForeign({ given, refusal }: Endpoint): boolean {
  return given && refusal?.code === "WRONG_CLUSTER";
}
