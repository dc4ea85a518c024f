// The command is upgraded before the nodes, so it may restore for a node that knows nothing of the jump (B9).
import { rmSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, skipFor, temporaryDirectory } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const RELEASE = RELEASES[11];

describe(`a node of ${RELEASE.version}`, () => {
  it("refuses a restored directory until its revision has jumped", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    const released = await releasedBuild(RELEASE);
    const folder = temporaryDirectory();
    closeWithTest({ close: async () => rmSync(folder, { recursive: true, force: true }) });
    const file = join(folder, "one.snap");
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
