// A cluster that has grown has members that its founders' --initial-cluster does not list. Wiped founders could then
// form a second cluster. They must not do so once a member of the first has "called", that is, dialled them (R33).
import { until } from "@raftkv/kit";
import { CLUSTER_FILE, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { AMPLE_MS, AUTO, SLOWLY, allVote, probe, restartEmpty } from "../support/auto-cluster.js";

// With `hasGrown`, n1 founds the cluster alone and lists only itself, and the others are added one by one. A cluster
// file survives a wipe, and tells the empty node that it once had a cluster.
const GROWN = { hasGrown: true, settings: AUTO };
const WITH_FILE = { hasGrown: true, settings: { ...AUTO, clusterFile: CLUSTER_FILE } };

/** Returns the cluster id of each running node, or null for one that has no cluster. */
async function clusterIds(cluster: SimulatedCluster): Promise<(string | null)[]> {
  return (await cluster.statuses()).map(({ clusterId }) => clusterId);
}

/** Returns a value for --initial-cluster. */
function listOf(cluster: SimulatedCluster, ...names: string[]): string {
  return names.map((name) => `${name}=${cluster.peer(name)}`).join();
}

/** Returns the members that a node reports as belonging to another cluster, separated by commas. */
async function foreignTo(cluster: SimulatedCluster, name: string): Promise<string> {
  return ((await cluster.status(name)).foreignMembers ?? []).map((member) => member.name).join();
}

describe("an empty node of a cluster that has grown (R33)", () => {
  for (const downMs of [0, 30_000]) {
    it(`is replaced after ${downMs} ms, although it lists only itself${downMs === 0 ? "" : " @long"}`, () =>
      simulate(GROWN, async (cluster, { clusterId }) => {
        await (await cluster.connect()).put("k", "v");
        cluster.wipe("n1");
        await pause(downMs);
        cluster.launch("n1");
        await allVote(cluster);
        expect(await clusterIds(cluster)).to.deep.equal([clusterId, clusterId, clusterId]);
        expect(await cluster.settled()).to.include({ keys: 1 });
      }));
  }

  it("forms no cluster with --init after a call, until it restarts while the caller is down", () =>
    simulate({ nodes: 4, hasGrown: true }, async (cluster, { clusterId }) => {
      const founders = ["n1", "n2", "n3"];
      const initialCluster = listOf(cluster, ...founders);
      for (const name of founders) cluster.configure(name, { init: true, join: false, initialCluster });
      // The founders are cut off from each other at first, so that n4 calls them before they can form a cluster.
      for (const name of founders) cluster.wipe(name);
      const cuts = founders.flatMap((from) => founders.map((to) => cluster.cut(from, to)));
      for (const name of founders) cluster.launch(name);
      await pause(AMPLE_MS);
      for (const heal of cuts) heal();
      await pause(AMPLE_MS);
      expect(await clusterIds(cluster)).to.deep.equal([null, null, null, clusterId]);
      cluster.kill("n4");
      await pause(AMPLE_MS);
      expect(await clusterIds(cluster)).to.deep.equal([null, null, null]);
      for (const name of founders) cluster.kill(name);
      for (const name of founders) cluster.launch(name);
      await until("the founders have a leader", () => cluster.leader(), SLOWLY);
    }));

  // Only n1 is up when n4 calls. n4 then loses its data too, but n5 is merely down and may still have its own.
  it("blocks the other founders too, while any member of its caller's cluster may have data", () =>
    simulate({ nodes: 5, hasGrown: true }, async (cluster) => {
      const founders = ["n1", "n2", "n3"];
      const initialCluster = listOf(cluster, ...founders);
      for (const name of founders) cluster.configure(name, { init: true, join: false, initialCluster });
      cluster.kill("n5");
      for (const name of founders) cluster.wipe(name);
      cluster.launch("n1");
      await pause(AMPLE_MS);
      restartEmpty(cluster, "n4");
      for (const name of ["n2", "n3"]) cluster.launch(name);
      await pause(AMPLE_MS);
      expect(await clusterIds(cluster)).to.deep.equal([null, null, null, null]);
      expect(await probe(cluster, "n2", "/ready")).to.match(/^503 .*n5.*restart n1/);
    }));

  it("forms a cluster with --init once its callers have come back empty", () =>
    simulate({}, async (cluster, { clusterId }) => {
      restartEmpty(cluster, "n1");
      await pause(AMPLE_MS);
      restartEmpty(cluster, "n2", "n3");
      expect(await until("there is a leader", () => cluster.leader(), SLOWLY)).to.not.include({ clusterId });
    }));

  it("forms no cluster with --cluster-file while it is cut off, and is replaced afterwards", () =>
    simulate(WITH_FILE, async (cluster, { clusterId }) => {
      const cuts = [cluster.cut("n2", "n1"), cluster.cut("n3", "n1")];
      restartEmpty(cluster, "n1");
      await pause(AMPLE_MS);
      expect(await clusterIds(cluster)).to.deep.equal([null, clusterId, clusterId]);
      expect(await probe(cluster, "n1", "/ready")).to.match(/^503 .*lost its data.*snapshot restore/);
      for (const heal of cuts) heal();
      await allVote(cluster);
      expect(await clusterIds(cluster)).to.deep.equal([clusterId, clusterId, clusterId]);
    }));

  it("blocks founders without a cluster file when all are wiped, until its own file is deleted", () =>
    simulate({ settings: WITH_FILE.settings }, async (cluster, { clusterId }) => {
      for (const name of ["n1", "n3"]) cluster.configure(name, { clusterFile: undefined });
      restartEmpty(cluster, ...cluster.names);
      await pause(AMPLE_MS);
      expect(await clusterIds(cluster)).to.deep.equal([null, null, null]);
      for (const name of cluster.names)
        expect(await probe(cluster, name, "/ready"), name).to.match(/^503 .*delete \/cluster.json/);
      cluster.kill("n2");
      cluster.machine("n2").disk.remove(CLUSTER_FILE);
      expect(await cluster.start("n2")).to.not.include({ clusterId });
    }));
});

describe("a listed member of another cluster (R33)", () => {
  it("is reported by every node in its log, its probe and its status, until it is stopped", () =>
    simulate({ settings: AUTO }, async (cluster) => {
      const { names } = cluster;
      for (const name of names) cluster.wipe(name);
      for (const name of names) cluster.configure(name, { initialCluster: listOf(cluster, name) });
      for (const name of names) cluster.launch(name);
      await allVote(cluster);
      // Each node is now a cluster of its own. n3 goes on listing only itself, and learns of the others by their calls.
      for (const name of ["n1", "n2"]) {
        await cluster.stop(name);
        cluster.configure(name, { initialCluster: listOf(cluster, ...names) });
        cluster.launch(name);
      }
      await pause(3 * AMPLE_MS);
      for (const name of names) {
        expect(await foreignTo(cluster, name), name).to.equal(cluster.others(name).join());
        expect(await probe(cluster, name, "/health"), name).to.match(/^200 .*"warning":".*another cluster/);
        const lines = cluster.world.lines.filter(
          ({ source, text }) => source === name && /^error.*another cluster/.test(text),
        );
        expect(lines, name).to.have.length.within(2, 3);
      }
      cluster.kill("n2");
      await until("n2 is forgotten", async () => (await foreignTo(cluster, "n1")) === "n3", SLOWLY);
    }));

  it("may be a removed member, which can form a new cluster although the old one probes it @long", () =>
    simulate({ settings: AUTO }, async (cluster) => {
      await (await cluster.connect()).members.remove("n3");
      await pause(AMPLE_MS);
      expect(await foreignTo(cluster, "n1")).to.equal("");
      // While n3 waits for n4, the old cluster probes it several times.
      cluster.plan("n4", {});
      for (const name of ["n3", "n4"])
        cluster.configure(name, { initialCluster: listOf(cluster, "n3", "n4") });
      restartEmpty(cluster, "n3");
      await pause(3 * AMPLE_MS);
      cluster.launch("n4");
      await allVote(cluster);
      await until("n1 reports n3", async () => (await foreignTo(cluster, "n1")) === "n3", SLOWLY);
    }));
});

// /reached passes once a node and every live voter have reached each other.
describe("the probe /reached", () => {
  const passes = (cluster: SimulatedCluster, name: string, path: string) =>
    until(`${name} passes ${path}`, async () => (await cluster.page(name, path)).status === 200, SLOWLY);

  /** Cuts connections between the probed member and a live voter, and returns the functions that heal them. */
  type Cut = (cluster: SimulatedCluster, member: string, voter: string) => (() => void)[];
  const CUTS: Record<string, Cut> = {
    "cannot dial the member": (cluster, member, voter) => [cluster.cut(voter, member, "control")],
    "cannot be dialled": (cluster, member, voter) => [cluster.cut(member, voter, "control")],
    "has no connection to the member at all": (cluster, member, voter) => [
      cluster.cut(voter, member, "control"),
      cluster.cut(member, voter, "control"),
      cluster.cut(voter, member),
      cluster.cut(member, voter),
    ],
  };

  for (const [title, cut] of Object.entries(CUTS)) {
    it(`fails while a live voter ${title}, and stays passed afterwards`, () =>
      simulate({ nodes: 5, settings: AUTO }, async (cluster, leader) => {
        const [, voter = "", deadVoter = "", member = ""] = cluster.others(leader.name);
        // A dead voter must not keep the probe from passing.
        cluster.kill(deadVoter);
        await cluster.stop(member);
        const heals = cut(cluster, member, voter);
        cluster.launch(member);
        await passes(cluster, member, "/voting");
        await pause(AMPLE_MS);
        expect(await probe(cluster, member, "/reached")).to.match(
          new RegExp(`^503 .*member and ${voter} have not`),
        );

        for (const heal of heals) heal();
        await passes(cluster, member, "/reached");

        cluster.cut(voter, member);
        await pause(AMPLE_MS);
        expect(await probe(cluster, member, "/reached")).to.match(/^200 /);
      }));
  }
});
