import type { EndpointReport, ErrorCode, MemberAddress, RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import { backoffMs } from "../requests/backoff.js";
import { HangUpError, NoRoomError } from "./dial-errors.js";

const REDIAL_MS = { first: 50, last: 1_000 };

/** Learned addresses that are remembered; nodes come and go over a client's life. */
const LEARNED_MAX = 64;

/** Another try will not change these refusals. */
const FOR_GOOD: ReadonlySet<ErrorCode> = new Set(["WRONG_CLUSTER", "UNSUPPORTED_VERSION", "TLS_FAILED"]);

/** One address that may be dialled. */
export interface Endpoint {
  readonly address: string;
  /** It was given by the caller. The others were learned from nodes. */
  readonly given: boolean;
  /** The name of the node that was last seen there; null if none was. */
  nodeName: string | null;
  failures: number;
  /** `performance.now()` before which it is not dialled again. */
  retryAt: number;
  /** The result of the last try, for error messages. */
  said: string;
  /** The refusal that another try will not change: of another cluster, with no version in common, or for want of TLS or trust. */
  refusal: RaftKvError | null;
  /** Its last word was that it has too many clients. */
  isFull: boolean;
  /** A try has failed since the client last lost a node of its cluster. Older failures say nothing about now. */
  isMissed: boolean;
}

/** The addresses known, and how they did. */
export class Endpoints {
  readonly #byAddress = new Map<string, Endpoint>();

  constructor(given: readonly string[]) {
    for (const address of given) this.#add(address, true);
  }

  get(address: string): Endpoint {
    return this.#byAddress.get(address) ?? this.#add(address, false);
  }

  /**
   * Learns the addresses of the members from a node. If the list is the leader's (`isWhole`), learned addresses
   * that it lacks are forgotten. Given ones always stay.
   */
  learn(members: readonly MemberAddress[], isWhole: boolean): void {
    for (const { client, name } of members) this.get(client).nodeName ??= name;
    if (!isWhole) return;
    const known = new Set(members.map(({ client }) => client));
    for (const { address, given } of this.#byAddress.values()) {
      if (!given && !known.has(address)) this.#byAddress.delete(address);
    }
  }

  /** A connection to it failed, or was lost. */
  failed(address: string, error: RaftKvError): void {
    const endpoint = this.get(address);
    endpoint.retryAt = performance.now() + backoffMs(endpoint.failures, REDIAL_MS);
    endpoint.failures += 1;
    // A node that is overrun cuts some connections before it can answer them: what it said before is the reason.
    if (!endpoint.isFull || !(error instanceof HangUpError)) {
      endpoint.said = error.message;
      endpoint.isFull = error instanceof NoRoomError;
    }
    endpoint.refusal = FOR_GOOD.has(error.code) ? error : null;
    endpoint.isMissed = true;
  }

  /** A node of the cluster was there until now, so each address has to be tried again before the cluster counts as gone. */
  forgetMisses(): void {
    for (const endpoint of this.#byAddress.values()) endpoint.isMissed = false;
  }

  /** A node of the cluster has taken the client there. */
  welcomed(address: string): void {
    const endpoint = this.get(address);
    endpoint.refusal = null;
    endpoint.isFull = false;
  }

  /** It answered as a node should. */
  succeeded(address: string): void {
    this.get(address).failures = 0;
  }

  /** A node was just seen to be alive there: whatever came of it before does not count. */
  forgive(address: string): void {
    const endpoint = this.get(address);
    endpoint.failures = 0;
    endpoint.retryAt = 0;
  }

  /**
   * Returns the endpoints that may be dialled, the most promising first. Equals come in random order, so that
   * clients spread.
   */
  candidates(now: number, isTaken: (address: string) => boolean): readonly Endpoint[] {
    const free: { endpoint: Endpoint; draw: number }[] = [];
    for (const endpoint of this.#byAddress.values()) {
      if (endpoint.retryAt <= now && !isTaken(endpoint.address)) free.push({ endpoint, draw: Math.random() });
    }
    free.sort((a, b) => a.endpoint.failures - b.endpoint.failures || a.draw - b.draw);
    return free.map(({ endpoint }) => endpoint);
  }

  /** Returns when the next endpoint that is not taken may be dialled; infinity if there is none. */
  nextRetryAt(isTaken: (address: string) => boolean): number {
    let earliest = Number.POSITIVE_INFINITY;
    for (const endpoint of this.#byAddress.values()) {
      if (!isTaken(endpoint.address)) earliest = Math.min(earliest, endpoint.retryAt);
    }
    return earliest;
  }

  /** The refusal of the first given endpoint, if every one of them refused for good; else null. */
  refusalOfAll(): RaftKvError | null {
    let first: RaftKvError | null = null;
    for (const { given, refusal } of this.#byAddress.values()) {
      if (!given) continue;
      if (refusal === null) return null;
      first ??= refusal;
    }
    return first;
  }

  /** The given endpoints at which a node of another cluster was found. */
  strangers(): readonly Endpoint[] {
    return [...this.#byAddress.values()].filter(isStranger);
  }

  /**
   * Whether every given endpoint is of another cluster, and no address that was learned leads to ours. A given one that
   * is down, or whose certificate is refused, may be ours still. One that was learned need only fail: the members that
   * `force-new-cluster` leaves out never come back.
   */
  areAllStrangers(): boolean {
    return [...this.#byAddress.values()].every((one) => one.isMissed && (!one.given || isStranger(one)));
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
    };
    this.#byAddress.set(address, endpoint);
    if (!given) this.#forgetOldest();
    return endpoint;
  }

  #forgetOldest(): void {
    const learned = [...this.#byAddress.values()].filter((endpoint) => !endpoint.given);
    for (const { address } of learned.slice(0, -LEARNED_MAX)) this.#byAddress.delete(address);
  }
}

function isStranger({ given, refusal }: Endpoint): boolean {
  return given && refusal?.code === "WRONG_CLUSTER";
}
