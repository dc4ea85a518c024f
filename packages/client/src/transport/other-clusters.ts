import { RaftKvError } from "@raftkv/protocol";
import type { EndpointReport, Welcome } from "@raftkv/protocol";
import type { ConnectionPool } from "./connection-pool.js";
import type { Endpoint } from "./endpoints.js";
import { callListener } from "../base/listener.js";
import type { Settings } from "../options/options.js";

/**
 * Handles endpoints that belong to a cluster other than the client's (R25). If only some endpoints do, the endpoint
 * list is wrong. If all of them do, the client's cluster was restored or recreated, and pending requests will never be
 * answered.
 */
export class OtherClusters {
  readonly #pool: ConnectionPool;
  readonly #settings: Settings;
  /** The addresses already reported to the application. It is null until `connect` has resolved. */
  #reported: Set<string> | null = null;

  constructor(pool: ConnectionPool, settings: Settings) {
    this.#pool = pool;
    this.#settings = settings;
  }

  /** A WRONG_CLUSTER error if no address leads to the client's cluster anymore, and null otherwise. */
  get gone(): RaftKvError | null {
    const pool = this.#pool;
    if (!pool.endpoints.areAllForeign() || pool.firstOpen(() => true) !== null) return null;
    const said = inWords(pool.endpoints.foreign());
    const message = `every endpoint is of another cluster now, as after a restore: connect anew to use that one (${said})`;
    return new RaftKvError("WRONG_CLUSTER", message, { endpoints: pool.endpoints.reports() });
  }

  /**
   * The endpoints of the cluster that has replaced the client's, or none. While the client's cluster is only out of
   * reach, as when one machine has survived, an endpoint counts if it has once served that cluster. Any other foreign
   * endpoint is merely a mistake.
   */
  get successors(): string[] {
    if (this.#pool.firstOpen(() => true) !== null) return [];
    const isGone = this.gone !== null;
    const turned = this.#pool.endpoints.foreign().filter(({ hasAnswered }) => isGone || hasAnswered === true);
    return turned.map(({ address }) => address);
  }

  /** A MIXED_CLUSTERS error if the endpoints span several clusters and `clusterId` is not set, and null otherwise. */
  get mixture(): RaftKvError | null {
    return this.#mixedClustersError(this.#pool.endpoints.foreign());
  }

  /**
   * Returns the reason not to use the node that has sent `welcome`, or null. If the client or the node has no cluster
   * id yet, `whyForeign` decides, which by default accepts the node.
   */
  refusalOf(welcome: Welcome): RaftKvError | null {
    const { clusterId } = this.#pool;
    if (welcome.clusterId === clusterId) return null;
    if (clusterId !== null && welcome.clusterId !== "")
      return new RaftKvError(
        "WRONG_CLUSTER",
        `node ${welcome.nodeName} is of cluster ${welcome.clusterId}, not ${clusterId}`,
      );
    const why = this.#settings.whyForeign(welcome);
    return why === null ? null : new RaftKvError("UNAVAILABLE", why);
  }

  /** Called when `connect` resolves. From then on, mixed clusters are reported through `onMixedClusters`. */
  connected(): void {
    this.#reported = new Set();
  }

  /** Reports each endpoint of another cluster to the application once. */
  report(): void {
    const reported = this.#reported;
    if (reported === null) return;
    const unreportedEndpoints = this.#pool.endpoints
      .foreign()
      .filter(({ address }) => !reported.has(address));
    const mixture = this.#mixedClustersError(unreportedEndpoints);
    if (mixture === null) return;
    for (const { address } of unreportedEndpoints) reported.add(address);
    callListener(() => this.#settings.onMixedClusters(mixture));
  }

  #mixedClustersError(foreign: readonly Endpoint[]): RaftKvError | null {
    if (foreign.length === 0 || this.#settings.clusterId !== null) return null;
    const { clusterId, endpoints } = this.#pool;
    const ownConnection = this.#pool.firstOpen(({ welcome }) => welcome?.clusterId === clusterId);
    if (ownConnection === null) return null;
    const first = {
      address: ownConnection.address,
      said: `node ${ownConnection.welcome?.nodeName} is of cluster ${clusterId}`,
    };
    const message =
      `the endpoints are of more than one cluster (${inWords([first, ...foreign])}): ` +
      "take the wrong ones out, or name the cluster with clusterId";
    return new RaftKvError("MIXED_CLUSTERS", message, { endpoints: endpoints.reports() });
  }
}

function inWords(reports: readonly EndpointReport[]): string {
  return reports.map(({ address, said }) => `${address}: ${said}`).join("; ");
}
