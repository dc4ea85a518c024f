// The machines of a lost majority come back with their disks, and start their nodes by themselves.
import { LOG_FORMAT } from "@raftkv/fsm";
import { codeOf, failure, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { choose } from "../../dist/backup/replay/catalog.js";
import { AUTO, SLOWLY, allVote, restartEmpty } from "../support/auto-cluster.js";
import { accept, finds } from "../support/promised-backup.js";
import { allowStops, isolate, put, recover, rejoin } from "../support/recovering.js";
import { SHORT_PERIODS, backedUp, expectSound, restoredValue } from "../support/simulated-backup.js";

/** Every node has dialled every address that it knows by then. */
const DIALLED_MS = 5_000;

async function chosenBackup({ backup }: SimulatedCluster): Promise<string> {
  return choose("the location", await backup.catalog(), { cluster: null, point: null }).clusterId;
}

describe("machines that return after a recovery (R38)", () => {
  for (const [nodes, hasNames] of [
    [3, false],
    [5, true],
  ] as const)
    it(`lose no write, at whatever moments those of ${nodes} members boot and are rejoined${nodes === 3 ? "" : " @ci"}`, () =>
      simulate({ nodes, hasNames, settings: { ...SHORT_PERIODS, ...AUTO } }, async (cluster) => {
        const random = cluster.world.random.fork();
        const [survivor = "", ...lost] = random.shuffled(cluster.names);
        const stopOf = allowStops(cluster);
        await backedUp(cluster);
        for (const name of cluster.names) cluster.kill(name);
        await pause(1_000);
        const id = await recover(cluster, survivor);

        const acknowledged: string[] = [];
        const load = { isOn: true };
        const writers = cluster.names.map(async (name) => {
          for (let count = 0; load.isOn; count += 1) {
            if (await put(cluster, name, `${name}-${count}`)) acknowledged.push(`${name}-${count}`);
            expect((await cluster.page(survivor, "/health")).status).to.equal(200);
            await pause(random.magnitude(20, 500));
          }
        });
        const returns = lost.map(async (name) => {
          await pause(random.magnitude(1, 5_000));
          cluster.launch(name);
          expect(await stopOf(name)).to.include(`--rejoin ${id}`);
          await pause(random.magnitude(1, 5_000));
          await rejoin(cluster, name, id);
        });
        await Promise.all([...writers, Promise.all(returns).then(() => (load.isOn = false))]);

        const client = await cluster.connect();
        expect(acknowledged).not.to.deep.equal([]);
        for (const key of acknowledged) expect(await client.get(key), key).not.to.equal(null);
        await backedUp(cluster);
        expect(await chosenBackup(cluster)).to.equal(id);
        await expectSound(cluster);
      }));

  it("are recovered and rejoined although their directories cannot be renamed, as in an image's layer", () =>
    simulate({ settings: AUTO }, async (cluster) => {
      expect(await put(cluster, "n1", "kept")).to.equal(true);
      await cluster.settled();
      for (const name of cluster.names) {
        cluster.kill(name);
        const { disk } = cluster.machine(name);
        const [rename, lower] = [disk.rename.bind(disk), disk.find("/data/groups/1")];
        disk.rename = (from, to) => {
          if (disk.find(from) === lower) throw Object.assign(new Error("a lower layer"), { code: "EXDEV" });
          return rename(from, to);
        };
      }
      const before = cluster.files("n2", "groups/1");
      await rejoin(cluster, "n1", await recover(cluster, "n2"));
      expect(await (await cluster.connect()).get("kept")).not.to.equal(null);
      const aside = cluster.files("n2", "groups").find((name) => name.startsWith("before-restore-"));
      expect(cluster.files("n2", `groups/${aside}/1`)).to.include.members(before);
    }));

  it("are told by a rejoined member, even of an earlier recovery, and remember it while nobody runs", () =>
    simulate({ settings: AUTO }, async (cluster) => {
      for (const name of cluster.names) cluster.kill(name);
      await rejoin(cluster, "n1", await recover(cluster, "n2"));
      for (const name of cluster.names) cluster.kill(name);
      const id = await recover(cluster, "n1");
      expect((await cluster.failureOf("n3")).message).to.include(`--rejoin ${id}`);
      cluster.kill("n1");
      cluster.machine("n3").losePower();
      expect(await cluster.failureOf("n3")).to.include({ code: "RECOVERED" });
      expect(await failure(recover(cluster, "n3"))).to.include({ code: "NEWER_SURVIVOR" });
    }));

  for (const advertises of ["its own", "the member's"])
    it(`are not stopped by a drill on a copy that advertises ${advertises} client address`, () =>
      simulate({ settings: AUTO }, async (cluster) => {
        await cluster.stop("n2");
        cluster.plan("copy", { name: "n2" }).disk = cluster.machine("n2").disk.copy();
        const initialCluster = `n1=${cluster.peer("n1")},n2=${cluster.peer("copy")},n3=${cluster.peer("n3")}`;
        const advertiseClient = cluster.endpoint(advertises === "its own" ? "copy" : "n2");
        cluster.configure("copy", { initialCluster, advertiseClient });
        // This attempt gives the members the copy's address, where they then look for n2.
        expect(await failure(recover(cluster, "copy"))).to.include({ code: "CLUSTER_LIVES" });
        const mend = isolate(cluster, "copy");
        await recover(cluster, "copy");
        mend();
        await pause(DIALLED_MS);
        for (const name of ["n1", "n3"]) expect(await put(cluster, name, "production")).to.equal(true);
        expect((await cluster.page("copy", "/health")).status).to.equal(200);

        // The copy also calls a member that has lost its disk, long before production replaces it.
        cluster.launch("n2");
        restartEmpty(cluster, "n3");
        await until("n3 serves", () => put(cluster, "n3", "production"), SLOWLY);
        expect((await cluster.status("n3")).clusterId).to.equal((await cluster.status("n1")).clusterId);
      }));

  it("join a survivor that has moved, if they come back empty and no other cluster calls them", () =>
    simulate({ settings: AUTO }, async (cluster) => {
      for (const name of cluster.names) cluster.kill(name);
      cluster.plan("moved", { name: "n2" }).disk = cluster.machine("n2").disk.copy();
      cluster.configure("moved", { initialCluster: `n2=${cluster.peer("moved")}` });
      const id = await recover(cluster, "moved");
      restartEmpty(cluster, "n1", "n3");
      for (const name of ["n1", "n3"]) {
        await until(`${name} serves`, () => put(cluster, name, "key"), SLOWLY);
        expect((await cluster.status(name)).clusterId).to.equal(id);
      }
    }));

  it("are not stopped by a copy to which a member's name leads by mistake", () =>
    simulate({ hasNames: true, settings: AUTO }, async (cluster) => {
      await cluster.stop("n2");
      const copy = cluster.plan("copy", {
        name: "n2",
        initialCluster: "n2=copy.test:7501",
        advertiseClient: "n2.test:7401",
      });
      copy.disk = cluster.machine("n2").disk.copy();
      const mend = isolate(cluster, "copy");
      await recover(cluster, "copy");
      mend();
      cluster.world.network.names.records.set("n2.test", copy.address);
      await pause(2 * DIALLED_MS);
      for (const name of ["n1", "n3"]) expect(await put(cluster, name, "production")).to.equal(true);
    }));

  for (const kept of ["recovered", "old"])
    it(`stop when a partition ends, and leave a backup that restores the ${kept} cluster if that is kept`, () =>
      simulate({ settings: { ...SHORT_PERIODS, ...AUTO } }, async (cluster) => {
        const stopOf = allowStops(cluster);
        const [lost, oldId] = [["n1", "n3"], (await cluster.leader()).clusterId ?? ""];
        await backedUp(cluster);
        for (const name of cluster.names) cluster.kill(name);
        await pause(1_000);
        const mend = isolate(cluster, "n2");
        const id = await recover(cluster, "n2");
        await finds(cluster, "n2");
        await pause(1_500);
        for (const name of lost) cluster.launch(name);
        await until("the old cluster serves", () => put(cluster, "n1", "old"), SLOWLY);
        for (const name of ["n1", "n2"]) await finds(cluster, name, "shared");
        await pause(1_500);
        mend();
        for (const name of lost) await stopOf(name);
        expect(await failure(chosenBackup(cluster))).to.include({ code: "BACKUP_AMBIGUOUS" });

        if (kept === "recovered") for (const name of lost) await rejoin(cluster, name, id);
        else {
          await cluster.stop("n2");
          for (const name of lost) cluster.machine(name).disk.remove("/data/recovered");
          await cluster.start(...lost);
          await (await cluster.connect()).members.replace("n2");
          await rejoin(cluster, "n2", oldId);
        }
        await allVote(cluster);
        await accept(cluster);
        await finds(cluster, "n2");
        expect(await chosenBackup(cluster)).to.equal(kept === "old" ? oldId : id);
        await expectSound(cluster);
        for (const key of ["recovered", "old"])
          expect(await restoredValue(cluster, null, key)).to.equal(key === kept ? "value" : null);
      }));

  it("take the survivor back beside a witness, wherever its --rejoin was killed", () =>
    simulate({ witnesses: 1, settings: AUTO }, async (cluster) => {
      const stopOf = allowStops(cluster);
      const { clusterId, members } = await cluster.leader();
      await cluster.stop("n2");
      const mend = isolate(cluster, "n2");
      await recover(cluster, "n2");
      mend();
      for (const name of ["n1", "n3"]) await stopOf(name);
      await cluster.stop("n2");
      for (const name of ["n1", "n3"]) cluster.machine(name).disk.remove("/data/recovered");
      await cluster.start("n1", "n3");

      const machine = cluster.machine("n2");
      const { disk } = machine;
      const undo = () =>
        cluster.onMachine("n2", (options) => cluster.product.rejoin(options, clusterId ?? ""));
      const killed: (typeof disk)[] = [];
      const rename = disk.rename.bind(disk);
      disk.rename = (...args) => (killed.push(disk.copy()), rename(...args));
      const oldFolder = cluster.files("n2").find((file) => file.startsWith("before-restore-")) ?? "";
      const oldLog = cluster.files("n2", `${oldFolder}/wal`);
      await undo();
      expect(killed.length).to.be.above(5);
      for (const left of killed) {
        machine.disk = left;
        await undo();
        expect(cluster.files("n2", "wal").filter((file) => file !== "LOCK")).to.have.members(oldLog);
        const folders = cluster.files("n2").filter((file) => /^before-restore-|^restoring/.test(file));
        expect(folders.filter((folder) => cluster.files("n2", folder).length > 0)).to.have.length(1);
      }
      machine.disk = cluster.world.random.pick(killed);
      cluster.launch("n2");
      await allVote(cluster);
      await cluster.converged();
      expect((await cluster.leader()).members).to.deep.equal(members);
      expect((await cluster.page("n2", "/kv/recovered")).status).to.equal(404);
    }));

  describe("while the survivor's data is put back", () => {
    /** Recovers on n2, and lets the old cluster go on. `killed` has n2's disk before each step of the undo. */
    async function undone(cluster: SimulatedCluster) {
      const oldId = (await cluster.leader()).clusterId ?? "";
      await cluster.stop("n2");
      const mend = isolate(cluster, "n2");
      const newId = await recover(cluster, "n2");
      await cluster.stop("n2");
      mend();
      const machine = cluster.machine("n2");
      const folder = cluster.files("n2").find((file) => file.startsWith("before-restore-")) ?? "";
      const log = cluster.files("n2", `${folder}/wal`);
      const join = (id = oldId) => cluster.onMachine("n2", (options) => cluster.product.rejoin(options, id));
      const { disk } = machine;
      const killed: (typeof disk)[] = [];
      const rename = disk.rename.bind(disk);
      disk.rename = (...args) => (killed.push(disk.copy()), rename(...args), void killed.push(disk.copy()));
      await join();
      return { folder, join, killed, log, machine, newId };
    }

    it("no other command moves it, and no silence gives it up", () =>
      simulate({ settings: AUTO }, async (cluster) => {
        const { folder, join, killed, log, machine, newId } = await undone(cluster);
        const refusals = new Set<unknown>();
        const mend = isolate(cluster, "n2");
        for (const left of killed) {
          machine.disk = left;
          if (cluster.files("n2").includes("node.json")) continue;
          if (cluster.files("n2", "restoring").includes("putting-back")) {
            expect(await failure(join("0".repeat(32)))).to.include({ code: "UNFINISHED" });
            refusals.add((await failure(join(newId))).message.includes("--rejoin"));
          } else refusals.add(await codeOf(join()));
        }
        expect([...refusals]).to.have.members([true, "NOT_RECOVERED"]);
        mend();
        for (const left of killed) {
          machine.disk = left;
          await join();
          expect(cluster.files("n2", "wal").filter((file) => file !== "LOCK")).to.have.members(log);
          expect(cluster.files("n2")).not.to.include(folder).and.not.to.include("restoring");
        }
        expect((await failure(join())).message).to.include("just start it");
      }));

    it("a log that is missing, or on another disk, is refused and nothing is deleted", () =>
      simulate({ settings: AUTO }, async (cluster) => {
        const { folder, join, killed, log, machine } = await undone(cluster);
        const [whole = machine.disk] = killed;
        machine.disk = whole.copy();
        for (const file of log) machine.disk.remove(`/data/${folder}/wal/${file}`);
        expect(await codeOf(join())).to.equal("NO_DATA");
        expect(cluster.files("n2")).to.include("node.json");
        machine.disk = whole;
        const rename = whole.rename.bind(whole);
        whole.rename = (from, to) => {
          if (to.startsWith("/data/wal/")) throw Object.assign(new Error("another disk"), { code: "EXDEV" });
          return rename(from, to);
        };
        expect((await failure(join())).message).to.include("is on another disk");
        expect(cluster.files("n2", `${folder}/wal`)).to.have.members(log);
      }));
  });

  for (const auto of [true, false])
    it(`return again after they were rolled back to a time before the recovery, with auto ${auto}`, () =>
      simulate({ settings: { ...AUTO, auto } }, async (cluster) => {
        for (const name of cluster.names) cluster.kill(name);
        const rolledBack = cluster.machine("n1").disk.copy();
        const id = await recover(cluster, "n2");
        for (const name of ["n1", "n3"]) await rejoin(cluster, name, id);
        cluster.kill("n1");
        cluster.machine("n1").disk = rolledBack;
        expect((await cluster.failureOf("n1")).message).to.include(`--rejoin ${id}`);
        expect((await failure(rejoin(cluster, "n1", "0".repeat(32)))).message).to.include("check the id");
        if (!auto) {
          expect((await failure(rejoin(cluster, "n1", id))).message).to.include("`raftkv member replace n1`");
          await (await cluster.connect()).members.replace("n1");
        }
        await rejoin(cluster, "n1", id);
      }));

  it("hold the log format back while their version is unknown (F10)", () => {
    const older = { logFormat: LOG_FORMAT - 1 };
    return simulate({ settings: AUTO, partsOf: { n1: older, n3: older } }, async (cluster) => {
      for (const name of cluster.names) cluster.kill(name);
      const id = await recover(cluster, "n2");
      await pause(DIALLED_MS);
      expect((await cluster.status("n2")).logFormat).to.equal(older.logFormat);
      for (const name of ["n1", "n3"]) await rejoin(cluster, name, id);
      cluster.partsOf.clear();
      for (const name of ["n1", "n3"]) await cluster.stop(name).then(() => cluster.start(name));
      await until("the format rises", async () => (await cluster.leader()).logFormat === LOG_FORMAT, SLOWLY);
    });
  });

  it("are reported as another cluster only while they go on running", () =>
    simulate({ settings: AUTO }, async (cluster) => {
      await cluster.stop("n2");
      // The old nodes believe nothing that comes from n2's former address.
      await (await cluster.connect()).members.update("n2", { peer: "10.0.0.99:7501" });
      const mend = isolate(cluster, "n2");
      await recover(cluster, "n2");
      mend();
      const reported = async () => (await cluster.status("n2")).foreignMembers?.length;
      await until("both are reported", async () => (await reported()) === 2, SLOWLY);
      for (const name of ["n1", "n3"]) cluster.kill(name);
      await until("neither is reported", async () => (await reported()) === 0, SLOWLY);
    }));
});
