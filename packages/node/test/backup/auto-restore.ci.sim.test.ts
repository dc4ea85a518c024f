// `bucket.impair` makes the backup location fail or hang, for the requests that `hits` selects, and returns a function
// that ends the fault. `linesLike` counts the nodes' log lines that match. `probe` returns a page's status and text.
import { byTier, until } from "@raftkv/kit";
import { CLUSTER_FILE, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster, SimulatedClusterOptions } from "@raftkv/kit/sim";
import { expect } from "chai";
import { AMPLE_MS, AUTO, SLOWLY, allVote, probe, restartEmpty } from "../support/auto-cluster.js";
import { SHORT_PERIODS, backedUp, expectSound, linesLike, writeFor } from "../support/simulated-backup.js";

const WAITING = { ...SHORT_PERIODS, ...AUTO };
const RESTORING = { ...WAITING, autoRestore: true };
const WITH_FILE = { ...RESTORING, clusterFile: CLUSTER_FILE };
const RESTORE_BEGINS = /it is restoring cluster .*: 0% replayed/;

/**
 * Writes the key "kept", which reaches the backup, and the key "lost", which does not. Then wipes all disks. Returns
 * the last revision that a client has seen.
 */
async function writeAndLoseAll(cluster: SimulatedCluster, value: string): Promise<number> {
  const client = await cluster.connect();
  await writeFor(cluster, client, 1_000, 100);
  await client.put("kept", value);
  await backedUp(cluster);
  const endFault = cluster.backup.bucket.impair({ kind: "fails" });
  const { revision } = await client.put("lost", value);
  await client.close();
  for (const name of cluster.names) cluster.wipe(name);
  endFault();
  return revision;
}

function launchAll(cluster: SimulatedCluster): void {
  for (const name of cluster.names) cluster.launch(name);
}

/** Expects a healthy cluster with just the backed-up writes, whose revisions lie beyond the old ones. */
async function expectRestored(cluster: SimulatedCluster, value: string, seenRevision: number): Promise<void> {
  await allVote(cluster);
  const client = await cluster.connect();
  expect((await client.get("kept"))?.text()).to.equal(value);
  expect(await client.get("lost")).to.equal(null);
  expect((await client.put("next", value)).revision).to.be.above(seenRevision);
  const oldRead = await client.get("kept", { revision: seenRevision - 1 }).catch((error: unknown) => error);
  expect(oldRead).to.have.property("code", "COMPACTED");
  await client.close();
  const statuses = await cluster.converged();
  expect(new Set(statuses.map(({ clusterId, stateHash }) => `${clusterId} ${stateHash}`)).size).to.equal(1);
  for (const name of cluster.names) expect(cluster.files(name)).not.to.include("auto-restore");
  await backedUp(cluster);
  await expectSound(cluster);
}

async function expectNoCluster(cluster: SimulatedCluster, ...names: string[]): Promise<void> {
  await pause(AMPLE_MS);
  for (const name of names) expect((await cluster.status(name)).clusterId, name).to.equal(null);
  expect(linesLike(cluster, RESTORE_BEGINS), "restores").to.equal(0);
}

/** Cuts a founder's power soon after a random step of its restore, and starts it again. Does so up to `times` times. */
function cutPowerDuringRestores(cluster: SimulatedCluster, times: number): void {
  const { driver, world } = cluster;
  const random = world.random.fork();
  let cutsLeft = times;
  const cutPowerSoon = (name: string, { withinMs }: { withinMs: number }): void => {
    const machine = cluster.machine(name);
    const restoring = machine.process;
    world.at(world.nowMs + random.fraction() * withinMs, () => {
      const stillRuns = restoring !== null && machine.process === restoring;
      if (cutsLeft === 0 || !stillRuns) return;
      cutsLeft -= 1;
      world.tell("fault", `${name} loses power`);
      machine.losePower();
      driver.post(() => void pause(random.magnitude(1, 2_000)).then(() => cluster.launch(name)));
    });
  };
  world.onLine = ({ source, text }) => {
    const endsReplay = /it is restoring cluster .*: 100% replayed/.test(text);
    const isRestoreStep = /it is restoring|restored cluster/.test(text);
    if (endsReplay) cutPowerSoon(source, { withinMs: 40 });
    else if (isRestoreStep && random.chance(0.15)) cutPowerSoon(source, { withinMs: 10 });
  };
}

