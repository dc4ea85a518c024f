import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { SLOWLY } from "../support/auto-cluster.js";
import {
  SHORT_LOG,
  SHORT_PERIODS,
  backedUp,
  expectSound,
  linesLike,
  writeFor,
} from "../support/simulated-backup.js";

const settings = { ...SHORT_PERIODS, ...SHORT_LOG };

/** Brings n1 back through a snapshot from beyond the backup's end. Returns a function that ends the outage. */
async function returnDuringOutage(cluster: SimulatedCluster, client: Client): Promise<() => void> {
  await backedUp(cluster);
  await cluster.stop("n1");
  await writeFor(cluster, client, 3_000, 50);
  const endOutage = cluster.backup.bucket.impair({ kind: "fails" });
  await writeFor(cluster, client, 1_000, 50);
  await cluster.start("n1");
  expect(linesLike(cluster, /installed a snapshot/)).to.equal(1);
  return endOutage;
}

async function expectNoGap(cluster: SimulatedCluster): Promise<void> {
  await backedUp(cluster);
  await expectSound(cluster);
  expect((await cluster.backup.latest()).periods).to.have.length(1);
}

const leads = (cluster: SimulatedCluster, name: string) =>
  until(`${name} leads`, async () => (await cluster.leader()).name === name, SLOWLY);

/** Lets n1 win an ordinary election, and leaves n3 down. n2 runs, and has the log that the backup lacks. */
async function electN1(cluster: SimulatedCluster, client: Client): Promise<void> {
  await client.members.transferLeadership({ to: "n3" });
  const end = cluster.cut("n3", "n2", "bulk");
  await client.put("only on n1 and n3", "");
  cluster.kill("n3");
  await leads(cluster, "n1");
  end();
}

describe("a member whose log begins beyond the backup's end (B4)", () => {
  it("gets the lead for its priority only once the backup has caught up @long", () =>
    simulate({ settings }, async (cluster) => {
      const client = await cluster.connect();
      cluster.configure("n1", { leaderPriority: 10 });
      const endOutage = await returnDuringOutage(cluster, client);
      const { term } = await cluster.leader();
      await pause(8_000);
      expect((await cluster.leader()).term).to.equal(term);
      endOutage();
      await leads(cluster, "n1");
      await expectNoGap(cluster);
    }));

  const ways = {
    "an election": electN1,
    "a transfer": (_cluster: SimulatedCluster, client: Client) =>
      client.members.transferLeadership({ to: "n1" }),
  };
  for (const [how, makeLeader] of Object.entries(ways))
    it(`hands over to a member that has the rest, if it leads by ${how}`, () =>
      simulate({ settings }, async (cluster) => {
        const client = await cluster.connect();
        const endOutage = await returnDuringOutage(cluster, client);
        await makeLeader(cluster, client);
        await writeFor(cluster, client, 1_000);
        endOutage();
        await expectNoGap(cluster);
        expect(linesLike(cluster, /handing over to n[23], because its log still has the entries/)).to.equal(
          1,
        );
      }));

  /** Leaves n1 leading beside n2, which has given its log up. Only n3 has the rest, and is down. */
  async function withHolderDown(cluster: SimulatedCluster): Promise<void> {
    const client = await cluster.connect();
    await cluster.stop("n2");
    cluster.configure("n2", { logKeepSnapshotBytes: 0 });
    await cluster.start("n2");
    await client.members.transferLeadership({ to: "n3" });
    const endOutage = await returnDuringOutage(cluster, client);
    await writeFor(cluster, client, 3_000, 50);
    await client.members.transferLeadership({ to: "n1" });
    await cluster.stop("n3");
    endOutage();
  }

  it("waits for such a member while it restarts @long", () =>
    simulate({ settings }, async (cluster) => {
      await withHolderDown(cluster);
      await pause(15_000);
      await cluster.start("n3");
      await expectNoGap(cluster);
    }));

  it("resumes the backup if that member stays down, and names the cause of the gap @long", () =>
    simulate({ settings }, async (cluster) => {
      await withHolderDown(cluster);
      await backedUp(cluster);
      const loss = async () =>
        (await cluster.leader()).backupPromise?.findings.find(({ kind }) => kind === "loss")?.message ?? null;
      expect(await until("the loss is reported", loss, SLOWLY)).to.include(
        "because some writes were never copied",
      );
    }));
});
