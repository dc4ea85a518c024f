// Real nodes are brought into each condition, and all their answers are compared with the table. A condition that
// would pass by itself is held by stopping the monotonic clock, while sockets and timers go on.
import { on, once } from "node:events";
import { cpSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { connect } from "@raftkv/client";
import { GrpcClient, Health, KV, SERVING_STATUS } from "@raftkv/etcd";
import { PATIENCE_MS, closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { CONDITIONS, servesData } from "@raftkv/node/internal/light";
import * as wire from "@raftkv/protocol";
import { WebSocket } from "ws";
import { expect } from "chai";
import { parseNodeOptions, startNode } from "@raftkv/server";
import type { RawNodeOptions, RunningNode } from "@raftkv/server";
import type { NodeParts } from "@raftkv/node";
import { PATIENTLY, raftkv } from "../support/captured.js";

type Name = keyof typeof CONDITIONS;
const KEY = btoa("k");

/** The clock jumps to the real time afterwards, as after a pause of the process. */
async function withStoppedClock(act: () => Promise<void>): Promise<void> {
  const nowMs = performance.now();
  performance.now = () => nowMs;
  await act().finally(() => Reflect.deleteProperty(performance, "now"));
}

async function conditionAt(endpoint: string): Promise<Name> {
  const { condition = "voter" } = (await (await fetch(`http://${endpoint}/reached`)).json()) as {
    condition?: Name;
  };
  return condition;
}

const succeeds = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    (result) => result !== false,
    () => false,
  );

/** Makes a serializable get without the library, which would go on to another member. */
async function answersNatively(endpoint: string): Promise<boolean> {
  const socket = new WebSocket(`ws://${endpoint}${wire.CLIENT_PATH}`);
  try {
    await once(socket, "open");
    const versions = { versionMin: wire.PROTOCOL_VERSION_MIN, versionMax: wire.PROTOCOL_VERSION_MAX };
    socket.send(wire.encodeHello({ ...versions, clusterId: null, clientName: "test" }));
    await once(socket, "message");
    socket.send(wire.encodeRequests([wire.getRequest(1, 0, Buffer.from("k"), false)], null));
    for await (const [bytes] of on(socket, "message", { close: ["close"] })) {
      const frame = wire.decodeNodeFrame(bytes);
      if (frame.kind === "replies") return frame.replies[0]?.op === wire.Op.get;
    }
    return false;
  } finally {
    socket.terminate();
  }
}

/** Asks every probe, and makes a call in every protocol. A call that must fail is given up once the probes have answered. */
async function expectAnswers(endpoint: string, name: Name): Promise<void> {
  await until(`the node is ${name}`, async () => (await conditionAt(endpoint)) === name);
  const row = CONDITIONS[name];
  const hasData = servesData(row.calls);
  const page = (path: string, body?: object, signal: AbortSignal | null = null) =>
    fetch(`http://${endpoint}${path}`, {
      signal,
      headers: { "content-type": "application/json", connection: "close" },
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });
  const over = new AbortController();
  const givenUp = new Promise<false>((resolve) =>
    over.signal.addEventListener("abort", () => resolve(false)),
  );
  const grpc = new GrpcClient(`http://${endpoint}`);
  const answers = (path: string, body?: object) =>
    page(path, body, over.signal).then(({ status }) => status < 500);
  const takesGrpc = hasData && name !== "stopping";
  const calls: Record<string, [Promise<unknown>, boolean]> = {
    native: [answersNatively(endpoint), hasData],
    grpc: [grpc.call(KV.Range, { key: Buffer.from("k"), serializable: true }), takesGrpc],
    gateway: [answers("/v3/kv/range", { key: KEY, serializable: true }), hasData],
    kv: [answers("/kv/k?consistency=serializable"), hasData],
    console: [
      page("/console/api/get", { key: "k", revision: 0, known: 0 }, over.signal).then(({ ok }) => ok),
      row.calls === "all",
    ],
  };
  // A node without a cluster holds gRPC's connections, and with them its health check.
  if (takesGrpc || !row.health)
    calls["grpcHealth"] = [
      grpc.call(Health.Check, {}).then(({ status }) => status === SERVING_STATUS.SERVING),
      row.health,
    ];
  if (row.calls === "none" || row.calls === "elsewhere")
    for (const path of ["cluster/member/list", "maintenance/alarm"])
      calls[path] = [answers(`/v3/${path}`, {}), false];
  const outcomes = Object.entries(calls).map(([protocol, [call, isServed]]) => ({
    protocol,
    isServed,
    outcome: succeeds(Promise.race([call, givenUp])),
  }));
  try {
    const probes = {
      "/health": row.health,
      "/livez": row.livez,
      "/ready": row.ready,
      "/readyz": row.ready && name !== "learner",
      "/readyz/serializable_read": hasData,
      "/voting": row.voting,
      "/reached": row.reached,
    };
    const command = raftkv(["health", "--json", "--endpoints", endpoint, PATIENTLY]);
    const passed = await Promise.all(Object.keys(probes).map(async (path) => [path, (await page(path)).ok]));
    expect(Object.fromEntries(passed), name).to.deep.equal(probes);
    expect(await (await page("/health")).json(), name).to.include({ status: row.word });
    const { code, err, out } = await command;
    const own = (JSON.parse(String(out)) as { endpoint: string; reason: unknown }[]).find(
      (one) => one.endpoint === endpoint,
    );
    expect([code === 0, own?.reason === null], `${name}: ${err}`).to.deep.equal([row.command, row.command]);
    await Promise.all(outcomes.filter(({ isServed }) => isServed).map(({ outcome }) => outcome));
  } finally {
    over.abort();
    grpc.close();
  }
  for (const { isServed, outcome, protocol } of outcomes)
    expect(await outcome, `${protocol} when ${name}`).to.equal(isServed);
}

/** Machines 1 to 3 are for the founders, and the others for further members and a copy. */
async function machines() {
  const [root, ports] = [temporaryDirectory(), await freePorts(14)];
  const nodes = new Map<number, RunningNode>();
  const client = (at: number): string => `127.0.0.1:${ports[at - 1]}`;
  const peer = (at: number): string => `127.0.0.1:${ports[at + 6]}`;
  const dir = (at: number): string => join(root, `${at}`);
  const list = (...all: number[]): string => all.map((at) => `n${at}=${peer(at)}`).join();
  const start = async (at: number, settings: RawNodeOptions = {}, parts: NodeParts = {}): Promise<void> => {
    const own = { name: `n${at}`, dataDir: dir(at), listenClient: client(at), listenPeer: peer(at) };
    const shared = { initialCluster: list(1, 2, 3), auto: true, logLevel: "silent", replaceAfterMs: 600_000 };
    const node = await startNode(parseNodeOptions({ ...own, ...shared, ...settings }, {}), parts);
    node.ended.catch(() => null);
    nodes.set(at, closeWithTest(node));
  };
  const stop = async (...all: number[]) =>
    void (await Promise.all(all.map(async (at) => nodes.get(at)?.close())));
  return { client, dir, list, peer, start, stop };
}

describe("the table of conditions (C30)", () => {
  it("gives the answers of a real node in every condition", async () => {
    const { client, dir, list, peer, start, stop } = await machines();
    const seen = new Set<Name>();
    const check = (at: number, name: Name): Promise<void> => (
      seen.add(name),
      expectAnswers(client(at), name)
    );
    const healthy = () =>
      until("health passes", async () => (await raftkv(["health", "--endpoints", client(1)])).code === 0);

    await start(1, { leaderPriority: 9 });
    await check(1, "forming");
    const handler = { isAnswering: false };
    let isApart = true;
    const onPeerSocket = (caller: string | null, socket: Socket) =>
      void (isApart && caller === "n2" && socket.destroy());
    await start(2, {}, { protocols: [() => ({ handler })] });
    await start(3);
    await healthy();
    const admin = closeWithTest(await connect({ endpoints: client(1), timeoutMs: PATIENCE_MS }));
    await until("n1 leads", () => succeeds(admin.members.transferLeadership({ to: "n1" })));
    await check(1, "voter");
    renameSync(join(dir(1), "node.json"), dir(7));
    await check(1, "incomplete");
    renameSync(dir(7), join(dir(1), "node.json"));

    await stop(3);
    cpSync(dir(3), dir(7), { recursive: true });
    await start(3, {}, { onPeerSocket });
    await check(3, "unreached");
    isApart = false;
    await start(7, { name: "n3", advertisePeer: peer(3) });
    await check(7, "copy");
    await stop(7);

    await admin.members.add("n4", { peer: peer(4), learner: true });
    await start(4, { join: true, auto: false });
    await until("n4 is a learner", async () => (await conditionAt(client(4))) === "learner");
    await healthy();
    await check(4, "learner");
    await admin.members.remove("n4");

    await admin.members.add("n5", { peer: peer(5) });
    expect((await raftkv(["health", "--endpoints", client(1), PATIENTLY])).err).to.contain("not ready: n5");
    await start(5, { join: true, auto: false });
    await until("n5 is joining", async () => (await conditionAt(client(5))) === "joining");
    await withStoppedClock(() => check(5, "joining"));
    await healthy();
    await admin.members.remove("n5");

    await admin.members.add("n6", { peer: peer(6), witness: true });
    await start(6, { join: true, auto: false, witness: true });
    await healthy();
    await admin.members.remove("n6");
    await healthy();

    await withStoppedClock(async () => {
      handler.isAnswering = true;
      void stop(2);
      await check(2, "stopping").finally(() => (handler.isAnswering = false));
    });
    await stop(2);
    rmSync(dir(2), { recursive: true });
    await start(2);
    await check(2, "waiting");
    await stop(2);
    await start(2, { auto: false, init: true });
    await check(2, "refused");

    await stop(2, 3);
    await check(1, "behind");
    await stop(1);
    await start(1, { electionTimeoutMs: 30_000, requestTimeoutMs: 60_000 });
    await check(1, "starting");
    await stop(1);

    for (const at of [2, 3]) rmSync(dir(at), { recursive: true });
    await start(1, { auto: false, electionTimeoutMs: 300, heartbeatMs: 30 });
    await until("n1 is behind", async () => (await conditionAt(client(1))) === "behind");
    const watch = closeWithTest(new GrpcClient(`http://${client(1)}`)).open(Health.Watch);
    watch.send({});
    watch.end();
    expect(await watch.next()).to.include({ status: SERVING_STATUS.SERVING });
    for (const at of [2, 3]) await start(at, { auto: false, init: true, initialCluster: list(at) });
    await check(1, "excluded");
    expect(await watch.next()).to.include({ status: SERVING_STATUS.NOT_SERVING });
    await stop(1);
    await start(1, { electionTimeoutMs: 300, heartbeatMs: 30 });
    await check(1, "contested");
    await stop(1, 2, 3);

    const [group = ""] = readdirSync(join(dir(1), "groups"));
    writeFileSync(join(dir(1), "groups", group, "damaged.json"), "{}");
    await start(1);
    await check(1, "healing");
    await stop(1);
    writeFileSync(join(dir(1), "quarantine.json"), "{}");
    await start(1);
    await check(1, "failed");
    expect([...seen]).to.have.members(Object.keys(CONDITIONS));
  });

  it("stands in the reference", () => {
    const reference = readFileSync(
      new URL("../../../../docs/reference/node.md", import.meta.url),
      "utf8",
    ).split("\n");
    for (const [name, row] of Object.entries(CONDITIONS)) {
      const marks = [row.livez, row.health, row.ready, row.voting, row.reached, row.command].map((passes) =>
        passes ? "✓" : "",
      );
      const cells = reference
        .find((line) => line.startsWith(`| \`${name}\` |`))
        ?.split("|")
        .map((cell) => cell.trim());
      expect(cells?.slice(3, -1), name).to.deep.equal([row.calls, ...marks, row.endsWhen]);
    }
  });
});
