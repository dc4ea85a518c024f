// A backup must never mix two histories of a cluster, as rolled-back or cloned machines would produce. A backup
// consists of snapshots and of "log objects", each of which holds a range of log entries. Most tests kill all nodes
// before they tamper with the bucket, so that no leader writes there meanwhile. The point null is the backup's end.
// `backedUp` waits until the backup has all that the leader has applied.
import { failure, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import {
  DEFAULT_PERIODS,
  SHORT_PERIODS,
  backedUp,
  expectSound,
  leaderReports,
  restoredValue,
  writeFor,
} from "../support/simulated-backup.js";

const DAY_MS = 86_400_000;

function killAll(cluster: SimulatedCluster): void {
  for (const name of cluster.names) cluster.kill(name);
}

/** A request that a node sent before it was killed can still change the bucket. */
async function lastRequestsArrive({ backup }: SimulatedCluster): Promise<void> {
  await until("the last requests have arrived", () => backup.bucket.changesUnderWay === 0);
}

/** Stops the nodes and copies their disks. Returns a function that kills them, and starts them from those copies. */
async function saveMachines(cluster: SimulatedCluster): Promise<() => Promise<void>> {
  for (const name of cluster.names) await cluster.stop(name);
  const disks = cluster.names.map((name) => [name, cluster.machine(name).disk.copy()] as const);
  await cluster.start();
  return async () => {
    killAll(cluster);
    for (const [name, disk] of disks) cluster.machine(name).disk = disk;
    await lastRequestsArrive(cluster);
    await cluster.start();
  };
}

/** Sets the key "history", whose restored value shows which history the backup holds. */
async function putHistory(cluster: SimulatedCluster, value: string, { times = 1 } = {}): Promise<void> {
  const client = await cluster.connect();
  for (let left = times; left > 0; left -= 1) await client.put("history", value);
  await client.close();
}

describe("machines that were rolled back (B3)", () => {
  for (const last of ["log", "snapshot"])
    it(`report BACKUP_DIVERGED and add nothing to a backup that ends in a later ${last}`, () =>
      simulate({ settings: { ...SHORT_PERIODS, backupKeepMs: 10_000 } }, async (cluster) => {
        const { bucket } = cluster.backup;
        await backedUp(cluster);
        const rollBack = await saveMachines(cluster);
        // With two rounds, the last object begins beyond the end of the saved logs. At first, only its index can
        // therefore reveal the rollback.
        for (const times of [25, 5]) {
          await putHistory(cluster, "first", { times });
          await backedUp(cluster);
        }
        if (last === "snapshot")
          await until("there is a second snapshot", () => bucket.names("/snapshots/").length === 2);

        await rollBack();
        const namesAtRollback = bucket.names();
        await leaderReports(cluster, "BACKUP_DIVERGED");
        await putHistory(cluster, "second");
        await pause(1_000);
        expect((await cluster.leader()).backup)
          .to.include({ revision: null })
          .and.not.include({ lagMs: 0 });

        // Once the new history has passed the backup's end, the finding stays.
        await putHistory(cluster, "second", { times: 60 });
        await pause(3_000);
        const { backup } = await cluster.leader();
        expect(backup?.failure?.code).to.equal("BACKUP_DIVERGED");
        expect(backup?.lagMs).to.be.above(2_000);
        expect(bucket.names()).to.deep.equal(namesAtRollback);
        expect(await restoredValue(cluster, null, "history")).to.equal("first");
      }));
});

describe("machines that were rolled back, and have compacted their logs since (B3)", () => {
  const SHORT_LOG = {
    logKeepEntries: 1,
    logKeepBytes: 1 << 20,
    logKeepActiveBytes: 1 << 20,
    logKeepSnapshotBytes: 1 << 20,
  };
  const codes = async (cluster: SimulatedCluster) =>
    (await cluster.statuses()).map(({ backup }) => backup?.failure?.code);

  for (const isAway of [false, true])
    it(`report BACKUP_DIVERGED after a restart, ${isAway ? "though the backup was away" : "as before it"}, until that history is gone`, () =>
      simulate({ settings: { ...SHORT_PERIODS, ...SHORT_LOG } }, async (cluster) => {
        const { bucket } = cluster.backup;
        await backedUp(cluster);
        await until("the backup is recorded", async () => (await cluster.settled()).backupPromise);
        // The copies are of the term in which the lost writes are made.
        const disks = cluster.names.map((name) => [name, cluster.machine(name).disk.copy()] as const);
        await putHistory(cluster, "first", { times: 30 });
        await backedUp(cluster);
        killAll(cluster);
        for (const [name, disk] of disks) cluster.machine(name).disk = disk;
        await lastRequestsArrive(cluster);
        const names = bucket.names();
        const comeBack = isAway ? bucket.impair({ kind: "fails" }) : null;
        await cluster.start();
        await until("the leader has looked", async () => (await cluster.leader()).backup?.failure);
        await putHistory(cluster, "second", { times: 60 });
        await putHistory(cluster, "x".repeat(500_000), { times: 5 });
        for (const name of cluster.names) await cluster.post(name, "/v1/admin/checkpoint");
        await pause(3_000);
        killAll(cluster);
        comeBack?.();
        await cluster.start();
        await pause(60_000);
        expect(await codes(cluster)).to.deep.equal(cluster.names.map(() => "BACKUP_DIVERGED"));
        expect(bucket.names()).to.deep.equal(names);

        for (const name of names) bucket.objects.delete(name);
        await backedUp(cluster);
        await cluster.settled();
        expect(await codes(cluster)).not.to.include("BACKUP_DIVERGED");
      }));
});

describe("a deposed leader whose listing of the backup is slow (B3)", () => {
  it("does not take its successor's objects for another history", () =>
    simulate({ settings: { ...SHORT_PERIODS, electionTimeoutMs: 2_000 } }, async (cluster, { name }) => {
      await backedUp(cluster);
      const { bucket } = cluster.backup;
      const releaseListing = bucket.impair({
        kind: "hangs",
        hits: ({ kind, machine }) => kind === "list" && machine.name === name,
      });
      await pause(2_000);
      for (const other of cluster.others(name)) {
        cluster.cut(name, other);
        cluster.cut(other, name);
      }
      await until("another member leads", async () => (await cluster.leader()).name !== name);
      const endpoints = cluster.others(name).map((other) => cluster.endpoint(other));
      const client = await cluster.connect({ endpoints });
      await client.put("k", "v");
      await backedUp(cluster);
      releaseListing();
      await pause(2_000);
      expect(cluster.world.lines.filter(({ text }) => text.includes("another history"))).to.deep.equal([]);
    }));
});

describe("a cluster that was not restored from another one (B3)", () => {
  it("reports BACKUP_EXISTS and stores nothing if the location has another cluster's backup", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster, { clusterId }) => {
      const { bucket } = cluster.backup;
      await backedUp(cluster);
      killAll(cluster);
      await lastRequestsArrive(cluster);
      // Under another cluster id, the objects look like a stranger's backup.
      const moved = [...bucket.objects];
      bucket.objects.clear();
      for (const [name, bytes] of moved)
        bucket.objects.set(name.replace(clusterId ?? "", "0".repeat(32)), bytes);
      await cluster.start();
      await putHistory(cluster, "value", { times: 3 });
      await leaderReports(cluster, "BACKUP_EXISTS");
      expect(bucket.names(clusterId ?? "")).to.deep.equal([]);
    }));
});

