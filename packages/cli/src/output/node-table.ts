import type { NodeStatus, StatusMember } from "@raftkv/node";
import { normalAddress } from "../connect/address.js";
import { probeStatus } from "../cluster/probe.js";
import type { Denial, Probe } from "../cluster/probe.js";
import type { Endpoint } from "../connect/endpoints.js";
import { withLoginHint } from "../connect/login.js";
import type { Login } from "../connect/login.js";
import { CliError, usageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import type { Tls } from "../connect/tls.js";

/** To hash so many keys takes a node half a second, and ten million of them minutes. */
const QUICKLY_HASHED_KEYS = 20_000;

/** A node that takes longer to say which cluster it is of does not hold up a command that needs only one node. */
const WHICH_CLUSTER_MS = 1_000;

/** One node as `raftkv status` shows it: what it says of itself, or why it says nothing. */
export interface NodeRow {
  readonly name: string | null;
  readonly endpoint: string;
  readonly reachable: boolean;
  /** Null when it was reached. */
  readonly reason: string | null;
  readonly status: NodeStatus | null;
  /** It answers, but not to this user. */
  readonly denial?: Denial | undefined;
}

function rowOf({ address, name }: Endpoint, probe: Probe<NodeStatus>): NodeRow {
  if (!probe.ok)
    return {
      name,
      endpoint: address,
      reachable: false,
      reason: probe.reason,
      status: null,
      denial: probe.denial,
    };
  return { name: probe.value.name, endpoint: address, reachable: true, reason: null, status: probe.value };
}

/** Members that an answer names and that nobody has asked yet. */
function unaskedMembers(rows: readonly NodeRow[]): readonly Endpoint[] {
  const asked = new Set(rows.map((row) => row.endpoint));
  const named = new Set(rows.map((row) => row.name));
  const found = new Map<string, Endpoint>();
  for (const { status } of rows) {
    for (const { name, client } of status?.members ?? []) {
      const address = client === null ? null : normalAddress(client);
      if (address === null || named.has(name) || asked.has(address)) continue;
      found.set(name, { address, name, isWanted: false });
    }
  }
  return [...found.values()];
}

/** Whether a member is to be found there, or may be: of one that was not met yet nobody knows where. */
function isPlaceOf({ endpoint, name }: NodeRow, member: StatusMember): boolean {
  if (member.client !== null) return normalAddress(member.client) === endpoint;
  return name === null || member.name === name;
}

/**
 * The cluster file knows nothing of members that were removed, or live elsewhere by now: they are not missed where it says that
 * they are. What the user named is, as by etcdctl, and is told what may be wrong with it.
 */
function withoutFormer(rows: readonly NodeRow[], endpoints: readonly Endpoint[]): readonly NodeRow[] {
  const members = rows.flatMap(({ status }) => status?.members ?? []);
  if (members.length === 0) return rows;
  return rows.flatMap((row, at) => {
    if (row.reachable || members.some((member) => isPlaceOf(row, member))) return [row];
    if (endpoints[at]?.isWanted !== true) return [];
    return [{ ...row, name: null, reason: `${row.reason}, and it is no member's address` }];
  });
}

/** An endpoint that did not answer has no name of its own, but others may know who should be there. */
function nameUnreachable(rows: readonly NodeRow[]): readonly NodeRow[] {
  const names = new Map<string | null, string>();
  for (const { status } of rows)
    for (const { client, name } of status?.members ?? [])
      if (client !== null) names.set(normalAddress(client), name);
  return rows.map((row) => (row.name === null ? { ...row, name: names.get(row.endpoint) ?? null } : row));
}

/** `quick`: only of a store that is read in a moment. A number: at that revision. */
export type HashWanted = boolean | number | "quick";

interface Question {
  readonly timeoutMs: number;
  readonly hash?: HashWanted;
  /** Null: without TLS. */
  readonly tls?: Tls | null;
  readonly login?: Login | null;
}

async function askNode(address: string, question: Question): Promise<Probe<NodeStatus>> {
  const { hash = false, login = null, timeoutMs, tls = null } = question;
  if (hash !== "quick") return probeStatus(address, { timeoutMs, hash, tls, login });
  const status = await probeStatus(address, { timeoutMs, tls, login });
  if (!status.ok || status.value.keys > QUICKLY_HASHED_KEYS) return status;
  const hashed = await probeStatus(address, { timeoutMs, hash: true, tls, login });
  return hashed.ok ? hashed : status;
}

/**
 * Asks every endpoint, then every member of which an answer tells: so one endpoint is enough to see them all. `hash` makes
 * each read its whole store.
 */
export async function readNodeRows(
  endpoints: readonly Endpoint[],
  question: Question,
): Promise<readonly NodeRow[]> {
  const ask = async (endpoint: Endpoint): Promise<NodeRow> =>
    rowOf(endpoint, await askNode(endpoint.address, question));
  const rows = nameUnreachable(withoutFormer(await Promise.all(endpoints.map(ask)), endpoints));
  const all = [...rows, ...(await Promise.all(unaskedMembers(rows).map(ask)))];
  return all.sort((a, b) =>
    (a.name ?? a.endpoint).localeCompare(b.name ?? b.endpoint, "en", { numeric: true }),
  );
}

/** @throws {CliError} UNAUTHENTICATED, LOGIN_FAILED, PERMISSION_DENIED: a node has turned the user away. */
export function demandAccess(
  answers: readonly { readonly denial?: Denial | undefined; readonly reason: string | null }[],
): void {
  for (const { denial, reason } of answers)
    if (denial !== undefined)
      throw new CliError(denial, EXIT.refused, withLoginHint(denial, reason ?? denial));
}

/**
 * Endpoints that were mixed up give one table of two clusters, in which nothing may be compared.
 * @param wanted the id of the cluster that the user has named, if any.
 * @throws {CliError} MIXED_CLUSTERS; WRONG_CLUSTER: some are not of the wanted one. Both name who is where.
 */
export function demandOneCluster(rows: readonly NodeRow[], wanted: string | null = null): void {
  const clusters = new Map<string, string[]>();
  for (const { endpoint, name, status } of rows) {
    const id = status?.clusterId ?? null;
    if (id === null || id === wanted) continue;
    clusters.set(id, [...(clusters.get(id) ?? []), `${name ?? ""} (${endpoint})`]);
  }
  const parts = [...clusters].map(([id, names]) => `${names.join(", ")} of cluster ${id}`).join("; ");
  if (wanted !== null && clusters.size > 0)
    throw new CliError("WRONG_CLUSTER", EXIT.refused, `cluster ${wanted} is wanted, and there is ${parts}`);
  if (clusters.size > 1)
    throw usageError(`the endpoints are of ${clusters.size} clusters, not one: ${parts}`, "MIXED_CLUSTERS");
}

/**
 * The endpoints of a command that takes whichever answers first, with those that are known to be of another cluster than
 * `wanted` at the end.
 * @throws {CliError} MIXED_CLUSTERS: they are of several, and none is wanted.
 */
export async function endpointsOfOneCluster(
  endpoints: readonly Endpoint[],
  wanted: string | null,
  { login = null, timeoutMs, tls }: Question,
): Promise<readonly Endpoint[]> {
  if (endpoints.length === 1) return endpoints;
  const question = { timeoutMs: Math.min(timeoutMs, WHICH_CLUSTER_MS), tls: tls ?? null, login };
  const rows = await Promise.all(
    endpoints.map(async (one) => rowOf(one, await askNode(one.address, question))),
  );
  if (wanted === null) {
    demandOneCluster(rows);
    return endpoints;
  }
  const strangers = endpoints.filter((_, at) => (rows[at]?.status?.clusterId ?? wanted) !== wanted);
  return [...endpoints.filter((one) => !strangers.includes(one)), ...strangers];
}
