import { httpRequest } from "../../connect/probe.js";
import { LOAD_NAME } from "./interference.js";

type Rows = readonly { name: string | null; reads?: number; writes?: number; watches?: number }[];

/** Asks the nodes whether the program has made a request. Its traffic does not tell, since an idle client pings. */
export class ProgramRequests {
  hasAny = false;
  /** While this returns true, new requests may be those of a check, and do not count. */
  mayBeForeign = (): boolean => false;
  /** The latest count of each node. */
  readonly #counts = new Map<string, number>();

  async look(endpoints: readonly string[]): Promise<void> {
    if (!this.hasAny) await Promise.all(endpoints.map((endpoint) => this.#ask(endpoint)));
  }

  async #ask(endpoint: string): Promise<void> {
    const answer = await httpRequest(endpoint, "/v1/clients", { timeoutMs: 2_000 });
    if (!answer.ok || answer.value.status !== 200) return;
    // The holders are needed for a watch of etcd's API, which a node does not count as a request.
    const { clients, holders } = JSON.parse(answer.value.body) as Record<"clients" | "holders", Rows>;
    const rows = [...clients, ...holders].filter(({ name }) => name !== LOAD_NAME);
    const count = rows.reduce(
      (sum, { reads = 0, watches = 0, writes = 0 }) => sum + reads + watches + writes,
      0,
    );
    this.hasAny ||= count > (this.#counts.get(endpoint) ?? 0) && !this.mayBeForeign();
    this.#counts.set(endpoint, count);
  }
}