describe("a location that was emptied (B6)", () => {
  it("is reported as BACKUP_MISSING, even after a new backup has begun there", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      await backedUp(cluster);
      await until("the leader knows it", async () => (await cluster.leader()).backup?.revision ?? null);
      cluster.backup.bucket.objects.clear();
      await putHistory(cluster, "value", { times: 3 });
      await backedUp(cluster);
      await leaderReports(cluster, "BACKUP_MISSING");
      await expectSound(cluster);
    }));
});

describe("log objects (B2)", () => {
  it("are shipped again to cover a damaged last one, even if no snapshot can be stored", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const { bucket } = cluster.backup;
      await backedUp(cluster);
      await putHistory(cluster, "first", { times: 10 });
      await backedUp(cluster);
      killAll(cluster);
      await lastRequestsArrive(cluster);
      bucket.objects.set(bucket.names("/log/").at(-1) ?? "", Buffer.alloc(0));
      bucket.impair({
        kind: "fails",
        hits: ({ kind, names }) => kind === "put" && names.join().includes("/parts/"),
      });
      await cluster.start();
      await putHistory(cluster, "second");
      await backedUp(cluster);
      expect(await restoredValue(cluster, null, "history")).to.equal("second");
    }));

  it("each begin with the last entry of the one before", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      await writeFor(cluster, await cluster.connect(), 2_000, 150);
      const { logs } = await cluster.backup.latest();
      expect(logs).to.have.length.above(5);
      expect(logs.slice(1).map(({ first }) => first)).to.deep.equal(
        logs.slice(0, -1).map(({ index }) => index),
      );
    }));

  it("from two clones of a cluster make a restore fail with BACKUP_DIVERGED", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const { objects } = cluster.backup.bucket;
      await putHistory(cluster, "common");
      await backedUp(cluster);
      const shared = new Set(objects.keys());
      const startClone = await saveMachines(cluster);
      await putHistory(cluster, "first", { times: 10 });
      await backedUp(cluster);
      // The clone runs later here, so the first cluster's objects are hidden from it, as if they were still to come.
      killAll(cluster);
      await pause(1_000);
      const hidden = [...objects].filter(([name]) => !shared.has(name));
      for (const [name] of hidden) objects.delete(name);
      await startClone();
      await putHistory(cluster, "second", { times: 30 });
      await backedUp(cluster);
      for (const [name, bytes] of hidden) objects.set(name, bytes);
      const error = await failure(restoredValue(cluster, null, "history"));
      expect(error).to.include({ code: "BACKUP_DIVERGED" });
      expect(error.message).to.include("two copies of the cluster");
      expect((await cluster.backup.verify()).problems.map(({ code }) => code)).to.include("BACKUP_DIVERGED");
    }));

  it("that are missing make a restore fail with BACKUP_GAP", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const { bucket } = cluster.backup;
      await writeFor(cluster, await cluster.connect(), 2_000, 300);
      await backedUp(cluster);
      killAll(cluster);
      // Two objects are deleted. If a single one had only one new entry, the next object would repeat that entry.
      for (const name of bucket.names("/log/").slice(-4, -2)) bucket.objects.delete(name);
      expect(await failure(restoredValue(cluster, null, "history"))).to.include({ code: "BACKUP_GAP" });
    }));
});

