import { until } from "@raftkv/kit";
import { File, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { SLOWLY } from "../../support/auto-cluster.js";
import { writeFor } from "../../support/simulated-backup.js";

const MIB = 2 ** 20;
const SETTINGS = { spaceReserveBytes: "1MiB", spaceCheckMs: 100, walSegmentBytes: "64KiB" };

/** Each gives n1 a flaw while n2 leads, and returns a function that takes it away. */
const FLAWS: Record<string, (cluster: SimulatedCluster) => () => void> = {
  "has a full disk": (cluster) => {
    const { disk } = cluster.machine("n1");
    const [ballast, { capacityBytes }] = [new File(), disk];
    ballast.truncate(8 * MIB);
    disk.link(ballast, "/ballast");
    // There is no room for a client's writes, but enough to follow the leader.
    disk.capacityBytes = disk.root.size + 0.9 * MIB;
    return () => (disk.capacityBytes = capacityBytes);
  },
  "has a far slower disk": (cluster) => {
    const { disk } = cluster.machine("n1");
    disk.syncMs = 100;
    return () => (disk.syncMs = 1);
  },
  "reaches fewer voters": (cluster) => {
    const ends = [cluster.cut("n1", "n3"), cluster.cut("n3", "n1")];
    return () => ends.forEach((end) => end());
  },
};

/** Restarts n1 with a flaw and the highest priority, while n2 leads. */
async function arrange(cluster: SimulatedCluster, flaw: (typeof FLAWS)[string]) {
  const client = await cluster.connect();
  await cluster.stop("n1");
  await client.members.transferLeadership({ to: "n2" });
  const mend = flaw(cluster);
  cluster.configure("n1", { leaderPriority: 10 });
  const { term } = await cluster.start("n1");
  return { client, mend, term };
}

describe("the choice of a leader's successor (R36)", () => {
  it("takes a preferred member that applies a steady load a moment late, while another voter is down", () =>
    simulate({ settings: { fsmSyncMode: "sync" } }, async (cluster) => {
      for (const name of cluster.names) cluster.machine(name).disk.syncMs = name === "n1" ? 100 : 80;
      // The members' latest syncs must all be of the new speed, or n1 would count as far slower.
      await writeFor(cluster, await cluster.connect(), 3_000, 0);
      const { client } = await arrange(cluster, () => () => undefined);
      cluster.kill("n3");
      const callers = [0, 30, 60, 90, 120, 150].map(async (lateMs) => {
        await pause(lateMs);
        await writeFor(cluster, client, 6_000, lateMs);
      });
      await Promise.all(callers);
      expect((await cluster.leader()).name).to.equal("n1");
    }));

  for (const [what, flaw] of Object.entries(FLAWS)) {
    it(`passes over a preferred member for as long as it ${what}`, () =>
      simulate({ settings: SETTINGS }, async (cluster) => {
        const { client, mend, term } = await arrange(cluster, flaw);
        await writeFor(cluster, client, 7_000);
        expect(await cluster.leader()).to.include({ name: "n2", term });
        mend();
        await client.put("a", "1");
        await until("n1 leads", async () => (await cluster.leader()).name === "n1", SLOWLY);
      }));

    // Whichever end of a cut link leads, it reaches no more voters than the other.
    if (what === "reaches fewer voters") continue;
    for (const how of ["is stopped", "is asked to hand over", "has a disk that hangs"])
      it(`passes over a member that ${what}, if the leader ${how} @long`, () =>
        simulate({ settings: SETTINGS }, async (cluster) => {
          const { client, term } = await arrange(cluster, flaw);
          await writeFor(cluster, client, 2_000);
          await pause(1_000);
          if (how === "is stopped") await cluster.stop("n2");
          else if (how === "is asked to hand over") await client.members.transferLeadership();
          else {
            cluster.holdLog("n2");
            await client.put("in the hung log", "");
            await pause(8_000);
          }
          expect(await cluster.leader()).to.include({ name: "n3", term: term + 1 });
        }));
  }
});
