import { httpRequest } from "@raftkv/launcher";
import type { ProgramLinks } from "../cluster/program-links.js";
import { OWN_CLIENT_NAME } from "./interference.js";

type Rows = readonly { name: string | null; reads?: number; writes?: number; watches?: number }[];

/** Asks the nodes whether the program has made a request. Its traffic does not tell, since an idle client pings. */
export class ProgramRequests {
  hasAny = false;
  /** It is cleared once the service has ended. */
  isCounting = true;
  readonly #links: ProgramLinks;
  /** The latest count of each node. */
  readonly #counts = new Map<string, number>();
  #isChecking = false;
  #openedByCallersBeforeCheck = 0;

  constructor(links: ProgramLinks) {
    this.#links = links;
  }

  /** Notes that --check-each begins. If it connects to the cluster itself, no request counts until `endCheck`. */
  beginCheck(): void {
    this.#isChecking = true;
    this.#openedByCallersBeforeCheck = this.#links.openedByCallers;
  }

  endCheck(): void {
    this.#isChecking = false;
  }

  /** Asks each node for its count of requests, and sets `hasAny` if the program has made one. */
  async look(endpoints: readonly string[]): Promise<void> {
    if (!this.hasAny) await Promise.all(endpoints.map((endpoint) => this.#ask(endpoint)));
  }

  async #ask(endpoint: string): Promise<void> {
    const answer = await httpRequest(endpoint, "/v1/clients", { timeoutMs: 2_000 });
    if (!answer.ok || answer.value.status !== 200) return;
    // The holders are needed for a watch of etcd's API, which a node does not count as a request.
    const { clients, holders } = JSON.parse(answer.value.body) as Record<"clients" | "holders", Rows>;
    const rows = [...clients, ...holders].filter(({ name }) => name !== OWN_CLIENT_NAME);
    const count = rows.reduce(
      (sum, { reads = 0, watches = 0, writes = 0 }) => sum + reads + watches + writes,
      0,
    );
    const hasGrown = count > (this.#counts.get(endpoint) ?? 0);
    const hasCheckConnected =
      this.#isChecking && this.#links.openedByCallers > this.#openedByCallersBeforeCheck;
    if (hasGrown && this.isCounting && !hasCheckConnected) this.hasAny = true;
    this.#counts.set(endpoint, count);
  }
}
