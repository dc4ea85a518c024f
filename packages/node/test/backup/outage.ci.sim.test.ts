// `bucket.impair` makes all requests, or those that `hits` selects, hang or fail until its result is called. In the
// bucket, snapshots/ has the manifests and parts/ their data. `backedUp` waits until the backup has caught up.
import { until } from "@raftkv/kit";
import { File, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { SLOWLY, restartEmpty } from "../support/auto-cluster.js";
import {
  DEFAULT_PERIODS,
  SHORT_LOG,
  SHORT_PERIODS,
  backedUp,
  expectSound,
  leaderReports,
  linesLike,
  restoredValue,
  writeFor,
} from "../support/simulated-backup.js";

const MIB = 2 ** 20;
const MINUTE_MS = 60_000;
const LAG = "raftkv_backup_lag_seconds";
/** The alert fires once the lag of any member exceeds this. */
const ALERT_SECONDS = 120;
const COMPACTED = /compacted the log/;
/** A wiped member remembers that it had a cluster, so it looks for a backup only if it may restore one. */
const REPLACING = { ...SHORT_PERIODS, auto: true, autoRestore: true, replaceAfterMs: 1_000 };

async function lagSeconds(cluster: SimulatedCluster): Promise<number> {
  const lags = cluster.running.map((name) => cluster.metric(name, LAG));
  return Math.max(...(await Promise.all(lags)));
}

/** Returns the name of the killed member, which restarts once another leads. */
async function killAndRestartLeader(cluster: SimulatedCluster): Promise<string> {
  const { name, term } = await cluster.leader();
  cluster.kill(name);
  await until("another member leads", async () => (await cluster.leader()).term > term, SLOWLY);
  await cluster.start();
  return name;
}

/** Leaves each disk with more than the 1 MiB reserve for writes, but with less than twice that. */
function nearlyFillDisks(cluster: SimulatedCluster): void {
  for (const { disk } of cluster.machines.values()) {
    const ballast = new File();
    ballast.truncate(8 * MIB);
    disk.link(ballast, "/ballast");
    disk.capacityBytes = disk.root.size + 1.5 * MIB;
  }
}

/** Writes during an outage, and checks that the backup then has a gap, but restores the last write. */
async function expectGapAfterOutage(cluster: SimulatedCluster, onOutage = (): void => {}): Promise<void> {
  const client = await cluster.connect();
  await backedUp(cluster);
  const endOutage = cluster.backup.bucket.impair({ kind: "fails" });
  onOutage();
  await writeFor(cluster, client, 6_000, 30);
  await client.put("last", "value");
  endOutage();
  await backedUp(cluster);
  const { problems } = await cluster.backup.verify();
  expect(problems.map(({ code }) => code)).to.deep.equal(["BACKUP_GAP"]);
  expect(await restoredValue(cluster, null, "last")).to.equal("value");
}

describe("a cluster whose backup location is unavailable", () => {
  for (const kind of ["hangs", "fails"] as const)
    it(`alerts, serves and leaves no gap if it ${kind} for ten minutes, with two elections (B4, B5, B6)${kind === "hangs" ? "" : " @long"}`, () =>
      simulate({ settings: { ...DEFAULT_PERIODS, ...SHORT_LOG } }, async (cluster) => {
        const client = await cluster.connect({ timeoutMs: 20_000 });
        await writeFor(cluster, client, 30_000);
        expect(await lagSeconds(cluster)).to.be.below(ALERT_SECONDS);
        expect(linesLike(cluster, COMPACTED)).to.be.above(0);

        const endOutage = cluster.backup.bucket.impair({ kind });
        const beganMs = cluster.world.nowMs;
        const revisionOfMinute = new Map<number, number>();
        const neverKilled = new Set(cluster.names);
        for (let minute = 1; minute <= 10; minute += 1) {
          await writeFor(cluster, client, MINUTE_MS, 3_000);
          const { revision } = await client.put("minute", String(minute));
          revisionOfMinute.set(minute, revision);
          if (minute === 3 || minute === 7) neverKilled.delete(await killAndRestartLeader(cluster));

          const lag = await lagSeconds(cluster);
          const outSeconds = (cluster.world.nowMs - beganMs) / 1000;
          // A follower may count from its last listing, a minute before the outage.
          expect(lag).to.be.within(outSeconds - 10, outSeconds + 70);
          if (minute < 3) continue;
          for (const name of neverKilled) {
            const ownLag = await cluster.metric(name, LAG);
            expect(ownLag, `${name} after ${minute} minutes`).to.be.above(ALERT_SECONDS);
          }
        }

        endOutage();
        await backedUp(cluster);
        await until("no member has a lag", async () => (await lagSeconds(cluster)) === 0, {
          ...SLOWLY,
          limitMs: 70_000,
        });
        await expectSound(cluster);
        expect((await cluster.backup.latest()).snapshots).to.have.length(1);
        for (const minute of [1, 3, 4, 8, 10]) {
          const revision = revisionOfMinute.get(minute) ?? 0;
          expect(await restoredValue(cluster, revision, "minute")).to.equal(String(minute));
        }
      }));

  it("reports the lag while the log is shipped but no snapshot is stored (B6)", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const { bucket } = cluster.backup;
      await backedUp(cluster);
      const endOutage = bucket.impair({
        kind: "hangs",
        hits: ({ names }) => names.join().includes("/parts/"),
      });
      bucket.objects.clear();
      await writeFor(cluster, await cluster.connect(), 10_000);
      expect(bucket.names("/log/")).not.to.deep.equal([]);
      expect((await cluster.leader()).backup?.lagMs).to.be.above(7_000);
      endOutage();
      await backedUp(cluster);
    }));

  it("compacts unshipped entries beyond --log-keep-snapshot-bytes, and resumes the backup after a gap (B4)", () => {
    const settings = { ...SHORT_PERIODS, ...SHORT_LOG, logKeepSnapshotBytes: 0 };
    return simulate({ settings }, (cluster) => expectGapAfterOutage(cluster));
  });

  it("compacts unshipped entries beyond the disk's spare room, and resumes the backup after a gap (B4)", () => {
    const settings = { ...SHORT_PERIODS, ...SHORT_LOG, spaceReserveBytes: "1MiB", spaceCheckMs: 1_000 };
    return simulate({ settings }, (cluster) => expectGapAfterOutage(cluster, () => nearlyFillDisks(cluster)));
  });

  it("replaces a wiped member while its listing hangs, and resumes the backup under it (B5, B10)", () =>
    simulate({ settings: REPLACING }, async (cluster) => {
      const { bucket } = cluster.backup;
      const client = await cluster.connect();
      await backedUp(cluster);
      // The name "" is the location's root, which an empty node lists to look for a backup. Only that listing hangs,
      // because a new leader lists the root too, and would then make no other request.
      let listings = 0;
      const endRootOutage = bucket.impair({
        kind: "hangs",
        hits: ({ machine, names }) => machine.name === "n1" && names[0] === "" && ++listings === 1,
      });
      restartEmpty(cluster, "n1");
      await until("n1 lists the root", () => listings > 0);
      await until("n1 votes", async () => (await cluster.page("n1", "/voting")).status === 200, SLOWLY);
      await client.members.transferLeadership({ to: "n1" });
      const endPartsOutage = bucket.impair({
        kind: "hangs",
        hits: ({ names }) => names.join().includes("/parts/"),
      });
      bucket.objects.clear();
      await writeFor(cluster, client, 5_000);
      endRootOutage();
      endPartsOutage();
      await backedUp(cluster);
      await leaderReports(cluster, "BACKUP_MISSING");
    }));

  it("changes no object when it takes a snapshot of the same index again (B1)", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const { bucket } = cluster.backup;
      const endOutage = bucket.impair({
        kind: "fails",
        hits: ({ names }) => names.join().includes("/snapshots/"),
      });
      await until("there is a third attempt", () => linesLike(cluster, /the backup gets a snapshot/) >= 3);
      endOutage();
      await backedUp(cluster);
      await expectSound(cluster);
    }));

  it("ships its last writes when the leader stops cleanly", () =>
    simulate({ settings: DEFAULT_PERIODS }, async (cluster, { name }) => {
      const client = await cluster.connect();
      await backedUp(cluster);
      await pause(1_000);
      await client.put("last", "value");
      await cluster.stop(name);
      for (const other of cluster.names) cluster.kill(other);
      expect(await restoredValue(cluster, null, "last")).to.equal("value");
    }));
});
