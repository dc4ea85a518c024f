import { RaftKvError } from "@raftkv/protocol";
import type { EndpointReport } from "@raftkv/protocol";
import type { ConnectionPool } from "./connection-pool.js";
import type { Endpoint } from "./endpoints.js";
import { callListener } from "../watch/listener.js";
import type { Settings } from "../options/options.js";

/**
 * Says what it means that endpoints lead to nodes of other clusters (R25). When some do, the list is wrong. When all do,
 * the client's cluster was restored or made anew, and nothing that waits for it will get an answer.
 */
export class OtherClusters {
  readonly #pool: ConnectionPool;
  readonly #settings: Settings;
  /** Addresses of which the application was told; null while `connect` can still refuse. */
  #told: Set<string> | null = null;

  constructor(pool: ConnectionPool, settings: Settings) {
    this.#pool = pool;
    this.#settings = settings;
  }

  /** WRONG_CLUSTER while no address leads to the client's cluster any more; else null. */
  get gone(): RaftKvError | null {
    const pool = this.#pool;
    if (!pool.endpoints.areAllStrangers() || pool.firstOpen(() => true) !== null) return null;
    const said = inWords(pool.endpoints.strangers());
    const message = `every endpoint is of another cluster now, as after a restore: connect anew to use that one (${said})`;
    return new RaftKvError("WRONG_CLUSTER", message, { endpoints: pool.endpoints.reports() });
  }

  /** MIXED_CLUSTERS when the endpoints are of several clusters, and the caller has not said which is meant; else null. */
  get mixture(): RaftKvError | null {
    return this.#mixtureOf(this.#pool.endpoints.strangers());
  }

  /** From now on a mixture is told: it is too late to refuse it. */
  connected(): void {
    this.#told = new Set();
  }

  /** Tells the application of endpoints that turned out to be of another cluster, of each one once. */
  tell(): void {
    const told = this.#told;
    if (told === null) return;
    const news = this.#pool.endpoints.strangers().filter(({ address }) => !told.has(address));
    const mixture = this.#mixtureOf(news);
    if (mixture === null) return;
    for (const { address } of news) told.add(address);
    callListener(() => this.#settings.onMixedClusters(mixture));
  }

  #mixtureOf(strangers: readonly Endpoint[]): RaftKvError | null {
    if (strangers.length === 0 || this.#settings.clusterId !== null) return null;
    const { clusterId, endpoints } = this.#pool;
    const own = this.#pool.firstOpen(({ welcome }) => welcome?.clusterId === clusterId);
    if (own === null) return null;
    const first = { address: own.address, said: `node ${own.welcome?.nodeName} is of cluster ${clusterId}` };
    const message =
      `the endpoints are of more than one cluster (${inWords([first, ...strangers])}): ` +
      "take the wrong ones out, or name the cluster with clusterId";
    return new RaftKvError("MIXED_CLUSTERS", message, { endpoints: endpoints.reports() });
  }
}

function inWords(reports: readonly EndpointReport[]): string {
  return reports.map(({ address, said }) => `${address}: ${said}`).join("; ");
}
