import { failure, until } from "@raftkv/kit";
import { DATA_DIR, File, pause, simulate } from "@raftkv/kit/sim";
import type { LevelRecords, SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { expectEqual, outrunStopped, putMany } from "../../support/simulated.js";

const SETTINGS = { checkpointEntries: 50, checkpointIntervalMs: 100, logKeepEntries: 10 };
const GROUP = `${DATA_DIR}/groups/1`;

const pathsOf = (cluster: SimulatedCluster, name: string): string[] =>
  cluster.machine(name).disk.paths(GROUP);
const isMarked = (cluster: SimulatedCluster, name: string): boolean =>
  pathsOf(cluster, name).some((path) => path.endsWith("/unverified"));

/** Collects the log lines that match, each as its node's name. */
function whoSays(cluster: SimulatedCluster, pattern: RegExp): string[] {
  const names: string[] = [];
  const { world } = cluster;
  const { onLine } = world;
  world.onLine = (line) => {
    if (pattern.test(line.text)) names.push(line.source);
    onLine(line);
  };
  return names;
}

async function leaveBehind(cluster: SimulatedCluster, name: string): Promise<void> {
  await putMany(cluster, 100, 1_200);
  await cluster.stop(name);
  await outrunStopped(cluster);
}

/** Marks a stopped member's store as a copy, whose mark cannot be removed until the returned function is called. */
function keepUnverified(cluster: SimulatedCluster, name: string): () => void {
  const { disk } = cluster.machine(name);
  const store = cluster.files(name, "groups/1").find((file) => file.startsWith("store-"));
  disk.link(new File(), `${GROUP}/${store}/unverified`);
  const remove = disk.remove.bind(disk);
  disk.remove = (path) => (path.endsWith("/unverified") ? expect.fail("EIO") : remove(path));
  return () => void (disk.remove = remove);
}

/** Waits until all members hold the same data, in one verified store each and no other file. */
async function expectWhole(cluster: SimulatedCluster): Promise<void> {
  await expectEqual(cluster, await putMany(cluster, 1));
  for (const name of cluster.names) {
    const others = (): string[] =>
      cluster.files(name, "groups/1").filter((file) => !/^(checkpoint|running)$/.test(file));
    await until(`${name} has one verified store`, () => others().length === 1 && !isMarked(cluster, name));
  }
}

const DAMAGES: Readonly<Record<string, (cluster: SimulatedCluster, name: string) => void>> = {
  "a record of the history": (cluster, name) => {
    const { disk } = cluster.machine(name);
    const store = cluster.files(name, "groups/1").find((file) => file.startsWith("store-"));
    const { records } = disk.directory(`${GROUP}/${store}`).attachment as LevelRecords;
    const value = records.find(([, bytes]) => bytes.length > 1_000)?.[1] as Buffer;
    value.writeUInt8(value.readUInt8(500) ^ 1, 500);
  },
  "a sorted table's footer": (cluster, name) => {
    for (const path of pathsOf(cluster, name).filter((one) => one.endsWith(".table"))) {
      const file = cluster.machine(name).disk.get(path) as File;
      file.flip(file.size - 1, 0);
    }
  },
};

describe("a snapshot that copies files (S22)", () => {
  for (const [what, damage] of Object.entries(DAMAGES))
    it(`lets both members heal if ${what} was damaged at the sender, who no longer leads`, () =>
      simulate({ settings: SETTINGS }, async (cluster, { name: sender }) => {
        const [receiver = "", other = ""] = cluster.others(sender);
        await leaveBehind(cluster, receiver);
        const healed = whoSays(cluster, /the store is whole again/);
        const receiving = whoSays(cluster, /receiving a snapshot of/);
        // A last checkpoint could otherwise merge the damaged tables away.
        await pause(300);
        damage(cluster, sender);
        cluster.machine(receiver).disk.syncMs = 100;
        cluster.launch(receiver);
        await until("the files are on their way", () => receiving.length > 0, { everyMs: 1 });
        // The receiver would first ask the leader for records, which would reveal the damage too.
        await (await cluster.connect()).members.transferLeadership({ to: other });
        await until("both have healed", () => healed.includes(sender) && healed.includes(receiver));
        expect(healed).to.not.include(other);
        await expectWhole(cluster);
      }));

  it("is verified after a restart, and until then is reported, is not sent on, and keeps the others from leaving", () =>
    simulate({ settings: SETTINGS }, async (cluster, { name: first }) => {
      const [second = "", third = ""] = cluster.others(first);
      await leaveBehind(cluster, second);
      const senders = whoSays(cluster, /sending a snapshot .*, as files/);
      const verified = whoSays(cluster, /verified the store's files/);
      await cluster.start(second);
      await expectWhole(cluster);
      expect([senders, verified]).to.deep.equal([[first], [second]]);

      await cluster.stop(second);
      const letVerify = keepUnverified(cluster, second);
      await cluster.start(second);
      expect(await cluster.status(second)).to.include({ unverified: true, voting: true });
      await (await cluster.connect()).members.transferLeadership({ to: second });
      await leaveBehind(cluster, third);
      await cluster.start(third);
      const client = await cluster.connect();
      const refusal = await failure(client.members.remove(first, { timeoutMs: 1_000 }));
      expect(refusal.message).to.include(`until ${second} reports a verified store`);
      // A report that takes a second must count too.
      await client.members.transferLeadership({ to: third });
      const [from, to] = [cluster.machine(second), cluster.machine(third)];
      const mend = cluster.world.network.impair({ from, to, lane: "snapshot", delayMs: 1_000 });
      await failure(client.members.remove(first, { timeoutMs: 3_000 }));
      mend();
      expect((await client.members.list()).map(({ name }) => name)).to.include(first);
      expect(await cluster.metric(third, "raftkv_snapshots_received_total")).to.equal(1);
      expect(senders).to.deep.equal([first]);
      letVerify();
      await cluster.stop(second);
      await cluster.start(second);
      await expectWhole(cluster);
      expect(verified).to.deep.equal([second, second]);
    }));

  it("is reported as unverified without a break, from before its installation until its verification", () =>
    simulate({ settings: SETTINGS }, async (cluster, { name: sender }) => {
      const [receiver = ""] = cluster.others(sender);
      await leaveBehind(cluster, receiver);
      const installed = whoSays(cluster, /info: installed a snapshot/);
      cluster.machine(receiver).disk.syncMs = 100;
      cluster.launch(receiver);
      await until("the files have arrived", () => isMarked(cluster, receiver), { everyMs: 20 });
      expect(installed).to.deep.equal([]);
      const isOver = async (): Promise<boolean> => (await cluster.status(receiver))?.unverified !== true;
      await until("the report ends", isOver, { everyMs: 20 });
      expect([isMarked(cluster, receiver), installed]).to.deep.equal([false, [receiver]]);
    }));

  it("keeps no member from leaving merely because another one's report is late", () =>
    simulate({ settings: SETTINGS }, async (cluster, { name: leader }) => {
      const [silent = "", leaving = ""] = cluster.others(leader);
      const client = await cluster.connect();
      cluster.cut(silent, leader, "snapshot");
      await client.members.remove(leaving);
      expect((await client.members.list()).map(({ name }) => name)).to.have.members([leader, silent]);
    }));

  it("keeps a member from leaving before its first file, unless a distant one has a spare store", () =>
    simulate({ nodes: 4, settings: SETTINGS }, async (cluster, { name: leader }) => {
      const [receiver = "", distant = "", leaving = ""] = cluster.others(leader);
      await leaveBehind(cluster, receiver);
      const [from, to] = [cluster.machine(distant), cluster.machine(leader)];
      cluster.cut(receiver, leader, "snapshot");
      cluster.world.network.impair({ from, to, lane: "snapshot", delayMs: 1_000 });
      cluster.launch(receiver);
      const client = await cluster.connect({ endpoints: [cluster.endpoint(leader)] });
      await until("the receiver answers the leader", async () =>
        (await client.members.list()).some(({ alive, name }) => name === receiver && alive),
      );
      await client.members.remove(leaving);
      await failure(client.members.remove(distant, { timeoutMs: 5_000 }));
      expect((await client.members.list()).map(({ name }) => name)).to.include(distant);
    }));

  for (const holdsCopy of [false, true])
    it(`keeps ${holdsCopy ? "a" : "no"} member from leaving if ${holdsCopy ? "its holder gets" : "it goes as"} records`, () => {
      const settings = { ...SETTINGS, maxHealings: 0, snapshotBytesPerSecond: 65_536 };
      return simulate({ nodes: 4, witnesses: 1, settings }, async (cluster, { name: leader }) => {
        const client = await cluster.connect({ endpoints: [cluster.endpoint(leader)] });
        const others = (await client.members.list()).filter(
          ({ name, witness }) => name !== leader && !witness,
        );
        const [receiver = "", leaving = ""] = others.map(({ name }) => name);
        const { lastIndex } = await cluster.settled();
        await cluster.stop(receiver);
        if (holdsCopy) keepUnverified(cluster, receiver);
        await until("the leader's log begins after the receiver's", async () => {
          await putMany(cluster, 100, 1_200);
          return (await cluster.metric(leader, "raftkv_raft_first_index")) > lastIndex + 1;
        });
        const senders = whoSays(cluster, /sending a snapshot of index \d+ to \w+$/);
        const installed = whoSays(cluster, /info: installed a snapshot/);
        cluster.launch(receiver);
        await until("the records are on their way", () => senders.length > 0, { everyMs: 1 });
        const removal = client.members.remove(leaving, { timeoutMs: 1_000 });
        if (holdsCopy) expect((await failure(removal)).message).to.include(`until ${receiver} reports`);
        else await removal;
        expect([others.length, installed]).to.deep.equal([2, []]);
      });
    });

  it("keeps a member from leaving if its holder falls silent between the two polls", () =>
    simulate({ nodes: 4, settings: SETTINGS }, async (cluster, { name: leader }) => {
      const [holder = "", silent = "", leaving = ""] = cluster.others(leader);
      await cluster.stop(holder);
      keepUnverified(cluster, holder);
      await cluster.start(holder);
      const client = await cluster.connect({ endpoints: [cluster.endpoint(leader)] });
      await client.members.list();
      cluster.cut(silent, leader, "snapshot");
      cluster.world.at(cluster.world.nowMs + 200, () => cluster.cut(holder, leader, "snapshot"));
      await failure(client.members.remove(leaving, { timeoutMs: 2_600 }));
      expect((await client.members.list()).map(({ name }) => name)).to.include(leaving);
    }));

  it("is reported while it stands still, until appends have made it needless", () => {
    const settings = { ...SETTINGS, snapshotBytesPerSecond: 65_536, snapshotIdleMs: 3_000 };
    return simulate({ settings }, async (cluster, { name: sender }) => {
      const [receiver = "", other = ""] = cluster.others(sender);
      cluster.configure(other, { logKeepEntries: 100_000 });
      await cluster.stop(other);
      await cluster.start(other);
      const { lastIndex } = await cluster.settled();
      await cluster.stop(receiver);
      await until("the sender's log begins after the receiver's", async () => {
        await putMany(cluster, 100, 1_200);
        return (await cluster.metric(sender, "raftkv_raft_first_index")) > lastIndex + 1;
      });
      cluster.launch(receiver);
      const isReported = async () => (await cluster.status(receiver))?.unverified === true;
      await until("the files are on their way", isReported, { everyMs: 1 });
      cluster.cut(sender, receiver, "snapshot");
      await pause(4_000);
      expect(await isReported()).to.equal(true);
      await (await cluster.connect()).members.transferLeadership({ to: other });
      const revision = await putMany(cluster, 1);
      await until("it has caught up", async () => (await cluster.status(receiver)).revision === revision);
      expect(await isReported()).to.equal(false);
      expect(await cluster.metric(receiver, "raftkv_snapshots_received_total")).to.equal(0);
    });
  });

  it("makes its damaged sender heal, also if that was down while the receiver healed", () =>
    simulate({ settings: SETTINGS }, async (cluster, { name: sender }) => {
      const [receiver = ""] = cluster.others(sender);
      await leaveBehind(cluster, receiver);
      const healed = whoSays(cluster, /the store is whole again/);
      const installed = whoSays(cluster, /info: installed a snapshot/);
      await pause(300);
      DAMAGES["a record of the history"]?.(cluster, sender);
      cluster.launch(receiver);
      await until("the copy is installed", () => installed.length > 0, { everyMs: 0.1 });
      cluster.kill(sender);
      await until("the receiver has healed", () => healed.includes(receiver));
      await pause(1_000);
      cluster.launch(sender);
      await until("the sender has healed", () => healed.includes(sender));
    }));

  it("does not replace a store that may be the last intact one", () =>
    simulate({ settings: SETTINGS }, async (cluster, { name: sender }) => {
      const [receiver = "", other = ""] = cluster.others(sender);
      await leaveBehind(cluster, receiver);
      const senders = whoSays(cluster, /sending a snapshot of index \d+ to \w+$/);
      cluster.kill(other);
      await cluster.start(receiver);
      expect(senders).to.deep.equal([sender]);
    }));

  it("is not taken by a member that would not heal", () =>
    simulate({ settings: { ...SETTINGS, maxHealings: 0 } }, async (cluster, { name: sender }) => {
      const [receiver = ""] = cluster.others(sender);
      await leaveBehind(cluster, receiver);
      const senders = whoSays(cluster, /sending a snapshot of index \d+ to \w+$/);
      await cluster.start(receiver);
      expect(senders).to.deep.equal([sender]);
    }));

  for (const side of ["receiver", "sender"] as const)
    for (const stride of [13, 1])
      it(`leaves the old store or the new one if the ${side} loses power at any sync${stride === 1 ? " @long" : ""}`, async () => {
        for (let [step, hasStruck] = [stride >> 1, true]; hasStruck; step += stride) {
          hasStruck = false;
          await simulate({ settings: SETTINGS }, async (cluster, { name: sender }) => {
            const [receiver = ""] = cluster.others(sender);
            await leaveBehind(cluster, receiver);
            const victim = cluster.machine(side === "sender" ? sender : receiver);
            const receiving = whoSays(cluster, /receiving a snapshot of/);
            const verified = whoSays(cluster, /verified the store's files/);
            const damaged = whoSays(cluster, /has stopped serving/);
            let syncs = 0;
            cluster.machine(receiver).disk.onSync = () => {
              if (receiving.length === 0 || verified.length > 0 || syncs++ !== step) return;
              cluster.world.at(cluster.world.nowMs, () => {
                victim.losePower();
                hasStruck = true;
              });
            };
            cluster.launch(receiver);
            await until("the power is cut, or the copy verified", () => hasStruck || verified.length > 0);
            if (hasStruck) await cluster.start(victim.name);
            await expectWhole(cluster);
            expect(damaged).to.deep.equal([]);
          });
          expect(hasStruck || step > 10, "a transfer has more than ten syncs").to.equal(true);
        }
      });
});
