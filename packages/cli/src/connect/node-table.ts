// Collects the status of each node as a row, for commands such as `status`, `health` and `top`.
import type { NodeStatus, StatusMember } from "@raftkv/node";
import { normalAddress, statusAlong } from "@raftkv/launcher";
import type { Denial, Question as NodeQuestion, Route } from "@raftkv/launcher";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import type { Endpoint } from "./endpoints.js";
import { findAt, findMember } from "./find-member.js";
import type { Entrance, Found } from "./find-member.js";
import { withLoginHint } from "./login.js";

/** The most keys for which `quick` hashes a store. Hashing 20,000 keys takes about half a second. */
const QUICKLY_HASHED_KEYS = 20_000;

/** The timeout for reading a node's cluster id. It is short, so one slow node cannot delay a command for long. */
const WHICH_CLUSTER_MS = 1_000;

export interface NodeRow {
  readonly name: string | null;
  readonly endpoint: string;
  /** The way by which the node was asked, and by which further requests reach it. */
  readonly route: Route;
  readonly reachable: boolean;
  readonly reason: string | null;
  readonly status: NodeStatus | null;
  /** Set if the node answered but denied access. */
  readonly denial?: Denial | undefined;
}

function rowOf({ address, name }: Pick<Endpoint, "address" | "name">, { probe, route }: Found): NodeRow {
  const row = { name, endpoint: address, route };
  if (!probe.ok)
    return { ...row, reachable: false, reason: probe.reason, status: null, denial: probe.denial };
  return { ...row, name: probe.value.name, reachable: true, reason: null, status: probe.value };
}

interface ListedMember {
  readonly address: string;
  readonly name: string;
  /** A node that has listed the member, and can relay a request to it. */
  readonly entrance: Entrance;
}

/** Asks the members that the rows' nodes list, and that have no row yet. */
async function otherMembers(rows: readonly NodeRow[], question: Question): Promise<readonly NodeRow[]> {
  const namesWithRow = new Set(rows.map((row) => row.name));
  const missingMembers = new Map<string, ListedMember>();
  for (const { endpoint, status } of rows) {
    if (status === null) continue;
    for (const { name, client } of status.members) {
      const address = client === null ? null : normalAddress(client);
      if (address !== null && !namesWithRow.has(name))
        missingMembers.set(name, { address, name, entrance: { address: endpoint, status } });
    }
  }
  const pendingRows = [...missingMembers.values()].map(async (member) =>
    rowsToAdd(rows, member, await findMember(member, member.entrance, question)),
  );
  return (await Promise.all(pendingRows)).flat();
}

/** Returns the row for a member's answer, or none if it would only repeat one of `rows`. */
function rowsToAdd(rows: readonly NodeRow[], member: ListedMember, answer: Found): NodeRow[] {
  const row = rowOf(member, answer);
  // The member's address may lead to another node that gets a row of its own, as when all members advertise one address.
  const known = [...rows, ...member.entrance.status.members];
  const leadsToKnownNode = row.name !== member.name && known.some(({ name }) => name === row.name);
  if (!leadsToKnownNode) return [row];
  // The member is then reported as unreachable, since relaying has failed too. But nothing is known about it if another
  // cluster has answered. That answer is shown instead, once for each address.
  if (row.status?.clusterId !== member.entrance.status.clusterId)
    return rows.some(({ endpoint }) => endpoint === member.address) ? [] : [row];
  const reason = `its address leads to ${row.name}, and it does not answer through ${member.entrance.address}`;
  return [rowOf(member, { ...answer, probe: { ok: false, reason } })];
}

/** Checks whether the row could be this member. A member whose address is not known yet is matched by name. */
function couldBeMember({ endpoint, name }: NodeRow, member: StatusMember): boolean {
  if (member.client !== null) return normalAddress(member.client) === endpoint;
  return name === null || member.name === name;
}

/**
 * Drops the unreachable endpoints that belong to no current member. They occur because the cluster file still lists
 * members that were removed or moved. An endpoint that the user gave is kept, with a note that no member has it.
 */
function withoutFormerMembers(rows: readonly NodeRow[], endpoints: readonly Endpoint[]): readonly NodeRow[] {
  const members = rows.flatMap(({ status }) => status?.members ?? []);
  if (members.length === 0) return rows;
  return rows.flatMap((row, at) => {
    if (row.reachable || members.some((member) => couldBeMember(row, member))) return [row];
    if (endpoints[at]?.isWanted !== true) return [];
    return [{ ...row, name: null, reason: `${row.reason}, and no member has this address` }];
  });
}

/** Gives each nameless row the name under which the other nodes list its address. */
function nameUnreachable(rows: readonly NodeRow[]): readonly NodeRow[] {
  const names = new Map<string | null, string>();
  for (const { status } of rows)
    for (const { client, name } of status?.members ?? [])
      if (client !== null) names.set(normalAddress(client), name);
  return rows.map((row) => (row.name === null ? { ...row, name: names.get(row.endpoint) ?? null } : row));
}