describe("replaying a backup (B8)", () => {
  it("fails if it does not reach the revision that the cluster recorded", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      await putHistory(cluster, "value", { times: 5 });
      await backedUp(cluster);
      killAll(cluster);
      const { clusterId, logs } = await cluster.backup.latest();
      const folder = cluster.backup.folder(clusterId);
      // An object's name records the revision after its last entry. The last object is renamed to claim one more.
      const { first, name, revision } = logs.at(-1) ?? expect.fail("the backup has no log object");
      const forged = name.replace(`-${first}-${revision}-`, `-${first}-${revision + 1}-`);
      await folder.write(forged, [await folder.read(name)]);
      cluster.backup.bucket.objects.delete(`${clusterId}/${name}`);
      expect(await failure(restoredValue(cluster, null, "history"))).to.include({ code: "BACKUP_DIVERGED" });
    }));

  it("dates a deletion after downtime by the next agreed time, although the clocks disagreed at first", () =>
    simulate({ settings: DEFAULT_PERIODS }, async (cluster) => {
      await putHistory(cluster, "value");
      await backedUp(cluster);
      killAll(cluster);
      await pause(5 * 60_000);
      const whileDown = new Date(cluster.driver.machine.wallMs(cluster.world.nowMs));
      await pause(5 * 60_000);
      // The clocks are a day apart from each other while the key is deleted.
      for (const [at, machine] of [...cluster.machines.values()].entries()) machine.wallErrorMs = at * DAY_MS;
      await cluster.start();
      await (await cluster.connect()).delete("history");
      for (const machine of cluster.machines.values()) machine.wallErrorMs = 0;
      await backedUp(cluster);
      expect(await restoredValue(cluster, whileDown, "history")).to.equal("value");
      expect(await restoredValue(cluster, null, "history")).to.equal(null);
    }));

  it("is not misled by the wall clock of a leader that ships once more after its term", () =>
    simulate({ settings: DEFAULT_PERIODS }, async (cluster, { name }) => {
      const client = await cluster.connect();
      await client.put("history", "before");
      await backedUp(cluster);
      const between = new Date(cluster.driver.machine.wallMs(cluster.world.nowMs));
      await pause(2_000);
      await client.put("history", "after");
      cluster.machine(name).wallErrorMs = -DAY_MS;
      await client.members.transferLeadership({ to: cluster.others(name)[0] ?? "" });
      await backedUp(cluster);
      // A restore copes with one wrong date, so the dates themselves are compared.
      const { logs, snapshots } = await cluster.backup.latest();
      for (const { timeMs } of [...logs, ...snapshots])
        expect(timeMs).to.be.closeTo(between.getTime(), DAY_MS / 24);
      expect(await restoredValue(cluster, between, "history")).to.equal("before");
      await expectSound(cluster);
    }));
});