/**
 * Launches the wiped nodes, and stops them after n1 has moved its restored store into place but before it writes
 * node.json. The simulator cannot cut the power within one callback, so n1 gets a copy of its disk from that moment.
 */
async function crashBeforeRestoreEnds(cluster: SimulatedCluster): Promise<void> {
  const { disk } = cluster.machine("n1");
  const rename = disk.rename.bind(disk);
  let diskAtCrash = null as typeof disk | null;
  disk.rename = (from, to) => {
    rename(from, to);
    if (to === "/data/groups/1") diskAtCrash = disk.copy();
  };
  // Until then, only n1 can read the backup.
  cluster.backup.bucket.impair({
    kind: "fails",
    hits: ({ kind, machine }) => diskAtCrash === null && kind === "get" && machine.name !== "n1",
  });
  launchAll(cluster);
  const copy = await until("n1 has moved its store in", () => diskAtCrash, SLOWLY);
  for (const name of cluster.names) cluster.wipe(name);
  cluster.machine("n1").disk = copy;
}

describe("a cluster with --auto-restore that has lost all its disks (B9, B11)", () => {
  const kinds: Record<string, SimulatedClusterOptions> = {
    "three members": { settings: RESTORING },
    "one member": { nodes: 1, settings: RESTORING },
    "a witness": { witnesses: 1, settings: RESTORING },
    "cluster files": { settings: WITH_FILE },
  };
  for (const [kind, options] of Object.entries(kinds)) {
    it(`is restored twice in a row with ${kind}, and repeats no revision`, () =>
      simulate(options, async (cluster) => {
        for (const value of ["first", "second"]) {
          const seenRevision = await writeAndLoseAll(cluster, value);
          launchAll(cluster);
          await expectRestored(cluster, value, seenRevision);
        }
        expect(await cluster.backup.catalog(), "the first cluster and two restored ones").to.have.length(3);
      }));

    it(`is restored with ${kind} although the power fails during the restores @long`, () =>
      simulate(options, async (cluster) => {
        const seenRevision = await writeAndLoseAll(cluster, "value");
        cutPowerDuringRestores(cluster, byTier(4, 10));
        launchAll(cluster);
        await until("a member leads", () => cluster.leader(), SLOWLY);
        cluster.world.onLine = () => undefined;
        await pause(100);
        expect(linesLike(cluster, /loses power/), "power losses").to.be.above(0);
        await expectRestored(cluster, "value", seenRevision);
      }));
  }

  it("is restored with cluster files and join: true @long", () =>
    simulate({ settings: WITH_FILE }, async (cluster) => {
      for (const name of cluster.names) cluster.configure(name, { join: true });
      const seenRevision = await writeAndLoseAll(cluster, "value");
      launchAll(cluster);
      await expectRestored(cluster, "value", seenRevision);
    }));

  it("passes its liveness probes while one founder's restore takes long @long", () =>
    simulate({ settings: RESTORING }, async (cluster) => {
      const seenRevision = await writeAndLoseAll(cluster, "value");
      const endFault = cluster.backup.bucket.impair({
        kind: "hangs",
        hits: ({ kind, machine }) => kind === "get" && machine.name === "n1",
      });
      launchAll(cluster);
      await pause(2 * AMPLE_MS);
      for (const name of cluster.names) expect(await probe(cluster, name, "/health")).to.match(/^200/);
      endFault();
      await expectRestored(cluster, "value", seenRevision);
    }));

  it("discards an unfinished restore, and restores again @long", () =>
    simulate({ settings: RESTORING }, async (cluster) => {
      const seenRevision = await writeAndLoseAll(cluster, "value");
      await crashBeforeRestoreEnds(cluster);
      launchAll(cluster);
      await expectRestored(cluster, "value", seenRevision);
    }));

  it("discards an unfinished restore, and begins empty without the backup", () =>
    simulate({ settings: RESTORING }, async (cluster) => {
      await writeAndLoseAll(cluster, "value");
      await crashBeforeRestoreEnds(cluster);
      cluster.backup.bucket.objects.clear();
      launchAll(cluster);
      await allVote(cluster);
      expect((await cluster.converged()).map(({ keys }) => keys)).to.deep.equal([0, 0, 0]);
    }));

  it("is restored although the location fails some requests for a while @long", () =>
    simulate({ settings: RESTORING }, async (cluster) => {
      const seenRevision = await writeAndLoseAll(cluster, "value");
      const random = cluster.world.random.fork();
      const endFault = cluster.backup.bucket.impair({ kind: "fails", hits: () => random.chance(0.15) });
      launchAll(cluster);
      await pause(AMPLE_MS);
      endFault();
      await expectRestored(cluster, "value", seenRevision);
    }));

  it("restores nothing if a gap lies before the backup's end", () =>
    simulate({ settings: RESTORING }, async (cluster) => {
      const { bucket } = cluster.backup;
      await writeAndLoseAll(cluster, "value");
      for (const name of bucket.names("/log/").slice(-5, -2)) bucket.objects.delete(name);
      launchAll(cluster);
      await pause(AMPLE_MS);
      expect(linesLike(cluster, /restored cluster/)).to.equal(0);
      expect(linesLike(cluster, /BACKUP_GAP/)).to.be.above(0);
    }));

  for (const [kind, settings] of Object.entries({ without: RESTORING, with: WITH_FILE }))
    it(`does not fall back on an older cluster's backup, ${kind} cluster files @long`, () =>
      simulate({ settings }, async (cluster) => {
        const { bucket } = cluster.backup;
        const seenRevision = await writeAndLoseAll(cluster, "first");
        launchAll(cluster);
        await expectRestored(cluster, "first", seenRevision);
        const { clusterId } = await cluster.leader();
        await writeAndLoseAll(cluster, "second");
        for (const name of bucket.names(`${clusterId}/snapshots/`)) bucket.objects.delete(name);
        launchAll(cluster);
        await pause(AMPLE_MS);
        expect(await probe(cluster, "n1", "/ready")).to.contain(
          `no complete snapshot of cluster ${clusterId}`,
        );
      }));

  it("starts over if an object arrives during the replay", () =>
    simulate({ nodes: 1, settings: RESTORING }, async (cluster) => {
      const { bucket } = cluster.backup;
      const seenRevision = await writeAndLoseAll(cluster, "value");
      const late = bucket.names("/log/").at(-1) ?? "";
      const bytes = bucket.objects.get(late) ?? Buffer.alloc(0);
      bucket.objects.delete(late);
      cluster.world.onLine = ({ text }) => {
        if (RESTORE_BEGINS.test(text)) bucket.objects.set(late, bytes);
      };
      launchAll(cluster);
      await expectRestored(cluster, "value", seenRevision);
      expect(linesLike(cluster, RESTORE_BEGINS)).to.equal(2);
    }));
});

