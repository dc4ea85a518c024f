// All wall clocks jump together, as when their common time source is wrong. The driver's clock stays true. Each write
// stores its number under "key", so a restored or past value tells which writes came before it.
import { failure, until } from "@raftkv/kit";
import { SimulatedDate, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { SLOWLY } from "../support/auto-cluster.js";
import { SHORT_PERIODS, backedUp, restoredValue } from "../support/simulated-backup.js";

const HOUR_MS = 3_600_000;
/** The true times are this far from every write, because the cluster's time has a tolerance of a second. */
const MARGIN_MS = 1_200;
const SETTINGS = { ...SHORT_PERIODS, backupEveryMs: 500, backupKeepMs: "300d" };
const EAGER_SNAPSHOTS = { constants: { "log between a backup's snapshots": 1 } };

interface Written {
  readonly value: string;
  readonly revision: number;
  /** A true time after this write and before the next. */
  readonly after: Date;
  readonly errorMs: number;
}

/** Writes twice under each clock error. The first error holds from the cluster's start. */
async function writeUnder(cluster: SimulatedCluster, errorsMs: readonly number[], { elects = false } = {}) {
  const client = await cluster.connect();
  const written: Written[] = [];
  await backedUp(cluster);
  await pause(3 * MARGIN_MS);
  for (const errorMs of errorsMs) {
    for (const name of cluster.names) cluster.machine(name).wallErrorMs = errorMs;
    if (elects) await client.members.transferLeadership();
    await pause(2 * MARGIN_MS);
    for (let left = 2; left > 0; left -= 1) {
      const value = String(written.length);
      const { revision } = await client.put("key", value);
      await pause(MARGIN_MS);
      const after = new SimulatedDate(cluster.driver.machine.wallMs(cluster.world.nowMs));
      written.push({ value, revision, after, errorMs });
      await pause(MARGIN_MS);
    }
  }
  await client.put("key", "mistake");
  await backedUp(cluster);
  return { client, written };
}

/** Returns the result, or the refusal, which must blame the clocks. */
function orRefusal<T>(work: Promise<T>): Promise<T | "refused"> {
  return work.catch((error: Error) => {
    expect(error.message).to.include("clocks have jumped");
    return "refused" as const;
  });
}

describe("a time in a cluster whose clocks were wrong (F20, B8)", () => {
  for (const [what, errorsMs] of [
    ["two hours ahead", [0, 2 * HOUR_MS, 0]],
    ["two hours behind", [0, -2 * HOUR_MS, 0]],
    ["days behind, which dates a snapshot too early", [0, -72 * HOUR_MS, 0]],
    ["ahead twice, and then behind", [0, 50 * HOUR_MS, 0, HOUR_MS, 0, -HOUR_MS, 0]],
  ] as const)
    it(`has exactly the writes before it, in the backup and the history, after they were ${what}`, () =>
      simulate({ settings: SETTINGS }, async (cluster) => {
        const { client, written } = await writeUnder(cluster, errorsMs);
        for (const { after, revision, value } of written) {
          expect(await restoredValue(cluster, after, "key")).to.equal(value);
          expect(await client.revisionAt(after)).to.equal(revision);
        }
      }));

  it("has exactly the writes before it, or is refused, whatever the jumps and elections", () =>
    simulate({ settings: SETTINGS }, async (cluster) => {
      const random = cluster.world.random.fork();
      const jumpMs = (): number => random.pick([-1, 1]) * Math.round(random.magnitude(5_000, 100 * HOUR_MS));
      const errorsMs = [0, jumpMs(), 0, jumpMs(), 0];
      const { client, written } = await writeUnder(cluster, errorsMs, { elects: random.chance(0.5) });
      for (const { after, revision, value } of written) {
        const which = `write ${value} under ${errorsMs.join()}`;
        expect(await orRefusal(restoredValue(cluster, after, "key")), which).to.be.oneOf([value, "refused"]);
        expect(await orRefusal(client.revisionAt(after)), which).to.be.oneOf([revision, "refused"]);
      }
    }));

  for (const errorMs of [2 * HOUR_MS, -2 * HOUR_MS])
    it(`is refused by a backup that ends while the clocks are off by ${errorMs} ms`, () =>
      simulate({ settings: SETTINGS }, async (cluster) => {
        const { written } = await writeUnder(cluster, [0, errorMs]);
        const { after } = written[2] as Written;
        expect(await failure(restoredValue(cluster, after, "key"))).to.include({ code: "BACKUP_AMBIGUOUS" });
      }));

  it("is refused with both revisions if the clocks have shown it twice", () =>
    simulate({ settings: SETTINGS }, async (cluster) => {
      const { client, written } = await writeUnder(cluster, [0, 7_200, 0]);
      // The wrong clocks showed the true time of the fifth write just after the third.
      const [third, fifth] = [written[2], written[4]] as [Written, Written];
      const [early, late] = [third.revision, fifth.revision];
      const time = new SimulatedDate(third.after.getTime() + third.errorMs + 200);
      for (const asked of [() => restoredValue(cluster, time, "key"), () => client.revisionAt(time)])
        expect((await failure(asked())).message).to.include(`revision ${early} or ${late}`);
    }));

  it("prunes nothing for a clock that is weeks ahead for a moment (B7)", () =>
    simulate({ settings: { ...SHORT_PERIODS, backupKeepMs: "2d" } }, async (cluster) => {
      const setClocks = async (errorMs: number): Promise<void> => {
        const { snapshots } = await cluster.backup.latest();
        for (const name of cluster.names) cluster.machine(name).wallErrorMs = errorMs;
        const hasNewSnapshot = async () =>
          (await cluster.backup.latest()).snapshots.at(-1)?.id !== snapshots.at(-1)?.id;
        await until("the jump causes a snapshot", hasNewSnapshot, SLOWLY);
      };
      await backedUp(cluster);
      const [first] = (await cluster.backup.latest()).snapshots;
      await setClocks(25 * HOUR_MS);
      // With these periods, the leader prunes every 72 s.
      await pause(75_000);
      await setClocks(500 * HOUR_MS);
      await pause(70_000);
      await setClocks(25 * HOUR_MS);
      await pause(75_000);
      expect((await cluster.backup.latest()).snapshots[0]?.name).to.equal(first?.name);
    }));

  it("dates no routine snapshot by a new leader's clock that no majority confirms (B7)", () =>
    simulate({ settings: SETTINGS, tuning: EAGER_SNAPSHOTS }, async (cluster, { name: leader }) => {
      const newest = async () => (await cluster.backup.latest()).snapshots.at(-1);
      await backedUp(cluster);
      const before = await newest();
      const [away = "", slow = ""] = cluster.others(leader);
      for (const name of cluster.names) cluster.kill(name);
      await pause(10 * 60_000);
      cluster.machine(slow).wallErrorMs = -5 * 60_000;
      const trueMs = cluster.driver.machine.wallMs(cluster.world.nowMs);
      await cluster.start(leader, slow);
      await (await cluster.connect()).put("key", "x".repeat(100_000));
      await pause(15_000);
      await cluster.start(away);
      await until("a snapshot follows", async () => (await newest())?.id !== before?.id, SLOWLY);
      expect((await newest())?.timeMs).to.be.above(trueMs);
    }));
});

describe("the time that a restore to a revision reports (B8)", () => {
  it("gives that revision again, unless it says that the time is shared", () =>
    simulate({ settings: { ...SETTINGS, backupEveryMs: 2_000 } }, async (cluster) => {
      const { client, written } = await writeUnder(cluster, [0, 2 * HOUR_MS, 0]);
      const burst = await Promise.all(["a", "b", "c"].map((key) => client.put(key, "at once")));
      await backedUp(cluster);
      const exact: number[] = [];
      for (const { revision } of [...written, ...burst]) {
        const { isTimeExact, timeMs } = await cluster.backup.restore(revision, (_, reached) => reached);
        if (!isTimeExact) continue;
        exact.push(revision);
        expect(await cluster.backup.restore(new Date(timeMs), (store) => store.revision)).to.equal(revision);
      }
      expect(exact).to.include.members(written.map(({ revision }) => revision));
    }));
});
