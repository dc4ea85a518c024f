import { randomBytes, randomInt } from "node:crypto";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type { connect } from "@raftkv/client";
import { KV, Watch } from "@raftkv/etcd";
import type { GrpcClient } from "@raftkv/etcd";
import { NAMES } from "../large/stores.js";
import type { DistanceFigures } from "../report/distance-table.js";
import { median } from "../report/summary.js";
import type { FarCluster } from "./far-cluster.js";

const SMALL = randomBytes(256);
const BACKLOG_BYTES = 100e6;
const BACKLOG_VALUE_BYTES = 16 * 1024;
const MEAN_GAP_MS = 5;
const COLD_PUTS = 70;
/** V8 optimizes a path only after it has run often, so this many puts and gets come before the warm figures. */
const WARM_UP_CALLS = 3_000;

type Call = () => Promise<unknown>;

const anyKey = (): Buffer => Buffer.from(`key/${randomInt(100_000)}`);
const put = (client: GrpcClient, value: Buffer) => client.call(KV.Put, { key: anyKey(), value });

async function msOf(call: Call): Promise<number> {
  const fromMs = performance.now();
  await call();
  return performance.now() - fromMs;
}

/** Returns the latencies of callers that each wait for their answer. */
async function closedLoop(callers: number, forMs: number, call: Call): Promise<number[]> {
  const latencies: number[] = [];
  const endMs = performance.now() + forMs;
  const caller = async (): Promise<void> => {
    while (performance.now() < endMs) latencies.push(await msOf(call));
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return latencies;
}

/** Returns the median latency of calls that arrive as a Poisson process. */
async function atRandom(forMs: number, call: Call): Promise<number> {
  const calls: Promise<number>[] = [];
  for (let atMs = 0; atMs < forMs; atMs -= MEAN_GAP_MS * Math.log(1 - Math.random()))
    calls.push(delay(atMs).then(() => msOf(call)));
  return median(await Promise.all(calls));
}

async function lonePutMs(cluster: FarCluster, value: Buffer, forMs: number): Promise<number> {
  const leader = await cluster.grpc("leader");
  return median(await closedLoop(1, forMs, () => put(leader, value)));
}

async function putters(cluster: FarCluster): Promise<DistanceFigures> {
  const leader = await cluster.grpc("leader");
  await closedLoop(64, 1_000, () => put(leader, SMALL));
  const [fromMs, fromCpu] = [performance.now(), cluster.cpuSeconds()];
  const { length } = await closedLoop(256, 3_000, () => put(leader, SMALL));
  return {
    putters: (1000 * length) / (performance.now() - fromMs),
    puttersCpu: (1e6 * (cluster.cpuSeconds() - fromCpu)) / length,
  };
}

async function medianMsOf(count: number, call: Call): Promise<number> {
  const latencies: number[] = [];
  while (latencies.length < count) latencies.push(await msOf(call));
  return median(latencies);
}

async function coldPuts(cluster: FarCluster): Promise<DistanceFigures> {
  const leader = await cluster.grpc("leader");
  return { coldPut: await medianMsOf(COLD_PUTS, () => put(leader, SMALL)) };
}

/** Times lone puts at the leader, each from its start until a watch at the follower has its event. */
async function eventMs(leader: GrpcClient, follower: GrpcClient): Promise<number> {
  const key = Buffer.from("watched");
  const events = follower.open(Watch.Watch);
  try {
    events.send({ create_request: { key } });
    await events.next();
    const putAndSee = () => Promise.all([leader.call(KV.Put, { key, value: SMALL }), events.next()]);
    return median(await closedLoop(1, 1_000, putAndSee));
  } finally {
    events.cancel();
  }
}

async function gets(cluster: FarCluster): Promise<DistanceFigures> {
  const leader = await cluster.grpc("leader");
  const follower = await cluster.grpc("follower");
  const get = (client: GrpcClient) => client.call(KV.Range, { key: anyKey() });
  // The callers grow with the distance, so that the warm-up takes about the same time at each.
  const callers = 4 * cluster.layout.roundTripMs;
  const callAll = () => Promise.all([put(leader, SMALL), get(leader), get(follower)]);
  await Promise.all(Array.from({ length: callers }, () => medianMsOf(WARM_UP_CALLS / callers, callAll)));
  // A leader favours a follower for a second after its gets, so the event is timed well apart from them.
  return {
    get: await atRandom(1_500, () => get(leader)),
    put: await lonePutMs(cluster, SMALL, 700),
    followerEvent: await eventMs(leader, follower),
    followerGet: await atRandom(1_500, () => get(follower)),
  };
}

/** A lock is the client's recipe, so each build is measured with its own client, and etcd is not measured. */
async function locks(cluster: FarCluster): Promise<DistanceFigures> {
  const { store } = cluster.layout;
  if (typeof store === "string") return {};
  const entry = pathToFileURL(join(store.checkout, "packages/client/dist/index.js"));
  const library = (await import(entry.href)) as { connect: typeof connect };
  const client = await library.connect({ endpoints: NAMES.map((name) => cluster.address("client", name)) });
  try {
    const tripMs = median(await closedLoop(1, 700, () => client.put("lone", SMALL)));
    const tripsBetweenHolders = async (callers: number): Promise<number> => {
      const heldAt: number[] = [];
      await closedLoop(callers, 1_200, () =>
        client.withLock("lock", () => Promise.resolve(heldAt.push(performance.now()))),
      );
      return median(heldAt.slice(1).map((atMs, before) => atMs - (heldAt[before] as number))) / tripMs;
    };
    return { freeLock: await tripsBetweenHolders(1), handOver: await tripsBetweenHolders(8) };
  } finally {
    await client.close();
  }
}

async function catchUp(cluster: FarCluster): Promise<DistanceFigures> {
  const [leader, follower] = [await cluster.grpc("leader"), await cluster.member("follower")];
  await cluster.servers.kill(follower);
  let leftBytes = BACKLOG_BYTES;
  const fill = async (): Promise<void> => {
    while ((leftBytes -= BACKLOG_VALUE_BYTES) > 0) await put(leader, randomBytes(BACKLOG_VALUE_BYTES));
  };
  await Promise.all(Array.from({ length: 128 }, fill));
  const { header } = await put(leader, SMALL);
  const fromCpu = cluster.cpuSeconds();
  await cluster.servers.restart(follower);
  const ms = await msOf(() => cluster.untilCurrent(follower, Number(header?.revision)));
  return { catchUp: ms / 1000, catchUpCpu: cluster.cpuSeconds() - fromCpu };
}

async function largePut(cluster: FarCluster): Promise<DistanceFigures> {
  return { largePut: await lonePutMs(cluster, randomBytes(1e6), 2_000) };
}

/** The loads of one layout share a cluster in this order, so the cold puts find the nodes fresh. */
export const LOADS = [
  { name: "cold", far: "peer", run: coldPuts },
  { name: "putters", far: "peer", run: putters },
  { name: "gets", far: "peer", run: gets },
  { name: "locks", far: "peer", run: locks },
  { name: "catch-up", far: "peer", run: catchUp },
  { name: "large-put", far: "client", run: largePut },
] as const;