describe("empty founders with --backup-to (B10)", () => {
  for (const [flag, settings] of Object.entries({ "--auto": WAITING, "--init": SHORT_PERIODS }))
    it(`form no cluster with ${flag} if the location has a backup, and report BACKUP_EXISTS @long`, () =>
      simulate({ settings }, async (cluster) => {
        await writeAndLoseAll(cluster, "value");
        launchAll(cluster);
        await expectNoCluster(cluster, ...cluster.names);
        expect(await probe(cluster, "n1", "/ready")).to.match(/^503 .*backup restore.*BACKUP_EXISTS/);
      }));

  it("form no single-node cluster if the location has a backup", () =>
    simulate({ nodes: 1, settings: WAITING }, async (cluster) => {
      await writeAndLoseAll(cluster, "value");
      launchAll(cluster);
      await expectNoCluster(cluster, "n1");
    }));

  it("form no cluster even if only one of them has --backup-to", () =>
    simulate({ settings: WAITING }, async (cluster) => {
      await writeAndLoseAll(cluster, "value");
      const without = { backupTo: undefined, backupKeyFile: undefined, backupEveryMs: undefined };
      for (const name of ["n1", "n2"]) cluster.configure(name, without);
      launchAll(cluster);
      await expectNoCluster(cluster, ...cluster.names);
    }));

  for (const kind of ["fails", "hangs"] as const)
    it(`wait while the location ${kind}, and form a cluster once it proves empty`, () =>
      simulate({ settings: RESTORING }, async (cluster) => {
        const { bucket } = cluster.backup;
        await writeAndLoseAll(cluster, "value");
        const endFault = bucket.impair({ kind });
        launchAll(cluster);
        await expectNoCluster(cluster, ...cluster.names);
        expect(await probe(cluster, "n1", "/health")).to.match(/^200/);
        bucket.objects.clear();
        endFault();
        await allVote(cluster);
        expect(await cluster.settled()).to.include({ keys: 0 });
      }));
});