/** `quick` hashes only small stores. A number selects the revision to hash. */
export type HashWanted = boolean | number | "quick";

interface Question extends NodeQuestion {
  readonly hash?: HashWanted;
}

/** Asks the node again, now for its hash. A `quick` hash is optional, so its failure leaves the row as it was. */
async function withHash(row: NodeRow, { hash = false, ...question }: Question): Promise<NodeRow> {
  const { endpoint: address, name, route, status } = row;
  if (status === null || hash === false) return row;
  if (hash === "quick" && status.keys > QUICKLY_HASHED_KEYS) return row;
  const ask = (along: Route) => statusAlong(along, hash === "quick" || hash, question);
  let probe = await ask(route);
  // A load balancer may have chosen another node this time.
  if (probe.ok && probe.value.name !== name) probe = await ask({ ...route, member: status.name });
  return probe.ok || hash !== "quick" ? rowOf({ address, name }, { route, probe }) : row;
}

/**
 * Probes every endpoint and then the other members that those nodes list, so one endpoint reveals the whole cluster.
 */
export async function readNodeRows(
  endpoints: readonly Endpoint[],
  question: Question,
): Promise<readonly NodeRow[]> {
  const endpointRows = await Promise.all(
    endpoints.map(async (endpoint) => rowOf(endpoint, await findAt(endpoint.address, question))),
  );
  const rows = nameUnreachable(withoutFormerMembers(endpointRows, endpoints));
  const allRows = [...rows, ...(await otherMembers(rows, question))];
  const hashedRows = await Promise.all(allRows.map((row) => withHash(row, question)));
  return hashedRows.sort((a, b) =>
    (a.name ?? a.endpoint).localeCompare(b.name ?? b.endpoint, "en", { numeric: true }),
  );
}

/** @throws {CliError} UNAUTHENTICATED, LOGIN_FAILED or PERMISSION_DENIED if any node denied access. */
export function requireAccess(
  answers: readonly { readonly denial?: Denial | undefined; readonly reason: string | null }[],
): void {
  for (const { denial, reason } of answers)
    if (denial !== undefined)
      throw new CliError(denial, EXIT.refused, withLoginHint(denial, reason ?? denial));
}

/**
 * Throws WRONG_CLUSTER if a node is in a cluster other than `wanted`. If `wanted` is null, throws MIXED_CLUSTERS if the
 * nodes belong to several clusters.
 */
export function requireOneCluster(rows: readonly NodeRow[], wanted: string | null = null): void {
  const clusters = new Map<string, string[]>();
  for (const { endpoint, name, status } of rows) {
    const id = status?.clusterId ?? null;
    if (id === null || id === wanted) continue;
    clusters.set(id, [...(clusters.get(id) ?? []), `${name ?? ""} (${endpoint})`]);
  }
  const parts = [...clusters].map(([id, names]) => `${names.join(", ")} of cluster ${id}`).join("; ");
  if (wanted !== null && clusters.size > 0)
    throw new CliError("WRONG_CLUSTER", EXIT.refused, `expected cluster ${wanted}, but found ${parts}`);
  if (clusters.size > 1)
    throw usageError(
      `the endpoints belong to ${clusters.size} clusters, not one: ${parts}`,
      "MIXED_CLUSTERS",
    );
}

/** Probes only these endpoints, for a command that any of them can serve. If there are several, each gets little time. */
export function askNodes(endpoints: readonly Endpoint[], question: Question): Promise<readonly NodeRow[]> {
  const limitMs = endpoints.length > 1 ? WHICH_CLUSTER_MS : Infinity;
  const quickQuestion = { ...question, timeoutMs: Math.min(question.timeoutMs, limitMs) };
  return Promise.all(
    endpoints.map(async (endpoint) =>
      rowOf(endpoint, { route: endpoint, probe: await statusAlong(endpoint, false, quickQuestion) }),
    ),
  );
}

/** Returns true if only witnesses have answered, so that a question about the data must go to another member. */
export function needsOthers(rows: readonly NodeRow[]): boolean {
  const statuses = rows.flatMap(({ status }) => status ?? []);
  return statuses.length > 0 && statuses.every(({ witness }) => witness);
}

/**
 * Moves the endpoints of clusters other than `wanted` to the end, for a command that uses the first one that answers.
 * If `wanted` is null and there are several clusters, it throws MIXED_CLUSTERS.
 */
export async function endpointsOfOneCluster(
  endpoints: readonly Endpoint[],
  wanted: string | null,
  question: Question,
): Promise<readonly Endpoint[]> {
  if (endpoints.length === 1) return endpoints;
  const rows = await askNodes(endpoints, question);
  if (wanted === null) {
    requireOneCluster(rows);
    return endpoints;
  }
  const foreign = endpoints.filter((_, at) => (rows[at]?.status?.clusterId ?? wanted) !== wanted);
  return [...endpoints.filter((endpoint) => !foreign.includes(endpoint)), ...foreign];
}
