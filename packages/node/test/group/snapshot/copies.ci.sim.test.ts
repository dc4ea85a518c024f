import { failure, until } from "@raftkv/kit";
import { DATA_DIR, File, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { expectEqual, outrunStopped, putMany } from "../../support/simulated.js";
import { flipInFooters, flipInRecord, storeOf, truncateTables } from "../../support/store-damage.js";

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

/** Gives a stopped member's store the marker of a copy that 0.9.0 has not verified. */
function mark(cluster: SimulatedCluster, name: string): void {
  cluster.machine(name).disk.link(new File(), `${storeOf(cluster, name)}/unverified`);
}

/** Starts a member that needs a copy, and returns once it has all files. Its verification then takes seconds. */
async function startVerifying(cluster: SimulatedCluster, name: string): Promise<void> {
  cluster.machine(name).disk.syncMs = 10;
  cluster.launch(name);
  const hasBoth = () => pathsOf(cluster, name).filter((path) => path.endsWith("/CURRENT")).length === 2;
  await until("the files have arrived", hasBoth, { everyMs: 1 });
  cluster.machine(name).disk.syncMs = 400;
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

describe("a store that 0.9.0 has marked as unverified (S22)", () => {
  for (const isDamaged of [false, true])
    it(`${isDamaged ? "heals" : "is verified"} before its node passes a probe`, () =>
      simulate({ settings: SETTINGS }, async (cluster, { name: leader }) => {
        const [name = ""] = cluster.others(leader);
        await expectEqual(cluster, await putMany(cluster, 100, 1_200));
        await cluster.stop(name);
        mark(cluster, name);
        if (isDamaged) flipInRecord(cluster, name);
        const healed = whoSays(cluster, /the store is whole again/);
        cluster.launch(name);
        await until("it is ready", async () => (await cluster.page(name, "/ready")).status === 200);
        expect(healed).to.deep.equal(isDamaged ? [name] : []);
        await expectWhole(cluster);
      }));

  it("still heals if its node is killed between the failed verification and the damage note (S12)", () =>
    simulate({ settings: SETTINGS }, async (cluster, { name: leader }) => {
      const [name = ""] = cluster.others(leader);
      await expectEqual(cluster, await putMany(cluster, 100, 1_200));
      await cluster.stop(name);
      mark(cluster, name);
      flipInRecord(cluster, name);
      const [stopped, healed] = [whoSays(cluster, /stopped serving/), whoSays(cluster, /is whole again/)];
      cluster.launch(name);
      await until("it has found the damage", () => stopped.length > 0, { everyMs: 1 });
      cluster.kill(name);
      cluster.machine(name).disk.remove(`${GROUP}/damaged.json`);
      cluster.launch(name);
      await until("it is ready", async () => (await cluster.page(name, "/ready")).status === 200);
      expect(healed).to.deep.equal([name]);
    }));

  it("ends a damaged node that cannot heal only once (S12)", () =>
    simulate({ nodes: 1, settings: SETTINGS }, async (cluster, { name }) => {
      await putMany(cluster, 100, 1_200);
      await cluster.stop(name);
      mark(cluster, name);
      flipInRecord(cluster, name);
      expect(await cluster.failureOf(name)).to.include({ code: "STORE_CORRUPT" });
      expect(await cluster.start(name)).to.include({ keys: 100 });
    }));
});

describe("the removal of a member (S12)", () => {
  const settings = { ...SETTINGS, snapshotBytesPerSecond: 65_536 };

  it("does not wait merely because another one's report is late", () =>
    simulate({ settings }, async (cluster, { name: leader }) => {
      const [silent = "", other = ""] = cluster.others(leader);
      const client = await cluster.connect();
      for (const name of [silent, other]) cluster.cut(name, leader, "snapshot");
      await client.members.remove(leader);
      expect((await client.members.list()).map(({ name }) => name)).to.have.members([other, silent]);
    }));

  it("asks a late member no second time if another has an intact store", () =>
    simulate({ settings }, async (cluster, { name: leader }) => {
      const client = await cluster.connect();
      await cluster.settled();
      const [silent = "", other = ""] = cluster.others(leader);
      cluster.cut(silent, leader, "snapshot");
      const startMs = cluster.world.nowMs;
      await client.members.remove(other);
      expect(cluster.world.nowMs - startMs).to.be.below(2_000);
    }));

  it("keeps the only intact store through a damaged leader's files, records and healing (S22)", () =>
    simulate({ settings }, async (cluster, { name: leader }) => {
      const [receiver = "", other = ""] = cluster.others(leader);
      await leaveBehind(cluster, receiver);
      await pause(300);
      flipInRecord(cluster, leader);
      const healed = whoSays(cluster, /the store is whole again/);
      cluster.launch(receiver);
      await until(
        "the files are on their way",
        async () => (await cluster.status(receiver)).unverified === true,
      );
      await (await cluster.connect()).members.remove(other, { timeoutMs: 60_000 });
      await until("the leader has healed", () => healed.includes(leader));
    }));

  it("waits for an outdated member that has not refused an append yet (S22)", () =>
    simulate({ nodes: 4, witnesses: 1, settings }, async (cluster, { name: first }) => {
      const [outdated = "", next = ""] = cluster.others(first);
      const { lastIndex } = await cluster.settled();
      await cluster.stop(outdated);
      await until("the next leader's log begins after that member's", async () => {
        await putMany(cluster, 200, 1_200);
        return (await cluster.metric(next, "raftkv_raft_first_index")) > lastIndex + 1;
      });
      const client = await cluster.connect();
      await client.members.transferLeadership({ to: next });
      cluster.launch(outdated);
      await until("it has started", () => cluster.running.includes(outdated), { everyMs: 0.1 });
      // The member answers no append before it has stored the new term.
      cluster.holdLog(outdated);
      await pause(1_000);
      const refusal = await failure(client.members.remove(first, { timeoutMs: 1_000 }));
      expect(refusal.message).to.include(`until ${outdated} reports a verified store`);
    }));

  it("does not wait if it is one of two members that need a snapshot", () =>
    simulate({ nodes: 1, settings }, async (cluster) => {
      await putMany(cluster, 400, 1_200);
      await outrunStopped(cluster);
      const client = await cluster.connect();
      const receiving = whoSays(cluster, /receiving a snapshot of/);
      for (const name of ["n2", "n3"]) {
        cluster.plan(name, { join: true, initialCluster: `n1=${cluster.peer("n1")}` });
        await client.members.add(name, { peer: cluster.peer(name) });
        cluster.launch(name);
      }
      await until("both snapshots are on their way", () => receiving.length === 2);
      // An empty member that answers is known to hold nothing.
      cluster.cut("n2", "n1", "snapshot");
      await client.members.remove("n2", { timeoutMs: 2_000 });
      expect((await client.members.list()).map(({ name }) => name)).to.deep.equal(["n1", "n3"]);
    }));

  for (const need of ["heals", "is outdated"])
    it(`waits only if it may hold the last intact store, while another ${need}`, () =>
      simulate(
        { nodes: 4, witnesses: Number(need === "heals"), settings },
        async (cluster, { name: leader }) => {
          const [needy = "", spare = ""] = cluster.others(leader);
          await putMany(cluster, 400, 1_200);
          const { lastIndex } = await cluster.settled();
          await cluster.stop(needy);
          if (need === "heals") flipInFooters(cluster, needy);
          else
            await until("the leader's log begins after that member's", async () => {
              await putMany(cluster, 100, 1_200);
              return (await cluster.metric(leader, "raftkv_raft_first_index")) > lastIndex + 1;
            });
          const receiving = whoSays(cluster, /receiving a snapshot of/);
          cluster.launch(needy);
          await until("the snapshot is on its way", () => receiving.length > 0);
          const client = await cluster.connect({ endpoints: [cluster.endpoint(leader)] });
          await client.members.remove(spare, { timeoutMs: 1_000 });
          const refusal = await failure(client.members.remove(leader, { timeoutMs: 1_000 }));
          expect(refusal.message).to.include(`until ${needy} reports a verified store`);
        },
      ));
});

describe("a snapshot that copies files (S22)", () => {
  for (const [what, damage, isHarmless] of [
    ["a damaged record", flipInRecord, false],
    ["a truncated table", truncateTables, false],
    ["a damaged footer", flipInFooters, true],
  ] as const)
    it(`is tried once if the sender has ${what}, ${isHarmless ? "and no store stops" : "and only the sender heals"}`, () =>
      simulate({ settings: SETTINGS }, async (cluster, { name: sender }) => {
        const [receiver = ""] = cluster.others(sender);
        await leaveBehind(cluster, receiver);
        const stopped = whoSays(cluster, /has stopped serving/);
        const installed = whoSays(cluster, /info: installed a snapshot/);
        const copies = whoSays(cluster, /, as files/);
        // A last checkpoint could otherwise merge the damaged tables away.
        await pause(300);
        damage(cluster, sender);
        cluster.launch(receiver);
        await until("the receiver has a store", () => installed.includes(receiver));
        await cluster.settled();
        await expectWhole(cluster);
        expect(stopped).to.deep.equal(isHarmless ? [] : [sender]);
        expect(copies.filter((name) => name === sender)).to.have.length(1);
      }));

  for (const trouble of [
    "nothing else happens",
    "the sender is killed",
    "the third member is killed",
    "the sender gives up",
  ])
    it(`is installed if ${trouble} during a long verification`, () =>
      simulate(
        {
          settings: {
            ...SETTINGS,
            snapshotIdleMs: trouble.endsWith("killed") ? 10_000 : 1_000,
            electionTimeoutMs: 2_000,
          },
        },
        async (cluster, { name: sender }) => {
          const [receiver = "", other = ""] = cluster.others(sender);
          await leaveBehind(cluster, receiver);
          const begun = whoSays(cluster, /receiving a snapshot of/);
          const givenUp = whoSays(cluster, /stopped sending a snapshot/);
          const installed = whoSays(cluster, /info: installed a snapshot/);
          await startVerifying(cluster, receiver);
          expect(await cluster.status(receiver)).to.include({ unverified: true });
          if (trouble === "the sender gives up") {
            const mend = cluster.cut(receiver, sender, "snapshot");
            await until(trouble, () => givenUp.length > 0);
            mend();
          } else if (trouble !== "nothing else happens")
            cluster.kill(trouble.includes("sender") ? sender : other);
          await until(
            "the copy is verified",
            async () => (await cluster.status(receiver)).unverified === false,
          );
          expect(givenUp).to.have.length(trouble === "the sender gives up" ? 1 : 0);
          cluster.machine(receiver).disk.syncMs = 1;
          await cluster.settled();
          await putMany(cluster, 1);
          expect([begun, installed]).to.deep.equal([[receiver], [receiver]]);
        },
      ));

  it("is given up, and leaves no file, if its node is stopped during the verification", () =>
    simulate({ settings: SETTINGS }, async (cluster, { name: sender }) => {
      const [receiver = ""] = cluster.others(sender);
      await leaveBehind(cluster, receiver);
      const before = cluster.files(receiver, "groups/1");
      const cancelled = whoSays(cluster, /verification was cancelled/);
      await startVerifying(cluster, receiver);
      await cluster.stop(receiver);
      expect(cancelled).to.deep.equal([receiver]);
      expect(cluster.files(receiver, "groups/1")).to.have.members(before);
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
            const installed = whoSays(cluster, /info: installed a snapshot/);
            const damaged = whoSays(cluster, /has stopped serving|thrown away: .*expected/);
            let syncs = 0;
            cluster.machine(receiver).disk.onSync = () => {
              if (receiving.length === 0 || installed.length > 0 || syncs++ !== step) return;
              cluster.world.at(cluster.world.nowMs, () => {
                victim.losePower();
                hasStruck = true;
              });
            };
            cluster.launch(receiver);
            await until("the power is cut, or the copy installed", () => hasStruck || installed.length > 0);
            if (hasStruck) await cluster.start(victim.name);
            await expectWhole(cluster);
            expect(damaged).to.deep.equal([]);
          });
          expect(hasStruck || step > 10, "a transfer has more than ten syncs").to.equal(true);
        }
      });
});