describe("an empty node with --auto-restore (B11)", () => {
  async function backUpOneKey(cluster: SimulatedCluster): Promise<void> {
    await (await cluster.connect()).put("k", "v");
    await backedUp(cluster);
  }

  it("is replaced instead of restored if only its own disk is lost", () =>
    simulate({ settings: RESTORING }, async (cluster, { clusterId }) => {
      await backUpOneKey(cluster);
      restartEmpty(cluster, "n1");
      await allVote(cluster);
      expect(await cluster.settled()).to.include({ clusterId, keys: 1 });
      expect(linesLike(cluster, RESTORE_BEGINS)).to.equal(0);
    }));

  it("restores nothing if two of three disks are lost, whether or not the third member runs", () =>
    simulate({ settings: RESTORING }, async (cluster) => {
      await backUpOneKey(cluster);
      cluster.kill("n3");
      restartEmpty(cluster, "n1", "n2");
      await expectNoCluster(cluster, "n1", "n2");
      cluster.launch("n3");
      await expectNoCluster(cluster, "n1", "n2");
    }));

  // With `hasGrown`, n1 has founded the cluster alone, so its list names no other member. n3 stays up and dials it.
  it("restores nothing while a member that is not in its list keeps dialling it", () =>
    simulate({ hasGrown: true, settings: RESTORING }, async (cluster) => {
      await backUpOneKey(cluster);
      cluster.kill("n2");
      // That member redials within 1.5 s. The wait before a restore must be longer, as it is by default.
      cluster.configure("n1", { backupEveryMs: 1_000 });
      restartEmpty(cluster, "n1");
      // A restore would begin after fifteen periods, or after thirty if the backup has changed in the first fifteen.
      await pause(30_000);
      await expectNoCluster(cluster, "n1");
    }));

  it("restores only after the old cluster has stopped writing to the location @long", () =>
    simulate({ settings: RESTORING }, async (cluster) => {
      const old = cluster.names;
      const client = await cluster.connect();
      await backedUp(cluster);
      cluster.plan("new", {});
      cluster.configure("new", { initialCluster: `new=${cluster.peer("new")}` });
      cluster.launch("new");
      const writing = writeFor(cluster, client, AMPLE_MS + 500, 100);
      await expectNoCluster(cluster, "new");
      await writing;
      for (const name of old) cluster.kill(name);
      await until("the new node leads", async () => (await cluster.status("new")).role === "leader", SLOWLY);
      expect((await cluster.status("new")).revision).to.be.above(10 ** 10);
    }));
});
