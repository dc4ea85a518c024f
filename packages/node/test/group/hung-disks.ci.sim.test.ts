import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { prefixRange } from "@raftkv/base";
import { expect } from "chai";
import { findingLine, findingsOf } from "../../dist/service/findings.js";
import { SLOWLY } from "../support/auto-cluster.js";
import { write } from "../support/service-calls.js";
import { asProtocol } from "../support/simulated.js";
import { linesLike, writeFor } from "../support/simulated-backup.js";

const DISKS = {
  "/data": "the data directory",
  "/data/wal": "the folder wal",
  "/data/groups": "the folder groups",
};
/** Each write waits for the store's disk, so a hang there stops the applying at once. */
const SYNCED = { fsmSyncMode: "sync" };

async function findings(cluster: SimulatedCluster): Promise<string> {
  return findingsOf(await cluster.statuses(), { nowMs: 0 })
    .map(findingLine)
    .join("\n");
}

/** A node looks at its start which of its folders are disks of their own. */
async function restartOn(cluster: SimulatedCluster, name: string, mounts: readonly string[]): Promise<void> {
  await cluster.stop(name);
  cluster.machine(name).disk.mounts.push(...mounts);
  await cluster.start(name);
}

describe("a member whose disk hangs (R36)", () => {
  for (const role of ["leader", "follower"])
    for (const [mount, place] of Object.entries(DISKS))
      it(`is reported with ${place} and holds up no writes for long, if it is the ${role}${role === "leader" && mount === "/data" ? " @long" : ""}`, () =>
        simulate({ settings: SYNCED }, async (cluster) => {
          await restartOn(cluster, "n1", Object.keys(DISKS));
          const client = await cluster.connect({ timeoutMs: 15_000 });
          await client.members.transferLeadership({ to: role === "leader" ? "n1" : "n2" });
          const { term } = await cluster.settled();
          const thaw = cluster.machine("n1").disk.freeze(mount);
          // No write waits for the data directory itself, so its leader stays until the hang has lasted.
          await writeFor(cluster, client, role === "leader" && mount === "/data" ? 40_000 : 9_000, 1_000);
          const why = `the disk of ${place} has completed no write for seconds`;
          expect(await findings(cluster)).to.match(
            new RegExp(`^n1 has a disk that hangs: ${why}\\. [^\\n]*$`),
          );
          const leader = await cluster.leader();
          expect(leader.name).not.to.equal("n1");
          expect(leader.term).to.equal(role === "leader" ? term + 1 : term);
          expect(linesLike(cluster, new RegExp(`handing over to n[23], because ${why}`))).to.equal(
            leader.term - term,
          );
          thaw();
          await until("it has recovered", async () => (await findings(cluster)) === "");
          await cluster.converged();
        }));

  for (const [mount, handOvers] of [
    ["/data", 0],
    ["/data/groups", 2],
    ["/data/wal", 2],
  ] as const)
    it(`hands over ${handOvers} times if ${DISKS[mount]} keeps hanging on every member in turn @long`, () =>
      simulate({ settings: SYNCED }, async (cluster) => {
        for (const name of cluster.names) await restartOn(cluster, name, Object.keys(DISKS));
        const client = await cluster.connect({ timeoutMs: 30_000 });
        const { term } = await cluster.settled();
        const writing = writeFor(cluster, client, 45_000, 1_000);
        for (let round = 0; round < 4; round += 1) {
          const thaw = cluster.machine((await cluster.leader()).name).disk.freeze(mount);
          await pause(9_000);
          thaw();
          await pause(2_000);
        }
        await writing;
        expect((await cluster.leader()).term - term).to.equal(handOvers);
      }));

  it("keeps leading and serving reads while the others could elect nobody without it", () =>
    simulate({}, async (cluster, { name, term }) => {
      const client = await cluster.connect({ endpoints: [cluster.endpoint(name)] });
      cluster.kill(cluster.others(name)[0] ?? "");
      const release = cluster.holdLog(name);
      const put = client.put("a", "1", { timeoutMs: 30_000 });
      await pause(7_000);
      expect(await cluster.status(name)).to.deep.include({ role: "leader", term, hungDisks: [""] });
      release();
      await put;
    }));
});

describe("a leader that applies nothing although its disks answer (R36)", () => {
  it("hands over once the others have long been past the entry", () =>
    simulate({ settings: SYNCED }, async (cluster, { name }) => {
      const { disk } = cluster.machine(name);
      // The running node does not know this file system, so it does not probe it.
      disk.mounts.push("/data/groups");
      disk.freeze("/data/groups");
      await (await cluster.connect()).put("a", "1", { timeoutMs: 20_000 });
      expect((await cluster.leader()).name).not.to.equal(name);
      expect(linesLike(cluster, /handing over to n\d, because this node cannot apply entry \d+/)).to.equal(1);
    }));

  it("stays through one long entry, even if it needs twice as long as the others @long", () =>
    simulate({}, async (cluster) => {
      for (const name of cluster.names) await restartOn(cluster, name, Object.keys(DISKS));
      const { name: leader, term } = await cluster.leader();
      await (await cluster.connect()).put("old/1", "v");
      await cluster.settled();
      for (const name of cluster.names)
        await cluster.inNode(name, (_node, service) => {
          const store = service.data()?.store ?? expect.fail("the node has no store");
          const writeAhead = store.writeAhead.bind(store);
          store.writeAhead = async (batch, changes) => {
            await writeAhead(batch, changes);
            await pause(name === leader ? 40_000 : 20_000);
          };
        });
      const { appliedIndex } = await cluster.status(leader);
      const beganMs = cluster.world.nowMs;
      const range = prefixRange(Buffer.from("old/"));
      asProtocol(cluster, leader, (to) => write(to, { kind: "delete", range, wantPrevious: false })).catch(
        () => null,
      );
      await until(
        "the leader has applied it",
        async () =>
          (await cluster.status(leader)).keys === 0 &&
          (await cluster.status(leader)).appliedIndex > appliedIndex,
        SLOWLY,
      );
      expect(cluster.world.nowMs - beganMs).to.be.above(39_000);
      expect(await cluster.leader()).to.deep.include({ name: leader, term, hungDisks: [] });
    }));
});
