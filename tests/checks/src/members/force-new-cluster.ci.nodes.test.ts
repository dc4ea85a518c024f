import { readFileSync, rmSync, writeFileSync } from "node:fs";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { EXIT, exitCodeOf, forceNewCluster, startNode } from "@raftkv/node";
import type { Survivor } from "@raftkv/node";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { joiner, member } from "./live-nodes.js";

/** `forceNewCluster` shows the survivor to a callback, and goes on only if that returns true. */
const confirm = (): boolean => true;

async function addVoter(nodes: LocalNodes, client: Client, name: string): Promise<void> {
  await client.members.add(name, { peer: await joiner(nodes, name) });
  await nodes.launch(name);
  await until(`${name} votes`, async () => member(await client.members.list(), name)?.role === "voter");
}

/** Sets flags in a stopped node's `node.json`, and drops its checksum so that the edit is accepted. */
function markNode(dataDir: string, flags: { removed?: true; unfinished?: true }): void {
  const path = `${dataDir}/node.json`;
  const record = JSON.parse(readFileSync(path, "utf8")) as object;
  writeFileSync(path, JSON.stringify({ ...record, checksum: undefined, ...flags }));
}

describe("forceNewCluster, for a cluster that lost its majority for good (R21, R23, R25)", () => {
  it("makes a survivor a cluster of one, which keeps its data and takes new members but no old ones", async () => {
    const nodes = await startCluster({ nodes: 1 });
    const oldClient = await nodes.connect({ endpoints: [nodes.endpoint("n1")] });
    await addVoter(nodes, oldClient, "n2");
    await addVoter(nodes, oldClient, "n3");
    for (let at = 0; at < 50; at += 1) await oldClient.put(`k${at}`, "v");
    const { revision } = await oldClient.put("last", "v");
    await until(
      "n3 has it all",
      async () => (await nodes.running.get("n3")?.status())?.revision === revision,
    );
    const { clusterId } = await nodes.leader();
    const { settings } = await oldClient.leaderLeases.on({ marginPercent: 30 });
    // The other two nodes can commit the setting without n3, so wait until n3 has it.
    await until(
      "n3 knows of the leases",
      async () => (await nodes.running.get("n3")?.status())?.leaderLeases ?? null,
    );
    await oldClient.close();

    const { dataDir } = nodes.option("n3");
    const running = await forceNewCluster(dataDir, confirm).catch((error: unknown) => exitCodeOf(error));
    expect(running, "while the node runs").to.equal(EXIT.inUse);
    for (const name of ["n1", "n2", "n3"]) await nodes.stop(name);

    let seen: Survivor | null = null;
    const decline = (survivor: Survivor): boolean => {
      seen = survivor;
      return false;
    };
    expect(await forceNewCluster(dataDir, decline)).to.equal(null);
    expect(seen).to.deep.include({
      name: "n3",
      clusterId,
      members: ["n1", "n2", "n3"],
      revision,
      lastRevision: revision,
    });
    const forced = await forceNewCluster(dataDir, confirm);
    expect(forced?.newClusterId)
      .to.match(/^[0-9a-f]{32}$/)
      .and.not.equal(clusterId);

    await nodes.launch("n3");
    const client = await nodes.connect({ endpoints: [nodes.endpoint("n3")] });
    try {
      expect((await client.get("last"))?.text()).to.equal("v");
      expect((await client.put("after", "v")).revision).to.be.above(revision);
      expect((await client.leaderLeases.show()).settings, "of the group").to.deep.equal(settings);
      expect((await client.members.list()).map(({ name }) => name)).to.deep.equal(["n3"]);

      // The old members belong to the previous cluster, so they must not join the new one.
      await nodes.launch("n1");
      await nodes.launch("n2");
      await addVoter(nodes, client, "n4");
      const own = (await nodes.statuses(true)).filter(({ clusterId: id }) => id === forced?.newClusterId);
      expect(own.map(({ name }) => name)).to.deep.equal(["n3", "n4"]);
      await client.put("last", "w");
      expect((await client.get("last"))?.text()).to.equal("w");
    } finally {
      await client.close();
    }
  });

  it("refuses a quarantined member, but accepts a removed one and reports the removal", async () => {
    const nodes = await startCluster({ nodes: 1 });
    await nodes.stop("n1");
    const { dataDir } = nodes.option("n1");
    markNode(dataDir, { removed: true });
    const quarantine = `${dataDir}/quarantine.json`;
    writeFileSync(quarantine, "{}");
    const refusal = await forceNewCluster(dataDir, confirm).catch((error: unknown) => error as Error);
    expect(refusal).to.have.property("code", "DAMAGED");
    rmSync(quarantine);
    expect(await forceNewCluster(dataDir, confirm)).to.deep.include({ name: "n1", removed: true });
    await nodes.launch("n1");
    await nodes.leader();
  });

  it("refuses a directory without data, and after an interruption must be rerun before the node starts", async () => {
    const nodes = await startCluster({ nodes: 1 });
    const empty = await forceNewCluster(nodes.dir, confirm).catch((error: unknown) => error as Error);
    expect(empty).to.have.property("code", "NO_DATA");
    await nodes.stop("n1");
    const { dataDir } = nodes.option("n1");
    markNode(dataDir, { unfinished: true });
    expect(await startNode(nodes.option("n1")).catch((error: unknown) => exitCodeOf(error))).to.equal(
      EXIT.usage,
    );
    expect(await forceNewCluster(dataDir, confirm)).to.deep.include({ name: "n1" });
    await nodes.launch("n1");
    await nodes.leader();
  });
});
