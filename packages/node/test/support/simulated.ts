// Helpers for the tests that run on a simulated cluster.
import { until } from "@raftkv/kit";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { Service, ServiceConnection } from "@raftkv/node";
import { Op, putRequest } from "@raftkv/protocol";
import type { Reply, SessionPlace, WireRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { RawClient } from "./raw-client.js";
import { connectTo } from "./service-calls.js";

/** Sends one request to a member over a new connection. */
export async function ask(
  cluster: SimulatedCluster,
  name: string,
  request: WireRequest,
  session: SessionPlace | null = null,
): Promise<Reply> {
  const client = await RawClient.greeted(cluster.endpoint(name));
  return client.one(request, session).finally(() => client.close());
}

/** Sends one request to the leader, once the running members agree on one. */
export async function askSettled(
  cluster: SimulatedCluster,
  request: WireRequest,
  session: SessionPlace | null = null,
): Promise<Reply> {
  return ask(cluster, (await cluster.settled()).name, request, session);
}

/** Sends the leader one frame that puts `count` new keys, and returns the last revision. */
export async function putMany(cluster: SimulatedCluster, count: number, valueBytes = 1): Promise<number> {
  const { name, revision } = await cluster.leader();
  const client = await RawClient.greeted(cluster.endpoint(name));
  const value = Buffer.alloc(valueBytes, "v");
  const puts = Array.from({ length: count }, (_, at) =>
    putRequest(at + 1, 0, Buffer.from(`k${revision + at}`), value),
  );
  for (const reply of (await client.ask(puts)).values()) expect(reply).to.include({ op: Op.put });
  client.close();
  return revision + count;
}

/** Puts keys until no running member has the entries that a stopped member lacks. Returns the last revision. */
export async function outrunStopped(cluster: SimulatedCluster): Promise<number> {
  const { lastIndex } = await cluster.settled();
  return until(
    "the logs begin after the stopped member's",
    async () => {
      const revision = await putMany(cluster, 50, 1_200);
      const firsts = await Promise.all(
        cluster.running.map((name) => cluster.metric(name, "raftkv_raft_first_index")),
      );
      return firsts.every((first) => first > lastIndex + 1) && revision;
    },
    { everyMs: 100 },
  );
}

/** Waits until every member runs and is at `revision`, and checks that their contents are equal. */
export async function expectEqual(cluster: SimulatedCluster, revision: number): Promise<void> {
  const statuses = (hash: boolean) =>
    Promise.all(cluster.names.map((name) => cluster.status(name, { hash })));
  await until(`all members are at revision ${revision}`, async () =>
    (await statuses(false)).every((status) => status.revision === revision),
  );
  const hashes = (await statuses(true)).map(({ hash }) => hash);
  expect(hashes[0]).to.be.a("string");
  expect(hashes).to.deep.equal(hashes.map(() => hashes[0]));
}

/** Returns the numbers of a member's log segments, ascending. */
export function segmentsOf(cluster: SimulatedCluster, name: string): number[] {
  const segments = cluster.files(name, "wal").filter((file) => /^\d+\.wal$/.test(file));
  return segments.map((file) => Number.parseInt(file, 10)).sort((one, other) => one - other);
}

/** Runs `act` in a member's process, as a protocol with a new client would. */
export function asProtocol<T>(
  cluster: SimulatedCluster,
  name: string,
  act: (connection: ServiceConnection, service: Service) => Promise<T> | T,
): Promise<T> {
  return cluster.inNode(name, (_node, service) => act(connectTo(service), service));
}
