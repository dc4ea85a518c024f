// A majority is destroyed, and the survivors are recovered as the manual says. Each write has a key of its own, and its
// revision stands for a fencing token.
import { failure, until } from "@raftkv/kit";
import { CLUSTER_FILE, ROOMY_BYTES, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { AUTO, SLOWLY, allVote } from "../support/auto-cluster.js";
import { SHORT_LOG, SHORT_PERIODS, backedUp, expectSound } from "../support/simulated-backup.js";

const { backupTo: _, backupKeyFile: __, ...WITHOUT_BACKUP } = SHORT_PERIODS;
const QUIET = { onSurvey: () => undefined, onProgress: () => undefined };
const PLAIN = { environment: {}, force: false, withoutBackup: false, logFrom: null as string | null };

type Acknowledged = Map<string, number>;

function recover(cluster: SimulatedCluster, name: string, more: Partial<typeof PLAIN> = {}) {
  return cluster.onMachine(name, (options) => cluster.product.recover({ ...PLAIN, options, ...more }, QUIET));
}

function look(cluster: SimulatedCluster, name: string) {
  return cluster.onMachine(name, (options) =>
    cluster.product.withSurvey({ ...PLAIN, options }, (survey) => survey),
  );
}

async function write(cluster: SimulatedCluster, keys: readonly string[]): Promise<Acknowledged> {
  const client = await cluster.connect();
  const acknowledged: Acknowledged = new Map();
  for (const key of keys) acknowledged.set(key, (await client.put(key, "value")).revision);
  await client.close();
  return acknowledged;
}

/** Starts the recovered node, and expects the keys, and a revision above all that were given out. */
async function expectRecovered(
  cluster: SimulatedCluster,
  name: string,
  keys: Iterable<string>,
  acknowledged: Acknowledged,
) {
  cluster.launch(name);
  const client = await until(
    "the node serves",
    () => cluster.connect({ endpoints: [cluster.endpoint(name)] }),
    SLOWLY,
  );
  for (const key of keys) expect((await client.get(key))?.modRevision, key).to.equal(acknowledged.get(key));
  expect((await client.put("next", "value")).revision).to.be.above(Math.max(...acknowledged.values()) + 1e9);
  await client.close();
}

/** Returns the bytes of every file, so that two calls show whether anything has changed. */
function contentsOf(cluster: SimulatedCluster, name: string): string[] {
  const paths = cluster.machine(name).disk.paths("/data");
  return paths.map((path) => `${path} ${cluster.read(name, path.slice("/data/".length))}`);
}

/** Writes "early", and "late" while n2 is down. Then it stops all nodes, and destroys the others than `survivors`. */
async function leaveBehind(cluster: SimulatedCluster, ...survivors: string[]): Promise<Acknowledged> {
  const hasBackup = cluster.settings.get("n2")?.backupTo !== undefined;
  const early = await write(cluster, ["early"]);
  if (hasBackup) await backedUp(cluster);
  await cluster.settled();
  await cluster.stop("n2");
  const late = await write(cluster, ["late"]);
  if (hasBackup) await backedUp(cluster);
  await cluster.settled();
  await pause(100);
  for (const name of cluster.names) cluster[survivors.includes(name) ? "kill" : "wipe"](name);
  return new Map([...early, ...late]);
}

/** Destroys all but the survivors under load. Returns the writes that were acknowledged without being sent again. */
async function destroyUnderLoad(
  cluster: SimulatedCluster,
  survivors: readonly string[],
): Promise<Acknowledged> {
  const { backup, world } = cluster;
  const random = world.random.fork();
  const acknowledged = await write(cluster, ["first"]);
  const client = await cluster.connect({ timeoutMs: 2_000 });
  const load = { isOn: true };
  const writers = ["a", "b", "c"].map(async (writer) => {
    for (let count = 0; load.isOn; count += 1) {
      const [key, sentMs] = [`<${writer}/${count}>`, world.nowMs];
      const result = await client.put(key, "value").catch(() => null);
      if (result !== null && world.nowMs - sentMs < 300) acknowledged.set(key, result.revision);
      await pause(random.magnitude(1, 100));
    }
  });
  // Each survivor, and the backup, may fall behind at a moment of its own, and the leader may change meanwhile.
  const mends: (() => void)[] = [];
  for (const fault of random.shuffled([...survivors, "backup", "election"])) {
    await pause(random.magnitude(10, 600));
    if (random.chance(0.3)) continue;
    if (fault === "election") await client.members.transferLeadership().catch(() => undefined);
    else if (fault === "backup") mends.push(backup.bucket.impair({ kind: "fails" }));
    else
      for (const other of cluster.others(fault))
        mends.push(cluster.cut(other, fault), cluster.cut(fault, other));
  }
  await pause(random.magnitude(1, 2_000));
  for (const name of cluster.names) if (!survivors.includes(name)) cluster.wipe(name);
  load.isOn = false;
  await Promise.all(writers);
  await client.close();
  for (const mend of mends) mend();
  await pause(2_000);
  return acknowledged;
}

/** Returns the last acknowledged revision whose key is among the bytes of a survivor's log, or that it has applied. */
async function lastHeldBy(
  cluster: SimulatedCluster,
  name: string,
  acknowledged: Acknowledged,
): Promise<number> {
  const bytes = cluster
    .files(name, "wal")
    .map((file) => cluster.read(name, `wal/${file}`))
    .join();
  const logged = [...acknowledged].flatMap(([key, revision]) => (bytes.includes(key) ? revision : []));
  return Math.max((await cluster.status(name)).revision ?? 0, ...logged);
}

describe("raftkv recover (R37)", () => {
  for (const [nodes, hasBackup] of [
    [3, true],
    [3, false],
    [5, true],
    [5, false],
  ] as const)
    it(`keeps every acknowledged write that is left of ${nodes} nodes ${hasBackup ? "and" : "without"} a backup, and all return${nodes === 3 ? "" : " @long"}`, () =>
      simulate(
        {
          nodes,
          settings: {
            ...(hasBackup ? SHORT_PERIODS : WITHOUT_BACKUP),
            ...SHORT_LOG,
            ...AUTO,
            clusterFile: CLUSTER_FILE,
          },
        },
        async (cluster) => {
          const survivors = cluster.world.random
            .fork()
            .shuffled(cluster.names)
            .slice(0, (nodes - 1) / 2);
          if (hasBackup) await backedUp(cluster);
          const acknowledged = await destroyUnderLoad(cluster, survivors);
          let held = hasBackup ? ((await cluster.backup.latest()).periods.at(-1)?.to.revision ?? 0) : 0;
          for (const name of survivors) held = Math.max(held, await lastHeldBy(cluster, name, acknowledged));

          let [chosen, other] = survivors as [string, string?];
          await cluster.stop(chosen);
          const { obstacle } = await look(cluster, chosen);
          if (obstacle !== null && other !== undefined) {
            expect(obstacle.message).to.include(`${other} has a newer log`);
            cluster.launch(chosen);
            await cluster.stop(other);
            [chosen, other] = [other, chosen];
          }
          const { record } = await recover(cluster, chosen);
          cluster.onFailed = (name, error) =>
            expect({ name, error }).to.nested.include({ name: other, "error.code": "RECOVERED" });
          const kept = [...acknowledged].flatMap(([key, revision]) => (revision <= held ? key : []));
          await expectRecovered(cluster, chosen, kept, acknowledged);

          if (other !== undefined) {
            await cluster.stop(other);
            await cluster.onMachine(other, (options) =>
              cluster.product.rejoin(options, record.clusterId ?? ""),
            );
          }
          for (const name of cluster.others(chosen)) cluster.launch(name);
          await allVote(cluster);
          const states = (await cluster.converged()).map(
            ({ clusterId, stateHash }) => `${clusterId} ${stateHash}`,
          );
          expect(new Set(states).size).to.equal(1);
          if (!hasBackup) return;
          await backedUp(cluster);
          await expectSound(cluster);
        },
      ));

  it("changes nothing by its look, and says that the backup is newer, and when the last write was", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const wallMs = (): number => cluster.driver.machine.wallMs(cluster.world.nowMs);
      await pause(5_000);
      const fromMs = wallMs();
      await leaveBehind(cluster, "n2");
      const [toMs, before] = [wallMs(), contentsOf(cluster, "n2")];
      const { lastWrite, newest, obstacle } = await look(cluster, "n2");
      expect({ newest, obstacle }).to.deep.equal({ newest: null, obstacle: null });
      expect(lastWrite.isEarlier).to.equal(false);
      expect(lastWrite.timeMs).to.be.within(fromMs, toMs);
      expect(contentsOf(cluster, "n2")).to.deep.equal(before);
    }));

  it("finishes when it is run again, wherever it was killed, and keeps the old data in one place", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const acknowledged = await leaveBehind(cluster, "n2");
      const machine = cluster.machine("n2");
      const { disk } = machine;
      const oldLog = cluster.files("n2", "wal").filter((file) => file.endsWith(".wal"));
      // A copy of the disk before each change of a directory is what a kill at that moment leaves.
      const killed: (typeof disk)[] = [];
      for (const step of ["link", "remove", "rename"] as const) {
        const change = disk[step].bind(disk) as (...args: unknown[]) => void;
        disk[step] = (...args: unknown[]) => (killed.push(disk.copy()), change(...args));
      }
      await recover(cluster, "n2");
      expect(killed.length).to.be.above(20);
      const objects = [...cluster.backup.bucket.objects.keys()];
      for (const left of [...killed, disk.copy()]) {
        machine.disk = left;
        await recover(cluster, "n2");
        machine.losePower();
        const aside = cluster
          .files("n2")
          .filter((file) => file.startsWith("before-restore-") && cluster.files("n2", file).length > 0);
        expect(aside).to.have.length(1);
        expect(cluster.files("n2", aside[0])).to.include.members(["node.json", "groups"]);
        expect(cluster.files("n2", `${aside[0]}/wal`)).to.have.members(oldLog);
        const endFault = cluster.backup.bucket.impair({ kind: "fails" });
        await expectRecovered(cluster, "n2", acknowledged.keys(), acknowledged);
        cluster.kill("n2");
        endFault();
      }
      expect([...cluster.backup.bucket.objects.keys()]).to.deep.equal(objects);
    }));

  it("leaves the old node whole if the disk fills, and finishes once there is room", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const acknowledged = await leaveBehind(cluster, "n2");
      const { disk } = cluster.machine("n2");
      const record = cluster.read("n2", "node.json");
      let failures = 0;
      for (
        disk.capacityBytes = disk.root.size;
        await recover(cluster, "n2").then(
          () => false,
          () => true,
        );
        failures += 1
      ) {
        expect(cluster.read("n2", "node.json") ?? record).to.equal(record);
        disk.capacityBytes += 300 * 2 ** failures;
      }
      expect(failures).to.be.above(1);
      disk.capacityBytes = ROOMY_BYTES;
      await expectRecovered(cluster, "n2", acknowledged.keys(), acknowledged);
    }));

  it("refuses while the survivor and those that answer are a majority", () =>
    simulate({}, async (cluster) => {
      cluster.wipe("n1");
      await cluster.stop("n2");
      const record = cluster.read("n2", "node.json");
      expect(await failure(recover(cluster, "n2"))).to.include({ code: "CLUSTER_LIVES" });
      expect(cluster.read("n2", "node.json")).to.equal(record);
    }));

  it("refuses while a majority that it cannot reach writes to the backup", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      await backedUp(cluster);
      await cluster.stop("n2");
      for (const other of cluster.others("n2")) cluster.cut("n2", other);
      const refusal = failure(recover(cluster, "n2"));
      await pause(1_000);
      await write(cluster, ["alive"]);
      expect((await refusal).message).to.include("still writes to its backup");
    }));

  it("gives up a backup that cannot be read only if it is told to", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const acknowledged = await leaveBehind(cluster, "n2");
      cluster.backup.bucket.objects.clear();
      expect(await failure(recover(cluster, "n2"))).to.include({ code: "BACKUP_MISSING" });
      await recover(cluster, "n2", { withoutBackup: true });
      await expectRecovered(cluster, "n2", ["early"], acknowledged);
    }));

  it("takes the writes that only a witness holds from a copy of its data", () =>
    simulate({ nodes: 5, witnesses: 1, settings: WITHOUT_BACKUP }, async (cluster) => {
      const acknowledged = await leaveBehind(cluster, "n2", "n5");
      cluster.launch("n5");
      const refusal = await failure(recover(cluster, "n2"));
      expect(refusal).to.include({ code: "NEWER_SURVIVOR" });
      expect(refusal.message).to.include("--log-from");
      await cluster.stop("n5");
      cluster.machine("n2").disk.link(cluster.machine("n5").disk.copy().get("/data"), "/copy");
      await recover(cluster, "n2", { logFrom: "/copy" });
      await expectRecovered(cluster, "n2", acknowledged.keys(), acknowledged);
    }));

  it("drops a recovered cluster that was lost too only if it is told to, and repeats none of its tokens", () =>
    simulate({ nodes: 5, settings: SHORT_PERIODS }, async (cluster) => {
      const acknowledged = await leaveBehind(cluster, "n2", "n3");
      await recover(cluster, "n3");
      await expectRecovered(cluster, "n3", acknowledged.keys(), acknowledged);
      await backedUp(cluster);
      const { revision } = await cluster.status("n3");
      cluster.wipe("n3");
      await pause(1_000);
      expect((await failure(recover(cluster, "n2"))).message).to.include("has written to the backup since");
      await recover(cluster, "n2", { withoutBackup: true });
      await expectRecovered(cluster, "n2", ["early"], acknowledged);
      expect((await cluster.status("n2")).revision).to.be.above((revision ?? Infinity) + 100_000);
    }));

  it("repeats no token of a cluster that was recovered after it, but started before it (B9)", () =>
    simulate({ nodes: 5, settings: WITHOUT_BACKUP }, async (cluster) => {
      const acknowledged = await leaveBehind(cluster, "n2", "n3");
      await recover(cluster, "n2");
      await pause(1_000);
      await recover(cluster, "n3");
      await expectRecovered(cluster, "n3", acknowledged.keys(), acknowledged);
      const { revision } = await cluster.status("n3");
      cluster.wipe("n3");
      await pause(1_000);
      await expectRecovered(cluster, "n2", ["early"], acknowledged);
      expect((await cluster.status("n2")).revision).to.be.above(revision);
    }));

  it("tells a member that turns up later that its log has more than was kept", () =>
    simulate({ settings: WITHOUT_BACKUP }, async (cluster) => {
      const acknowledged = await leaveBehind(cluster, "n1", "n2", "n3");
      const { clusterId } = (await recover(cluster, "n2")).record;
      await expectRecovered(cluster, "n2", ["early"], acknowledged);
      const result = await cluster.onMachine("n3", (options) =>
        cluster.product.rejoin(options, clusterId ?? ""),
      );
      expect(result.isAhead).to.equal(true);
    }));

  it("makes no second cluster beside a recovered one, and sets no data aside for a wrong id", () =>
    simulate({ nodes: 5, settings: WITHOUT_BACKUP }, async (cluster) => {
      const acknowledged = await leaveBehind(cluster, "n2", "n3");
      const { record } = await recover(cluster, "n3");
      await expectRecovered(cluster, "n3", acknowledged.keys(), acknowledged);
      expect((await failure(recover(cluster, "n2"))).message).to.include(`--rejoin ${record.clusterId}`);
      const rejoin = (id: string) =>
        cluster.onMachine("n2", (options) => cluster.product.rejoin(options, id));
      for (const id of ["0".repeat(32), record.restored?.recovers ?? ""])
        expect(await failure(rejoin(id))).to.include({ code: "NOT_RECOVERED" });
      const { aside, isAhead } = await rejoin(record.clusterId ?? "");
      expect(aside).to.include("before-restore-");
      expect(isAhead).to.equal(false);
      expect(await rejoin(record.clusterId ?? "")).to.include({ aside: null });
      cluster.launch("n2");
      await until("n2 votes", async () => (await cluster.page("n2", "/voting")).status === 200, SLOWLY);
    }));
});
