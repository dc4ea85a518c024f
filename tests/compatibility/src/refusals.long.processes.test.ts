// A program that is too old to work with this build is refused, with a message that says what to do.
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import {
  PATIENCE_MS,
  PATIENTLY,
  closeWithTest,
  failure,
  skipFor,
  temporaryDirectory,
  until,
} from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";
import type { Release } from "./releases.js";

const STOP_ALL = "stop all nodes, upgrade them, and start them again";

function buildOf(context: Mocha.Context, release: Release): Promise<Build> {
  skipFor(context, whyNoReleasedBuild(release));
  return releasedBuild(release);
}

for (const release of [RELEASES[0], RELEASES[4]])
  describe(`the client protocol of ${release.version}`, function () {
    it("is refused by today's node, which tells the library and the command to upgrade", async function () {
      const released = await buildOf(this, release);
      const { endpoints } = await startCluster({ nodes: 1 });
      const library = await released.load("@raftkv/client");
      const error = await failure(library.connect({ endpoints, timeoutMs: PATIENCE_MS }));
      expect(error).to.include({ code: "UNSUPPORTED_VERSION" });
      expect(error.message).to.include("upgrade the client");
      const answer = await released
        .command(["kv", "get", "key", "--endpoints", endpoints.join()])
        .catch((thrown: unknown) => ({ stderr: String(thrown) }));
      expect(answer.stderr).to.include("upgrade the client");
    });

    it("is refused by today's client, which says to upgrade the node", async function () {
      const node = await (await (await buildOf(this, release)).load("@raftkv/node")).startNode();
      closeWithTest(node);
      const error = await failure(connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS }));
      expect(error).to.include({ code: "UNSUPPORTED_VERSION" });
      expect(error.message).to.include("upgrade the node");
    });
  });

for (const release of [RELEASES[0], RELEASES[8]])
  describe(`a member of ${release.version} (F10)`, function () {
    let nodes: NodeProcesses;
    const logOf = (name: string): string => join(nodes.dir, `${name}.log`);
    const hasAdvised = (name: string): Promise<unknown> =>
      until(`${name} says what to do`, () => readFileSync(logOf(name), "utf8").includes(STOP_ALL));

    it("is refused by an upgraded member, and nothing is lost if all are then upgraded", async function () {
      const { executable } = await buildOf(this, release);
      nodes = await planCluster({ processes: true, logOf });
      for (const name of nodes.names) nodes.spawn(name, executable);
      await nodes.leader(({ logFormat }) => logFormat === release.logFormat);
      await nodes.stop("n1");
      nodes.spawn("n1");
      for (const name of nodes.names) await hasAdvised(name);
      const env = { RAFTKV_ENDPOINTS: nodes.endpoint("n2") };
      const released = await releasedBuild(release);
      expect(await released.command(["kv", "put", "key", "kept"], { env })).to.include({ exitCode: 0 });
      expect(await nodes.status("n1")).to.include({ leader: null });

      for (const name of nodes.names) await nodes.stop(name);
      await nodes.start();
      expect((await TODAY.command(["kv", "get", "key", PATIENTLY], { env })).stdout).to.include("kept");
    });

    it("founds no cluster with today's nodes", async function () {
      const { executable } = await buildOf(this, release);
      nodes = await planCluster({ processes: true, logOf, builds: { n3: executable } });
      nodes.spawnMissing();
      for (const name of nodes.names) await hasAdvised(name);
      expect(await nodes.status("n3")).to.include({ leader: null });
    });
  });

describe(`a node of ${RELEASES[10].version}`, () => {
  it("is refused by today's health, which says to upgrade it (C30)", async function () {
    const { executable } = await buildOf(this, RELEASES[10]);
    const cluster = await startCluster({ processes: true, nodes: 1, builds: { n1: executable } });
    const { stderr } = await TODAY.command(["health", "--endpoints", cluster.endpoint("n1"), PATIENTLY]);
    expect(stderr).to.include("stop all nodes and upgrade them").and.include("(UNSUPPORTED_VERSION)");
  });
});

describe(`a node of ${RELEASES[11].version}`, () => {
  it("refuses a restored directory until its revision has jumped (B9)", async function () {
    const released = await buildOf(this, RELEASES[11]);
    const file = join(temporaryDirectory(), "one.snap");
    const cluster = await startCluster({ processes: true, nodes: 1 });
    await TODAY.command(["snapshot", "save", file, "--endpoints", cluster.endpoint("n1")]);
    const { revision } = await (await cluster.connect()).put("missed", "by the snapshot");
    await cluster.kill("n1");
    rmSync(cluster.dataDir("n1"), { recursive: true });

    const node = ["--name", "n1", "--data-dir", cluster.dataDir("n1")];
    const members = `n1=${cluster.peerEndpoint("n1")}`;
    await TODAY.command(["snapshot", "restore", file, ...node, "--initial-cluster", members]);
    const addresses = [
      "--listen-client",
      cluster.endpoint("n1"),
      "--listen-peer",
      cluster.peerEndpoint("n1"),
    ];
    const check = () => released.command(["node", "start", ...node, ...addresses, "--check"]);
    expect((await check()).stderr).to.contain("has format 2");

    await cluster.launch("n1");
    expect((await (await cluster.connect()).put("next", "value")).revision).to.be.above(revision);
    await cluster.kill("n1");
    expect(await check()).to.include({ exitCode: 0 });
  });
});
