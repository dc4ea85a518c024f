import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { findingLine, findingsOf } from "../../dist/service/findings.js";

const NEVER = { delayMs: Infinity, fails: true };
const TROUBLES = {
  "never return": NEVER,
  fail: { delayMs: 0, fails: true },
  "take longer than a handshake may": { delayMs: 5_000, fails: false },
};

function impair(cluster: SimulatedCluster, how: typeof NEVER, members = cluster.names): () => void {
  const hosts = members.map((name) => cluster.host(name));
  return cluster.world.network.names.impair({ ...how, hits: (_asker, host) => hosts.includes(host) });
}

async function findings(cluster: SimulatedCluster): Promise<string> {
  return findingsOf(await cluster.statuses(), { nowMs: 0 })
    .map(findingLine)
    .join("\n");
}

describe("members with host names (C25)", () => {
  for (const [what, how] of Object.entries(TROUBLES))
    it(`serve an old client after a power loss of all, while lookups ${what}`, () =>
      simulate({ hasNames: true }, async (cluster) => {
        const client = await cluster.connect({
          endpoints: cluster.names.map((name) => `${cluster.host(name)}:7401`),
        });
        impair(cluster, how);
        for (const name of cluster.names) cluster.machine(name).losePower();
        for (const name of cluster.names) cluster.launch(name);
        await client.put("a", "1", { timeoutMs: 4_500 });
        await until("it is reported", async () =>
          /the lookup of n2\.test .* on n1, n3\./.test(await findings(cluster)),
        );
      }));

  for (const [what, how] of Object.entries(TROUBLES))
    it(`listen on their own names after a restart, while lookups ${what}`, () =>
      simulate({ hasNames: true }, async (cluster) => {
        await cluster.stop("n3");
        cluster.world.network.names.records.set("own.test", cluster.machine("n3").address);
        cluster.configure("n3", {
          listenPeer: cluster.peer("n3"),
          listenClient: "own.test:7401",
          insecure: true,
        });
        await cluster.start("n3");
        await cluster.stop("n3");
        cluster.world.network.names.impair({ ...how, hits: () => true });
        await cluster.start("n3");
        expect((await cluster.page("n3", "/ready")).status).to.equal(200);
      }));

  it("find each other for the first time beside three names that are never answered, and ask for each once", () =>
    simulate({ hasNames: true, nodes: 7 }, async (cluster) => {
      const { asked } = cluster.world.network.names;
      for (const name of cluster.names) {
        cluster.kill(name);
        cluster.machine(name).disk.directory("/data").entries.delete("addresses.json");
      }
      impair(cluster, NEVER, ["n1", "n2", "n3"]);
      asked.length = 0;
      const beganMs = cluster.world.nowMs;
      await cluster.start("n4", "n5", "n6", "n7");
      expect(cluster.world.nowMs - beganMs).to.be.below(4_000);
      await pause(5_000);
      expect(asked.filter(({ asker, host }) => asker.name === "n4" && host === "n1.test")).to.have.length(1);
      const log = cluster.world.lines.map(({ text }) => text);
      expect(log).to.include("warn: no connection to n1: the lookup of n1.test is not answered");
    }));

  it("follow a member to a new address through slow lookups, and stop reporting once lookups work", () =>
    simulate({ hasNames: true }, async (cluster) => {
      const end = impair(cluster, { delayMs: 5_000, fails: false });
      await cluster.stop("n3");
      const [{ disk }, { initialCluster }] = [cluster.machine("n3"), cluster.settings.get("n3") ?? {}];
      cluster.plan("n3", { initialCluster }).disk = disk;
      cluster.launch("n3");
      await pause(12_000);
      await cluster.settled();
      expect(cluster.read("n1", "addresses.json")).to.include(`"${cluster.machine("n3").address}"`);
      expect(await findings(cluster)).to.include("the lookup of n3.test takes more than a second");
      end();
      await pause(12_000);
      expect(await findings(cluster)).to.equal("");
    }));

  it("do not take an empty server at a remembered address for the member, until its name confirms that", () =>
    simulate({ hasNames: true, settings: { auto: true, replaceAfterMs: 1_000 } }, async (cluster) => {
      const idOfN3 = async () =>
        (await cluster.status("n1")).members.find(({ name }) => name === "n3")?.serverId;
      const known = await idOfN3();
      const end = impair(cluster, TROUBLES.fail, ["n3"]);
      cluster.wipe("n3");
      cluster.launch("n3");
      await pause(8_000);
      expect(await idOfN3()).to.equal(known);
      end();
      await until("it is replaced", async () => ![known, null, undefined].includes(await idOfN3()));
    }));

  it("let a new client in through slow lookups, and name the lookup to one that runs out of time", () =>
    simulate({ hasNames: true }, async (cluster) => {
      impair(cluster, { delayMs: 5_000, fails: false });
      const endpoints = ["n1.test:7401"];
      const error: unknown = await cluster
        .connect({ endpoints, timeoutMs: 3_000 })
        .catch((thrown: unknown) => thrown);
      expect(String(error)).to.include("no answer to the lookup of n1.test");
      await pause(5_000);
      await (await cluster.connect({ endpoints, timeoutMs: 8_000 })).put("a", "1");
    }));
});
