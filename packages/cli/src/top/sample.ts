import type { ClientLoad, HolderRow } from "@raftkv/node/internal/light";
import { httpRequest, probeMetrics, probeReason } from "@raftkv/launcher";
import type { Probe, Question } from "@raftkv/launcher";
import type { Endpoint } from "../connect/endpoints.js";
import { requireAccess, readNodeRows } from "../connect/node-table.js";
import type { NodeRow } from "../connect/node-table.js";
import { throughOf } from "../connect/node-warnings.js";
import { MetricsText } from "./metrics-text.js";

export interface NodeSample {
  readonly row: NodeRow;
  /** The monotonic time at which the metrics arrived. */
  readonly atMs: number;
  /** Null if the node was unreachable. */
  readonly metrics: MetricsText | null;
  /** With --clients, a sample has these counts instead of the metrics. */
  readonly clients?: ClientsProbe;
}

async function sampleNode(row: NodeRow, question: Question): Promise<NodeSample> {
  const found = row.reachable ? await probeMetrics(row.route, question) : null;
  const metrics = found?.ok === true ? new MetricsText(found.value) : null;
  return { row, atMs: performance.now(), metrics };
}

/**
 * Takes the samples for `raftkv top`. It remembers the members' addresses, so that it still finds the cluster when the
 * nodes that the user named are down. A removed node disappears, unless the user gave its address.
 */
export class Sampler {
  readonly #givenEndpoints: readonly Endpoint[];
  #endpoints: readonly Endpoint[];

  constructor(endpoints: readonly Endpoint[]) {
    this.#givenEndpoints = endpoints;
    this.#endpoints = endpoints;
  }

  /** Each sample takes the latest certificates and login, because `top` may run for longer than they are valid. */
  async take(question: Question, ofClients = false): Promise<readonly NodeSample[]> {
    const rows = await readNodeRows(this.#endpoints, question);
    requireAccess(rows);
    if (rows.some(({ reachable }) => reachable)) this.#endpoints = this.#nextEndpoints(rows);
    if (!ofClients) return Promise.all(rows.map((row) => sampleNode(row, question)));
    return Promise.all(
      rows.map(async (row) => {
        const clients = await probeClients(row, question);
        if (!clients.ok) requireAccess([clients]);
        return { row, atMs: performance.now(), metrics: null, clients };
      }),
    );
  }

  /** Returns the given endpoints plus the current members that reachable nodes report. */
  #nextEndpoints(rows: readonly NodeRow[]): readonly Endpoint[] {
    const members = rows.flatMap(({ status }) => status?.members ?? []).map(({ name }) => name);
    const found = new Map(this.#givenEndpoints.map((endpoint) => [endpoint.address, endpoint]));
    for (const row of rows) {
      const { endpoint, name } = row;
      // `isWanted` marks an address that the user gave.
      const isWanted = found.get(endpoint)?.isWanted ?? false;
      // Remembered endpoints are only asked directly. So a member that answered through another node (`throughOf`) is
      // left out, and so is one that is down and may need that detour later. The next member list shows both again.
      if (!found.has(endpoint) && (!row.reachable || throughOf(row) !== null)) continue;
      if (name !== null && members.includes(name)) found.set(endpoint, { address: endpoint, name, isWanted });
    }
    return [...found.values()];
  }
}

export type ClientsProbe = Probe<readonly ClientLoad[]> & { readonly holders?: readonly HolderRow[] };

export async function probeClients(row: NodeRow, question: Question): Promise<ClientsProbe> {
  if (row.status === null) return { ok: false, reason: row.reason ?? "it is down" };
  if (row.status.witness) return { ok: true, value: [] };
  const answer = await httpRequest(row.route, "/v1/clients", question);
  if (!answer.ok) return answer;
  const { body, status } = answer.value;
  if (status !== 200) return { ok: false, reason: probeReason(body) ?? `HTTP ${status}` };
  try {
    const { clients, holders = [] } = JSON.parse(body) as { clients: unknown; holders?: HolderRow[] };
    if (Array.isArray(clients)) return { ok: true, value: clients as ClientLoad[], holders };
  } catch {
    // A body that is not a JSON object is reported below.
  }
  return { ok: false, reason: "its answer lists no clients" };
}
