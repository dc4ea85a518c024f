// The "founders" are the initial members. They exchange server ids in a numbered round, and start a new round if one
// appears with another id. A "twin" is a second empty node with n2's name, which the others cannot dial.
import { byTier, codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { AMPLE_MS, AUTO, allVote, probe, restartEmpty } from "../support/auto-cluster.js";

const OPTIONS = { settings: AUTO };

async function clusterIds(cluster: SimulatedCluster): Promise<(string | null)[]> {
  return (await cluster.statuses()).map(({ clusterId }) => clusterId);
}

describe("forming a cluster with --auto (R31)", () => {
  it("resumes a cluster whose nodes restart with the same settings", () =>
    simulate(OPTIONS, async (cluster, { clusterId, members }) => {
      await (await cluster.connect()).put("k", "v");
      for (const name of cluster.names) cluster.kill(name);
      expect(await cluster.start()).to.deep.include({ clusterId, members });
      expect((await (await cluster.connect()).get("k"))?.text()).to.equal("v");
    }));

  it("forms none until all listed members answer, and then a new and empty one", () =>
    simulate(OPTIONS, async (cluster, { clusterId }) => {
      await (await cluster.connect()).put("k", "v");
      cluster.wipe("n3");
      restartEmpty(cluster, "n1", "n2");
      await pause(AMPLE_MS);
      expect(await clusterIds(cluster)).to.deep.equal([null, null]);
      expect(await probe(cluster, "n1", "/health")).to.match(/^200 /);
      expect(await probe(cluster, "n1", "/ready")).to.match(/^503 .*waiting for .*n3/);
      expect(await cluster.start("n3"))
        .to.include({ keys: 0 })
        .and.not.include({ clusterId });
    }));

  it("forms no second cluster and takes no write when two of three are wiped", () =>
    simulate(OPTIONS, async (cluster, { clusterId, members, name }) => {
      const wiped = cluster.others(name);
      restartEmpty(cluster, ...wiped);
      await pause(AMPLE_MS);
      for (const one of cluster.names) {
        const put = async () =>
          (await cluster.connect({ endpoints: [cluster.endpoint(one)], timeoutMs: 500 })).put("k", "v");
        expect(await codeOf(put()), one).to.not.equal("none");
        expect(await probe(cluster, one, "/ready"), one).to.match(/^503 .*force-new-cluster/);
        expect(await probe(cluster, one, "/health"), one).to.match(
          one === name ? /^200 / : /^503 .*"refused"/,
        );
      }
      expect(await clusterIds(cluster)).to.have.members([clusterId, null, null]);
      expect(await cluster.status(name)).to.deep.include({ members });
      expect(cluster.world.lines.some(({ text }) => /^warn.*force-new-cluster/.test(text))).to.equal(true);
    }));

  it("keeps the only survivor healthy when the others are wiped and restart with --init", () =>
    simulate({}, async (cluster, { name }) => {
      const client = await cluster.connect();
      const [moved = "", ...rest] = cluster.others(name);
      // After a change of the members, an empty node with --init refuses the survivor with WRONG_CLUSTER.
      await client.members.add("n4", { peer: cluster.peer(moved).replace(/\d+$/, "9"), learner: true });
      await client.members.remove("n4");
      restartEmpty(cluster, moved, ...rest);
      await pause(AMPLE_MS);
      expect(await probe(cluster, name, "/health")).to.match(/^200 /);
    }));

  it("forms none with --cluster-id when all are wiped, until that setting is removed", () =>
    simulate(OPTIONS, async (cluster, { clusterId }) => {
      for (const name of cluster.names) cluster.configure(name, { clusterId: clusterId ?? "" });
      restartEmpty(cluster, "n1");
      await allVote(cluster);
      // One node with the setting is enough.
      for (const name of ["n2", "n3"]) cluster.configure(name, { clusterId: undefined });
      for (const last of ["n1", "n2"]) {
        cluster.configure(last, { clusterId: clusterId ?? "" });
        cluster.configure("n3", { clusterId: last === "n1" ? undefined : (clusterId ?? "") });
        restartEmpty(cluster, ...cluster.names);
        await pause(AMPLE_MS);
        expect(await clusterIds(cluster)).to.deep.equal([null, null, null]);
        expect(await probe(cluster, "n2", "/ready")).to.match(/^503 .*restore a backup/);
      }
      for (const name of cluster.names) cluster.kill(name);
      for (const name of cluster.names) cluster.configure(name, { clusterId: undefined });
      expect((await cluster.start()).clusterId).to.not.equal(clusterId);
    }));

  it("neither resumes nor joins a cluster other than that of --cluster-id", () =>
    simulate(OPTIONS, async (cluster, { members, name }) => {
      const [other = ""] = cluster.others(name);
      cluster.kill(other);
      cluster.configure(other, { clusterId: "0".repeat(32) });
      expect(await cluster.failureOf(other)).to.include({
        code: "BAD_CONFIGURATION",
        setting: "--cluster-id",
      });
      restartEmpty(cluster, other);
      await pause(AMPLE_MS);
      expect(await probe(cluster, other, "/health")).to.match(/^503 .*WRONG_CLUSTER/);
      expect(await cluster.leader()).to.deep.include({ members });
    }));

  it("does not report a coming replacement once it has refused the cluster that promises one", () =>
    simulate(OPTIONS, async (cluster, { name }) => {
      const [other = ""] = cluster.others(name);
      cluster.configure(other, { clusterId: "0".repeat(32) });
      restartEmpty(cluster, other);
      await until("the node refuses a member", () =>
        cluster.world.lines.some(({ source, text }) => source === other && text.includes("joins only")),
      );
      for (let left = AMPLE_MS; left > 0; left -= 500) {
        expect(await probe(cluster, other, "/health")).to.include("(--cluster-id)");
        await pause(500);
      }
    }));

  it("ends with one cluster of three voters, whichever step of forming a wipe interrupts", () =>
    simulate(OPTIONS, async (cluster) => {
      const { world } = cluster;
      const stride = byTier(4, 1);
      // A step is a new version of some node.json. Forming is over when all three have opened their logs.
      const records = (): string[] => cluster.names.map((name) => cluster.read(name, "node.json") ?? "");
      const isOver = (): boolean => records().every((record) => /"begun": ?true/.test(record));
      for (let steps = 1 + world.random.below(stride), wasOver = false; !wasOver; steps += stride) {
        const from = world.lines.length;
        restartEmpty(cluster, ...cluster.names);
        for (let step = 0; step < steps && !isOver(); step += 1) {
          const before = records().join();
          await until("a node takes a step", () => records().join() !== before, { everyMs: 1 });
        }
        wasOver = isOver();
        const victim = world.random.pick(cluster.names);
        restartEmpty(cluster, victim);
        await allVote(cluster);
        expect(new Set(await clusterIds(cluster)).size, `after ${steps} steps`).to.equal(1);
        const lines = world.lines.slice(from).map(({ text }) => text);
        const terms = lines.flatMap((text) => /^info: leader in term (\d+),/.exec(text)?.[1] ?? []);
        expect(terms, "a term has one leader").to.deep.equal([...new Set(terms)]);
      }
    }));

  it("ends with one cluster of the nodes at the listed addresses, if two empty nodes have one name", () =>
    simulate(OPTIONS, async (cluster) => {
      const { random } = cluster.world;
      const founders = cluster.names;
      const { initialCluster } = cluster.settings.get("n2") ?? {};
      for (const name of founders) cluster.wipe(name);
      cluster.plan("twin", { name: "n2", initialCluster, advertisePeer: cluster.peer("n2") });
      for (const name of random.shuffled(cluster.names)) {
        cluster.launch(name);
        await pause(random.magnitude(1, 1_000));
      }
      // The twin keeps running, but it is not expected to vote.
      cluster.machines.delete("twin");
      await allVote(cluster);
      expect(new Set(await clusterIds(cluster)).size).to.equal(1);
    }));

  it("forms only one cluster if a founder's twin tries to complete an abandoned attempt", () =>
    simulate(OPTIONS, async (cluster) => {
      const { initialCluster } = cluster.settings.get("n2") ?? {};
      const part = (one: string, other: string) => [cluster.cut(one, other), cluster.cut(other, one)];
      const has = (name: string, pattern: RegExp) => () =>
        pattern.test(cluster.read(name, "node.json") ?? "");
      for (const name of cluster.names) cluster.wipe(name);
      cluster.plan("twin", { name: "n2", initialCluster, advertisePeer: cluster.peer("n2") });
      // An empty node first waits in case an existing cluster dials it. The twin starts first, so its wait ends first.
      cluster.launch("twin");
      await pause(1_000);
      for (const name of ["n1", "n3"]) cluster.launch(name);
      await pause(700);
      // n1 now meets the real n2 and abandons the round, while n3 is cut off from both. The twin then gets n3 back
      // first, which is its chance to complete the old round.
      const [fromTwin, fromN2] = [part("twin", "n3"), [...part("n2", "n3"), ...part("twin", "n1")]];
      cluster.launch("n2");
      await until("n1 has moved on", has("n1", /"round": ?1/));
      await pause(1_000);
      for (const mend of fromTwin) mend();
      await pause(AMPLE_MS);
      for (const mend of fromN2) mend();
      cluster.machines.delete("twin");
      await allVote(cluster);
      expect(new Set(await clusterIds(cluster)).size).to.equal(1);
    }));

  it("starts over if a founder is wiped while the others wait for a third", () =>
    simulate(OPTIONS, async (cluster) => {
      cluster.wipe("n3");
      restartEmpty(cluster, "n1", "n2");
      await until("n1 knows n2", async () => (await cluster.status("n1")).members[1]?.serverId !== null);
      restartEmpty(cluster, "n2");
      cluster.launch("n3");
      await allVote(cluster);
      expect(new Set(await clusterIds(cluster)).size).to.equal(1);
    }));
});
