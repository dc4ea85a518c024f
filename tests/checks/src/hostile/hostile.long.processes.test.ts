import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { until } from "@raftkv/kit";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { cutBy } from "./check.js";
import { GoodClient } from "./good-client.js";
import { ofOwnProtocol } from "./misbehaviours.js";
import { CUT_BY_NODE } from "./misbehaviour.js";
import type { Misbehaviour } from "./misbehaviour.js";
import { Scene } from "./scene.js";

const CROWD = 60;
const CONNECTIONS_MAX = 500;
const SECONDS = 4;
/** The CPU budget that all misbehaviours share. */
const CORE_SHARE = 0.5;

/** Low limits and short timeouts, so that a few clients can trigger them within seconds. */
const ENV = {
  ...LIGHT_NODES,
  RAFTKV_MAX_CONNECTIONS: String(CONNECTIONS_MAX),
  RAFTKV_HANDSHAKE_TIMEOUT_MS: "1000",
  RAFTKV_CLIENT_SILENCE_MS: "1500",
  RAFTKV_MAX_PARTIAL_BYTES: "64MiB",
  RAFTKV_LOG_REPEAT_MS: "500",
};

describe("clients that misbehave (C5, C6, C7)", () => {
  let nodes: NodeProcesses;
  let good: GoodClient;
  let leader: string;
  const logOf = (name: string): string => join(nodes.dir, `${name}.log`);

  before(async () => {
    nodes = await planCluster({ ...AS_DEPLOYED, nodes: 3, env: ENV, logOf });
    leader = (await nodes.start()).name;
    good = await GoodClient.connect(nodes.endpoints);
  });
  after(async () => {
    await good?.close();
    await nodes?.close();
  });

  async function act(misbehaviour: Misbehaviour): Promise<Record<string, number>> {
    const [host = "", port = ""] = nodes.endpoint(leader).split(":");
    const wanted = misbehaviour.mustSee.filter((end) => end !== CUT_BY_NODE);
    const scene = new Scene({
      target: { host, port: Number(port) },
      seconds: SECONDS,
      coreShare: CORE_SHARE,
      until: wanted,
    });
    // If this process stalls, the node may cut the clients as silent before they misbehave, so repeat as needed.
    do await misbehaviour.run(scene);
    while (!scene.isOver && !wanted.every((end) => end in scene.ends));
    return scene.ends;
  }

  /** Retries, because a node that is still busy with the floods may be slow to serve its metrics. */
  function cutSoFar(): Promise<number> {
    return until("the node tells whom it has cut", () => cutBy(nodes.endpoint(leader)));
  }

  async function judge(all: readonly Misbehaviour[]): Promise<void> {
    good.take();
    const cutBefore = await cutSoFar();
    const ends = await Promise.all(all.map(act));
    const cut = (await cutSoFar()) - cutBefore;
    for (const one of ends) if (cut > 0) one[CUT_BY_NODE] = cut;
    for (const [at, { mustSee, name }] of all.entries()) {
      for (const end of mustSee) expect(ends[at], name).to.have.property(end);
    }
    for (const { logLine, name } of all) {
      if (logLine === null) continue;
      await until(`a log line of ${name}`, async () =>
        logLine.test(readFileSync(logOf(leader), "utf8")) ? true : null,
      );
    }
    await until("the good client is served", async () => (good.take().length > 0 ? true : null));
    expect(good.errors).to.deep.equal([]);
    expect(nodes.names.filter((name) => nodes.hasEnded(name))).to.deep.equal([]);
  }

  it("all at once are answered or cut, with a log line each, while a good one is served", async () => {
    await judge(ofOwnProtocol(CROWD).filter(({ name }) => name !== "too many connections"));
  });

  it("more of them than there is room for are refused", async () => {
    await judge(ofOwnProtocol(CONNECTIONS_MAX + 50).filter(({ name }) => name === "too many connections"));
  });
});
