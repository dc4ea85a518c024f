import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { AMPLE_MS, AUTO, SLOWLY, allVote, memberOf, restartEmpty } from "../support/auto-cluster.js";
import { linesLike } from "../support/simulated-backup.js";

const FAILS = { delayMs: 0, fails: true };

/** Gives n3's address to an empty node of that name, whose own cluster also has the listed `others`. */
function startStranger(cluster: SimulatedCluster, advertisePeer: string, ...others: string[]): void {
  cluster.configure("n3", { advertisePeer, initialCluster: [...others, `n3=${advertisePeer}`].join() });
  restartEmpty(cluster, "n3");
}

async function expectKeptOut(cluster: SimulatedCluster): Promise<void> {
  const { serverId } = await cluster.status("n3");
  await until("it is refused", () => linesLike(cluster, /seems meant for another cluster/) > 0, SLOWLY);
  await pause(AMPLE_MS);
  expect((await memberOf(cluster, "n3"))?.serverId).not.to.be.oneOf([serverId, null, undefined]);
  expect(await cluster.status("n3")).to.include({ clusterId: null, lastIndex: 0 });
}

describe("an empty node with a member's name and IP address, without TLS (R30, C25)", () => {
  it("does not replace the member if it has another host name and lists nobody else", () =>
    simulate({ hasNames: true, settings: AUTO }, async (cluster) => {
      startStranger(cluster, "staging.test:7501");
      await until("it runs", () => cluster.running.includes("n3"));
      await expectKeptOut(cluster);
    }));

  it("does not replace a founder if it lists other founders", () =>
    simulate({ settings: AUTO }, async (cluster) => {
      startStranger(cluster, cluster.peer("n3"), "n1=10.9.0.1:7501", "n2=10.9.0.2:7501");
      await until("it runs", () => cluster.running.includes("n3"));
      await expectKeptOut(cluster);
    }));

  const real = {
    "lists only itself, at the member's address": (cluster: SimulatedCluster) =>
      startStranger(cluster, cluster.peer("n3")),
    "lists the members by other addresses": (cluster: SimulatedCluster) => {
      const byIp = (name: string): string =>
        cluster.peer(name).replace(/.*:/, `${cluster.machine(name).address}:`);
      startStranger(cluster, byIp("n3"), `n1=${byIp("n1")}`, `n2=${byIp("n2")}`);
    },
  };
  for (const [what, start] of Object.entries(real))
    it(`replaces the member if it ${what}`, () =>
      simulate({ hasNames: true, settings: AUTO }, async (cluster) => {
        start(cluster);
        await allVote(cluster);
        expect((await cluster.status("n3")).clusterId).to.equal((await cluster.status("n1")).clusterId);
      }));

  it("replaces the member if it has its host name, and calls only a follower", () =>
    simulate({ hasNames: true, settings: AUTO }, async (cluster) => {
      await (await cluster.connect()).members.transferLeadership({ to: "n2" });
      startStranger(cluster, cluster.peer("n3"), `n1=${cluster.machine("n1").address}:7501`);
      await allVote(cluster);
      expect((await cluster.status("n3")).clusterId).to.equal((await cluster.status("n1")).clusterId);
    }));

  for (const [advertisePeer, forms] of [
    ["staging.test:7501", true],
    ["n3.test:7501", false],
  ] as const)
    it(`forms ${forms ? "its own" : "no second"} cluster as ${advertisePeer}, while the others only remember the address`, () =>
      simulate({ hasNames: true, settings: AUTO }, async (cluster) => {
        cluster.world.network.names.impair({ ...FAILS, hits: (_asker, host) => host === "n3.test" });
        startStranger(cluster, advertisePeer);
        await pause(AMPLE_MS);
        const { clusterId, foreignMembers, role } = await cluster.status("n3");
        expect(clusterId).not.to.equal((await cluster.status("n1")).clusterId);
        expect({ foreignMembers, role }).to.deep.equal({
          foreignMembers: [],
          role: forms ? "leader" : "joining",
        });
      }));
});
