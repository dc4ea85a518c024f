import { httpRequest } from "../../connect/probe.js";
import { LOAD_NAME } from "./interference.js";

type Rows = readonly { name: string | null; reads?: number; writes?: number; watches?: number }[];

/** Asks the nodes whether the program has made a request. Its traffic does not tell, since an idle client pings. */
export class ProgramRequests {
  hasAny = false;
  /** While this is set, a client with a new name is taken for the check. */
  isChecking = false;
  /** Says for each client name whether it is the program's. */
  readonly #names = new Map<string | null, boolean>([[LOAD_NAME, false]]);

  async look(endpoints: readonly string[]): Promise<void> {
    if (this.hasAny) return;
    const answers = await Promise.all(
      endpoints.map((one) => httpRequest(one, "/v1/clients", { timeoutMs: 500 })),
    );
    for (const answer of answers) {
      if (!answer.ok || answer.value.status !== 200) continue;
      // The holders are needed for a watch of etcd's API, which a node does not count as a request.
      const { clients, holders } = JSON.parse(answer.value.body) as Record<"clients" | "holders", Rows>;
      for (const { name, reads = 0, watches = 0, writes = 0 } of [...clients, ...holders]) {
        if (!this.#names.has(name)) this.#names.set(name, !this.isChecking);
        this.hasAny ||= reads + writes + watches > 0 && this.#names.get(name) === true;
      }
    }
  }
}
