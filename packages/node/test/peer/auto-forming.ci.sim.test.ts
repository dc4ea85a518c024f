// The "founders" are the initial members. They exchange server ids in a numbered round, and start a new round if one
// appears with another id. A "twin" is a second empty node with n2's name, which the others cannot dial.
//
// `simulate` hands a test a running cluster of n1, n2 and n3, and the status of its leader. `probe` returns an HTTP
// status followed by the body.
import { byTier, codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { AMPLE_MS, AUTO, allVote, probe, restartEmpty } from "../support/auto-cluster.js";

const OPTIONS = { settings: AUTO };

async function clusterIds(cluster: SimulatedCluster): Promise<(string | null)[]> {
  return (await cluster.statuses()).map(({ clusterId }) => clusterId);
}

async function expectOneClusterOfVoters(cluster: SimulatedCluster, what?: string): Promise<void> {
  await allVote(cluster);
  expect(new Set(await clusterIds(cluster)).size, what).to.equal(1);
}

/** A node records each step of forming in its node.json. */
const recordOf = (cluster: SimulatedCluster, name: string): string => cluster.read(name, "node.json") ?? "";

/** Forming is over when all nodes have opened their logs. */
const isFormed = (cluster: SimulatedCluster): boolean =>
  cluster.names.every((name) => /"begun": ?true/.test(recordOf(cluster, name)));

/** Waits until the nodes together have taken `steps` steps of forming, or have finished. */
async function awaitFormingSteps(cluster: SimulatedCluster, steps: number): Promise<void> {
  const records = (): string => cluster.names.map((name) => recordOf(cluster, name)).join();
  for (let step = 0; step < steps && !isFormed(cluster); step += 1) {
    const before = records();
    await until("a node takes a step", () => records() !== before, { everyMs: 1 });
  }
}

function wipeAllAndPlanTwin(cluster: SimulatedCluster): void {
  const { initialCluster } = cluster.settings.get("n2") ?? {};
  for (const name of cluster.names) cluster.wipe(name);
  cluster.plan("twin", { name: "n2", initialCluster, advertisePeer: cluster.peer("n2") });
}

/** Takes the twin out of `cluster.names`. It keeps running, but it is not expected to vote. */
function ignoreTwin(cluster: SimulatedCluster): void {
  cluster.machines.delete("twin");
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
        expect(await probe(cluster, one, "/ready"), one).to.match(/^503 .*raftkv recover/);
        expect(await probe(cluster, one, "/health"), one).to.match(
          one === name ? /^200 / : /^503 .*"refused"/,
        );
      }
      expect(await clusterIds(cluster)).to.have.members([clusterId, null, null]);
      expect(await cluster.status(name)).to.deep.include({ members });
      expect(cluster.world.lines.some(({ text }) => /^warn.*raftkv recover/.test(text))).to.equal(true);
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
      const setClusterIdOn = (...names: string[]): void => {
        for (const name of cluster.names)
          cluster.configure(name, { clusterId: names.includes(name) ? (clusterId ?? "") : undefined });
      };
      // The setting does not keep a single wiped node from being replaced.
      setClusterIdOn(...cluster.names);
      restartEmpty(cluster, "n1");
      await allVote(cluster);

      // One node with the setting is enough to prevent a new cluster.
      for (const names of [["n1"], cluster.names]) {
        setClusterIdOn(...names);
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

  it("ends with one cluster of three voters, whichever step of forming a wipe interrupts @long", () =>
    simulate(OPTIONS, async (cluster) => {
      const { world } = cluster;
      const stride = byTier(4, 1);
      // Each attempt wipes a node later than the one before, and the last does so after forming has finished.
      for (let steps = 1 + world.random.below(stride); ; steps += stride) {
        const firstLine = world.lines.length;
        restartEmpty(cluster, ...cluster.names);
        await awaitFormingSteps(cluster, steps);
        const wasFormed = isFormed(cluster);
        restartEmpty(cluster, world.random.pick(cluster.names));

        await expectOneClusterOfVoters(cluster, `after ${steps} steps`);
        const lines = world.lines.slice(firstLine).map(({ text }) => text);
        const termsWon = lines.flatMap((text) => /^info: leader in term (\d+),/.exec(text)?.[1] ?? []);
        expect(termsWon, "a term has one leader").to.deep.equal([...new Set(termsWon)]);
        if (wasFormed) break;
      }
    }));

  it("ends with one cluster of the nodes at the listed addresses, if two empty nodes have one name", () =>
    simulate(OPTIONS, async (cluster) => {
      const { random } = cluster.world;
      wipeAllAndPlanTwin(cluster);
      for (const name of random.shuffled(cluster.names)) {
        cluster.launch(name);
        await pause(random.magnitude(1, 1_000));
      }
      ignoreTwin(cluster);
      await expectOneClusterOfVoters(cluster);
    }));

  it("forms only one cluster if a founder's twin tries to complete an abandoned attempt", () =>
    simulate(OPTIONS, async (cluster) => {
      const separate = (one: string, other: string) => [cluster.cut(one, other), cluster.cut(other, one)];
      wipeAllAndPlanTwin(cluster);
      // An empty node first waits in case an existing cluster dials it. The twin starts first, so its wait ends first.
      cluster.launch("twin");
      await pause(1_000);
      for (const name of ["n1", "n3"]) cluster.launch(name);
      await pause(700);
      // The twin may still be waiting to redial. n1 sees no conflict later unless it has stored the twin's id.
      const twin = JSON.parse(recordOf(cluster, "twin")) as { serverId: string };
      await until("n1 knows the twin", () => recordOf(cluster, "n1").includes(twin.serverId));

      // n1 meets the real n2 and abandons the round, while n3 hears from neither n2 nor the twin.
      const mendsOfTwinAndN3 = separate("twin", "n3");
      const otherMends = [...separate("n2", "n3"), ...separate("twin", "n1")];
      cluster.launch("n2");
      await until("n1 has moved on", () => /"round": ?1/.test(recordOf(cluster, "n1")));
      await pause(1_000);

      // The twin gets n3 back first, which is its chance to complete the old round.
      for (const mend of mendsOfTwinAndN3) mend();
      await pause(AMPLE_MS);
      for (const mend of otherMends) mend();
      ignoreTwin(cluster);
      await expectOneClusterOfVoters(cluster);
    }));

  it("starts over if a founder is wiped while the others wait for a third", () =>
    simulate(OPTIONS, async (cluster) => {
      cluster.wipe("n3");
      restartEmpty(cluster, "n1", "n2");
      await until("n1 knows n2", async () => (await cluster.status("n1")).members[1]?.serverId !== null);
      restartEmpty(cluster, "n2");
      cluster.launch("n3");
      await expectOneClusterOfVoters(cluster);
    }));
});
