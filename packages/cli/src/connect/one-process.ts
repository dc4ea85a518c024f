// Finds two processes that answer for one member, as after the old machines of a moved cluster have booted (R41).
import { CliError, EXIT } from "@raftkv/base/command";
import { httpRequest, statusAlong } from "@raftkv/launcher";
import type { Question, Route } from "@raftkv/launcher";
import type { NodeRow } from "./node-table.js";
import { REACHED, clientOf, reachedIn } from "./own-answer.js";
import type { Identity } from "./own-answer.js";

/** A load balancer may need several requests to lead to the same process again. */
const LOOKS_MAX = 12;
const ADVICE =
  'Stop and disable each that runs on an old machine or a copied disk, and follow "The addresses have changed" in docs/troubleshoot.md';

export interface Sighting {
  readonly endpoint: string;
  readonly route: Route;
  readonly node: Identity | null | undefined;
}

/** @throws {CliError} DUPLICATE_MEMBER if the rows and the `further` sightings show two processes for one member. */
export async function requireOneProcess(
  rows: readonly NodeRow[],
  question: Question,
  further: readonly Sighting[] = [],
): Promise<void> {
  const all = [
    ...rows.map((row) => ({ ...row, node: row.status })),
    ...further,
    ...(await listedElsewhere(rows, question)),
  ];
  const twins = new Map<string | undefined, string>();
  for (const [at, one] of all.entries())
    for (const other of all.slice(at + 1))
      if (!twins.has(one.node?.name) && (await areTwins(one, other, question)))
        twins.set(one.node?.name, `for ${one.node?.name} (at ${one.endpoint} and ${other.endpoint})`);
  if (twins.size === 0) return;
  const message = `two processes answer ${[...twins.values()].join(" and ")}. ${ADVICE}`;
  throw new CliError("DUPLICATE_MEMBER", EXIT.negative, message);
}

/** Asks for each member that a node lists at another address than the member's own row does, through that node. */
function listedElsewhere(rows: readonly NodeRow[], question: Question): Promise<Sighting[]> {
  const sightings = rows.flatMap(({ route: { address }, status }) =>
    (status?.members ?? []).flatMap(({ client, name }) => {
      const isElsewhere = rows.some(
        (row) => row.status?.name === name && (clientOf(row.status) ?? client) !== client,
      );
      return client !== null && isElsewhere ? { endpoint: client, route: { address, member: name } } : [];
    }),
  );
  return Promise.all(sightings.map(async (one) => ({ ...one, node: await nodeAt(one.route, question) })));
}

/** Two processes of a member may also be one that has restarted. They have lived at once only if both answer again. */
async function areTwins(one: Sighting, other: Sighting, question: Question): Promise<boolean> {
  const awaited = new Set([one.node?.runId, other.node?.runId]);
  const isSameMember =
    one.node?.clusterId && one.node.clusterId === other.node?.clusterId && one.node.name === other.node.name;
  if (!isSameMember || awaited.size === 1) return false;
  for (let look = 0; look < LOOKS_MAX && awaited.size > 0; look += 1) {
    const nodes = await Promise.all([one, other].map(({ route }) => nodeAt(route, question)));
    if (!nodes.some(Boolean)) break;
    for (const node of nodes) awaited.delete(node?.runId);
  }
  return awaited.size === 0;
}

async function nodeAt(route: Route, question: Question): Promise<Sighting["node"]> {
  const status = await statusAlong(route, false, question);
  if (status.ok) return status.value;
  return status.denial && reachedIn(await httpRequest(route, REACHED, question)).node;
}
