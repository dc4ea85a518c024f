import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { LOG_FORMAT } from "@raftkv/fsm";
import { until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { RunningNode } from "@raftkv/node";
import { PEER_PATH, PEER_VERSION_MAX, PEER_VERSION_MIN, encodePeerHello } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { WebSocket } from "ws";
import { ask as askHttp } from "./support/http.js";
import { RawClient } from "./support/raw-client.js";

describe("a node that stops while its cluster forms (R25)", () => {
  let nodes: LocalNodes;
  const dialled: WebSocket[] = [];

  beforeEach(async () => {
    nodes = await planCluster({ nodes: 2 });
  });
  afterEach(async () => {
    for (const socket of dialled.splice(0)) socket.terminate();
    await nodes.close();
  });

  /** Connects to n1 as n2. The returned function sends a hello that names n1, which completes the cluster. */
  async function dial(n1: RunningNode): Promise<() => void> {
    const serverId = "2222222222222222";
    const { host, port } = nodes.option("n1").listenPeer;
    const members = (await n1.status()).members.map((member) =>
      member.name === "n2" ? { ...member, serverId } : member,
    );
    const hello = encodePeerHello({
      clusterId: null,
      name: "n2",
      serverId,
      advertisePeer: members.find(({ name }) => name === "n2")?.peer ?? "",
      advertiseClient: nodes.endpoint("n2"),
      members,
      membersIndex: 0,
      restored: null,
      logFormat: LOG_FORMAT,
      versionMin: PEER_VERSION_MIN,
      versionMax: PEER_VERSION_MAX,
      to: "n1",
      lane: "control",
    });
    const socket = new WebSocket(`ws://${host}:${port}${PEER_PATH}`, { perMessageDeflate: false });
    dialled.push(socket);
    await new Promise<void>((resolve, reject) => {
      socket.once("open", () => resolve());
      socket.on("error", reject);
    });
    return () => socket.send(hello);
  }

  it("does not open its group during the stop, and joins at its next start", async () => {
    const greet = await dial(await nodes.launch("n1"));
    // A client that never reads the goodbye delays the shutdown, which gives the other member time to connect.
    const client = await RawClient.open(nodes.endpoint("n1"));
    client.socket.pause();
    const stopped = nodes.stop("n1");
    greet();
    await stopped;
    client.close();
    expect(existsSync(join(nodes.option("n1").dataDir, "groups"))).to.equal(false);
    const n1 = await nodes.launch("n1");
    (await dial(n1))();
    await until("it takes part", async () => ((await n1.status()).role === "forming" ? null : true));
  });
});

/** Runs `script` and then `runNode` in a child process, sends SIGTERM once it leads, and returns how it exited. */
async function exitOf(nodes: LocalNodes, script = ""): Promise<{ code: number | null; err: string }> {
  const source = `import { runNode } from "@raftkv/node"; ${script}; await runNode(${JSON.stringify(nodes.option("n1"))});`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", source], {
    cwd: fileURLToPath(new URL("..", import.meta.url)),
    stdio: ["ignore", "ignore", "pipe"],
  });
  let err = "";
  child.stderr.on("data", (chunk: Buffer) => (err += chunk.toString()));
  const closed = new Promise<number | null>((resolve) => child.once("close", resolve));
  const leads = until("it leads, or has ended", async () => {
    if (child.exitCode !== null || child.signalCode !== null) return true;
    const answer = await askHttp(nodes.endpoint("n1"), "/v1/status").catch(() => null);
    const { role } = JSON.parse(answer?.text ?? "{}") as { readonly role?: string };
    return role === "leader";
  });
  await leads.catch((error: unknown) => {
    child.kill("SIGKILL");
    throw error;
  });
  child.kill("SIGTERM");
  return { code: await closed, err };
}

describe("the exit code of runNode (C6)", () => {
  let nodes: LocalNodes;
  beforeEach(async () => {
    nodes = await planCluster({ nodes: 1 });
  });

  it("is 0 after a clean stop", async () => {
    expect(await exitOf(nodes)).to.deep.equal({ code: 0, err: "" });
  });

  it("is 70, with a stack trace, after an uncaught exception during the stop", async () => {
    const late = `process.on("SIGTERM", () => queueMicrotask(() => { throw new Error("too late"); }))`;
    const { code, err } = await exitOf(nodes, late);
    expect(code).to.equal(70);
    expect(err)
      .to.contain("too late")
      .and.to.match(/\n +at /);
  });
});
