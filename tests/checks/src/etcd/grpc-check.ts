import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { GrpcClient, Lease, StatusError, Watch } from "@raftkv/etcd";
import type { Event, Id, Init, WatchCreateRequest } from "@raftkv/etcd";
import { PATIENCE_MS, Random } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { EtcdProcesses, versionOf } from "@raftkv/kit/harness/etcd-processes";
import { GrpcRequests } from "./grpc-requests.js";
import type { GrpcRequest } from "./grpc-requests.js";

const SHOWN_MAX = 15;
/** Fields that legitimately differ between two clusters. */
const OWN = new Set(["cluster_id", "member_id", "raft_term"]);
/** A lease's keys are unordered, and leases are listed by expiry time, so both are sorted first. */
const UNORDERED = new Set(["keys", "leases"]);

export interface GrpcCheck {
  readonly seed: number;
  readonly operations: number;
  readonly program: string;
}

/** Sends the same random gRPC requests to etcd and raftkv. Returns whether all responses and errors matched. */
export async function sameOverGrpc(check: GrpcCheck, log: (line: string) => void): Promise<boolean> {
  const etcd = await EtcdProcesses.start(check.program, 1);
  try {
    const raftkv = await startCluster({ ...AS_DEPLOYED, nodes: 1, env: LIGHT_NODES });
    const [theirs, ours] = [etcd, raftkv].map(({ endpoints }) => new GrpcClient(`http://${endpoints[0]}`));
    try {
      return await compare(theirs as GrpcClient, ours as GrpcClient, check, log);
    } finally {
      theirs?.close();
      ours?.close();
      await raftkv.close();
    }
  } finally {
    await etcd.stop();
  }
}

async function compare(
  etcd: GrpcClient,
  raftkv: GrpcClient,
  { operations, program, seed }: GrpcCheck,
  log: (line: string) => void,
): Promise<boolean> {
  const version = versionOf(program);
  const isOld = /^3\.[0-5]\./.test(version);
  const requests = new GrpcRequests(new Random(seed), isOld);
  const asked: string[] = [];
  let refused = 0;
  for (let at = 1; at <= operations; at += 1) {
    const request = requests.next();
    const { body, method } = request;
    // etcd 3.4 answers a progress request immediately, so there is no way to know that a watch has caught up.
    if (method === "watch" && isOld) continue;
    asked.push(`${at}: ${typeof method === "string" ? method : method.path} ${text(body)}`);
    const [expected, found] = await Promise.all([answer(etcd, request), answer(raftkv, request)]);
    if (text(expected) !== text(found)) {
      log(`the last ${SHOWN_MAX} requests:`);
      for (const line of asked.slice(-SHOWN_MAX)) log(`  ${line}`);
      log(`  etcd:   ${text(expected)}`);
      log(`  raftkv: ${text(found)}`);
      return false;
    }
    if (expected.code !== undefined) refused += 1;
    requests.revision = Math.max(requests.revision, expected.header?.revision ?? 0);
  }
  log(
    `gRPC, beside etcd ${version}: ${asked.length} requests, ${refused} of them refused: the answers were the same`,
  );
  return true;
}

interface Answer {
  readonly code?: number;
  readonly header?: { readonly revision: number } | null;
  readonly [field: string]: unknown;
}

async function answer(client: GrpcClient, { body, method }: GrpcRequest): Promise<Answer> {
  const options = { signal: AbortSignal.timeout(PATIENCE_MS) };
  try {
    if (method === "watch") return await watch(client, body);
    if (method === "keepAlive") return await keepAlive(client, body.ID);
    const response = (await client.call(method, body, options)) as Answer;
    // The remaining TTL depends on timing, so only its sign is compared.
    return method === Lease.LeaseTimeToLive
      ? { ...response, TTL: Math.sign(Number(response["TTL"])) }
      : response;
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return { code: error.code, message: error.message };
  }
}

async function keepAlive(client: GrpcClient, ID: Id): Promise<Answer> {
  const stream = client.open(Lease.LeaseKeepAlive, { signal: AbortSignal.timeout(PATIENCE_MS) });
  stream.send({ ID });
  stream.end();
  return { first: await stream.next(), second: await stream.next() };
}

/** Reads until a progress notification or cancellation. Events are merged, since servers may batch them freely. */
async function watch(client: GrpcClient, create_request: Init<WatchCreateRequest>): Promise<Answer> {
  const stream = client.open(Watch.Watch, { signal: AbortSignal.timeout(PATIENCE_MS) });
  stream.send({ create_request });
  // etcd ignores a progress request while a watch is catching up, so the request is repeated.
  const asking = setInterval(() => stream.send({ progress_request: {} }), 20);
  const events: Event[] = [];
  const others: unknown[] = [];
  try {
    for await (const response of stream) {
      events.push(...response.events);
      if (response.events.length === 0) others.push(response);
      if (response.canceled || response.watch_id === -1) break;
    }
  } finally {
    clearInterval(asking);
  }
  return { events, others };
}

/** Formats a message as JSON, with bytes as text and without zero or empty fields. */
function text(message: unknown): string {
  return JSON.stringify(plain(message));
}

function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
  if (typeof value === "bigint") return String(value);
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  const fields = Object.entries(value).flatMap(([name, field]) => {
    const shown = plain(field);
    const isEmpty = Array.isArray(shown) ? shown.length === 0 : !shown;
    if (isEmpty || OWN.has(name)) return [];
    return [[name, UNORDERED.has(name) && Array.isArray(shown) ? shown.map(text).sort() : shown]];
  });
  return Object.fromEntries(fields);
}
