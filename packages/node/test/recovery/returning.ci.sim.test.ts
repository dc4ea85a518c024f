// The machines of a lost majority come back with their disks, and start their nodes by themselves.
import { failure, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { choose } from "../../dist/backup/replay/catalog.js";
import { AUTO, SLOWLY, allVote, restartEmpty } from "../support/auto-cluster.js";
import { accept, finds } from "../support/promised-backup.js";
import { SHORT_PERIODS, backedUp, expectSound, restoredValue } from "../support/simulated-backup.js";

const QUIET = { onSurvey: () => undefined, onProgress: () => undefined };
const PLAIN = { environment: {}, force: false, withoutBackup: false, logFrom: null };
/** Every node has dialled every address that it knows by then. */
const DIALLED_MS = 5_000;

/** Recovers on a stopped node, and returns the new cluster's id once that node serves. */
async function recover(cluster: SimulatedCluster, name: string): Promise<string> {
  const { record } = await cluster.onMachine(name, (options) =>
    cluster.product.recover({ ...PLAIN, options }, QUIET),
  );
  cluster.launch(name);
  await until(`${name} serves`, () => put(cluster, name, "recovered"), SLOWLY);
  return record.clusterId ?? "";
}

async function rejoin(cluster: SimulatedCluster, name: string, id: string): Promise<void> {
  await cluster.onMachine(name, (options) => cluster.product.rejoin(options, id));
  cluster.launch(name);
  await until(`${name} votes`, async () => (await cluster.page(name, "/voting")).status === 200, SLOWLY);
}

/** Writes over HTTP, which knows no cluster id, and returns whether the write was acknowledged. */
function put(cluster: SimulatedCluster, name: string, key: string): Promise<boolean> {
  return cluster.request(name, `PUT /kv/${key}`, {}, "value").then(
    ({ status }) => status < 300,
    () => false,
  );
}

/** Lets nodes end with RECOVERED, and returns a function that waits for such an end and gives its message. */
function allowStops(cluster: SimulatedCluster): (name: string) => Promise<string> {
  const messages = new Map<string, string>();
  cluster.onFailed = (name, error) => {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "RECOVERED") messages.set(name, message);
    else cluster.world.fail(error);
  };
  return (name) => until(`${name} stops`, () => messages.get(name) ?? null, SLOWLY);
}

function isolate(cluster: SimulatedCluster, name: string): () => void {
  const mends = cluster.others(name).flatMap((other) => [cluster.cut(name, other), cluster.cut(other, name)]);
  return () => mends.forEach((mend) => mend());
}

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
});
