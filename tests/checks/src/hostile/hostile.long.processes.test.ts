// A `Misbehaviour` is a crowd of bad clients of one kind. Its `mustSee` lists how their attempts must end,
// such as an error code, and its `logLine` is what the node must log. A `Scene` counts those ends for one crowd.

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

  /** Runs one misbehaviour against the leader, and returns how often its clients saw each end. */
  async function play(misbehaviour: Misbehaviour): Promise<Record<string, number>> {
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

  /** Plays the misbehaviours at once. Each must be dealt with and logged, and the cluster must keep serving. */
  async function expectWithstood(all: readonly Misbehaviour[]): Promise<void> {
    // `take` returns the good client's results since the last call, so this discards the earlier ones.
    good.take();
    const cutBefore = await cutSoFar();
    const played = await Promise.all(all.map(async (one) => ({ ...one, ends: await play(one) })));
    const cut = (await cutSoFar()) - cutBefore;
    for (const { name, mustSee, ends } of played) {
      // Only the node's metrics show that it has cut a client, and they do not say of which crowd.
      if (cut > 0) ends[CUT_BY_NODE] = cut;
      for (const end of mustSee) expect(ends, name).to.have.property(end);
    }
    for (const { logLine, name } of all) {
      if (logLine === null) continue;
      await until(`a log line of ${name}`, () => logLine.test(readFileSync(logOf(leader), "utf8")));
    }
    await until("the good client is served", () => good.take().length > 0);
    expect(good.errors).to.deep.equal([]);
    expect(nodes.names.filter((name) => nodes.hasEnded(name))).to.deep.equal([]);
  }

  it("are answered or cut, and logged, when all kinds act at once, while a good client is served", async () => {
    await expectWithstood(ofOwnProtocol(CROWD).filter(({ name }) => name !== "too many connections"));
  });

  it("are refused beyond the limit on connections", async () => {
    await expectWithstood(
      ofOwnProtocol(CONNECTIONS_MAX + 50).filter(({ name }) => name === "too many connections"),
    );
  });
});
