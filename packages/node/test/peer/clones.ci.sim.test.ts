// Copies of the members' disks run on other machines, while production goes on. A node that stops fails the run.
import { failure, until } from "@raftkv/kit";
import { BACKUP, addPeerProxy, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { SLOWLY } from "../support/auto-cluster.js";
import { put, recover } from "../support/recovering.js";

const MEMBERS = ["n1", "n2", "n3"];
/** A refused node dials several times within this time. */
const DIALLED_MS = 6_000;

const writes = (cluster: SimulatedCluster, name: string, key: string) =>
  until(`${name} writes`, () => put(cluster, name, key), SLOWLY);

function planCopy(cluster: SimulatedCluster, name: string): string {
  cluster.plan(`copy-${name}`, { name }).disk = cluster.machine(name).disk.copy();
  return `copy-${name}`;
}

function reboot(cluster: SimulatedCluster, name: string): void {
  cluster.kill(name);
  cluster.launch(name);
}

function advertise(cluster: SimulatedCluster, name: string, advertisePeer: string): void {
  cluster.configure(name, { advertisePeer, init: false, initialCluster: undefined });
}

/** Leaves stopped clones that have outrun production in a closed network, and so remember its members as further. */
async function outrun(cluster: SimulatedCluster): Promise<void> {
  for (const name of MEMBERS) await cluster.stop(name);
  const copies = MEMBERS.map((name) => planCopy(cluster, name));
  const initialCluster = MEMBERS.map((name) => `${name}=${cluster.peer(`copy-${name}`)}`).join();
  for (const copy of copies) cluster.configure(copy, { initialCluster });
  await cluster.start(...copies);
  for (let count = 0; count < 60; count += 1) await writes(cluster, "copy-n1", "test");
  await pause(2_000);
  for (const copy of copies) await cluster.stop(copy);
  await cluster.start(...MEMBERS);
  await pause(2_000);
}

async function expectOwnData(cluster: SimulatedCluster): Promise<void> {
  for (const name of MEMBERS) {
    await writes(cluster, name, "real");
    expect((await cluster.page(name, "/kv/test")).status).to.equal(404);
    const clients = (await cluster.status(name)).members.map(({ client }) => client);
    expect(clients).to.deep.equal(MEMBERS.map((member) => cluster.endpoint(member)));
  }
}

describe("a clone of a member (R41)", () => {
  for (const advertised of ["copy-n3", "n3"])
    it(`that advertises the address of ${advertised} changes nothing, also while each member restarts`, () =>
      simulate({}, async (cluster) => {
        await outrun(cluster);
        advertise(cluster, "copy-n3", cluster.peer(advertised));
        cluster.launch("copy-n3");
        for (const name of cluster.world.random.fork().shuffled(MEMBERS)) {
          await pause(DIALLED_MS);
          await cluster.stop(name);
          await pause(DIALLED_MS);
          // The clone gets to call before n3 has answered.
          const mend = cluster.cut(name, "n3");
          cluster.launch(name);
          if (name !== "n3") reboot(cluster, "copy-n3");
          await pause(2_000).then(mend);
          await writes(cluster, name, "real");
        }
        await expectOwnData(cluster);
        expect(cluster.world.lines.some(({ text }) => text.includes("runs from a copy"))).to.equal(true);
      }));

  it("does not stop a member that n3 refuses for a moment, because it has lost its power", () =>
    simulate({}, async (cluster) => {
      await outrun(cluster);
      // A leader's heartbeats would tell n3 at once that its old connection to n1 is dead.
      await (await cluster.connect()).members.transferLeadership({ to: "n2" });
      cluster.launch("copy-n3");
      for (let round = 0; round < 10; round += 1) {
        await pause(DIALLED_MS);
        const mend = cluster.cut("n1", "n3");
        cluster.machine("n1").losePower();
        cluster.launch("n1");
        reboot(cluster, "copy-n3");
        await pause(1_600).then(mend);
      }
      await expectOwnData(cluster);
    }));

  it("does not take the place of a distant member by answering first", () =>
    simulate({}, async (cluster) => {
      await pause(2_000);
      cluster.launch(planCopy(cluster, "n3"));
      cluster.onFailed = (name, error) => void (name === "copy-n3" || cluster.world.fail(error));
      cluster.kill("n1");
      const mend = cluster.cut("n1", "n3");
      cluster.launch("n1");
      await pause(2_000).then(mend);
      await pause(DIALLED_MS);
      expect(cluster.world.lines.filter(({ text }) => text.includes("n3 answers at"))).to.deep.equal([]);
      await expectOwnData(cluster);
    }));

  it("forms no second cluster with the other clones, even once production is down", () =>
    simulate({}, async (cluster) => {
      await outrun(cluster);
      for (const name of MEMBERS) await pause(100).then(() => cluster.launch(`copy-${name}`));
      await pause(DIALLED_MS);
      for (const name of MEMBERS) cluster.kill(name);
      await pause(DIALLED_MS);
      for (const name of MEMBERS) expect(await put(cluster, `copy-${name}`, "forked")).to.equal(false);
    }));

  it("stops nobody if a supervisor restarts it while its member is down", () =>
    simulate({}, async (cluster) => {
      await outrun(cluster);
      cluster.launch("copy-n3");
      await pause(DIALLED_MS);
      await cluster.stop("n3");
      for (const name of ["n1", "n2"]) {
        reboot(cluster, name);
        reboot(cluster, "copy-n3");
        await pause(DIALLED_MS);
      }
      cluster.launch("n3");
      await expectOwnData(cluster);
    }));

  for (const restarts of [false, true])
    it(`writes nothing to the backup${restarts ? ", although all clones restart" : ""} while production is down`, () =>
      simulate({ settings: BACKUP }, async (cluster) => {
        await writes(cluster, "n1", "real");
        await pause(2_000);
        const copies = MEMBERS.map((name) => planCopy(cluster, name));
        const initialCluster = MEMBERS.map((name) => `${name}=${cluster.peer(`copy-${name}`)}`).join();
        for (const copy of copies) {
          cluster.configure(copy, { initialCluster });
          await pause(100).then(() => cluster.launch(copy));
        }
        await pause(DIALLED_MS);
        for (const name of MEMBERS) cluster.kill(name);
        const objects = [...cluster.world.bucket.objects.keys()];
        if (restarts) for (const copy of copies) reboot(cluster, copy);
        await pause(DIALLED_MS);
        for (const copy of copies) await put(cluster, copy, "forked");
        await pause(DIALLED_MS);
        expect(objects).not.to.deep.equal([]);
        expect([...cluster.world.bucket.objects.keys()]).to.deep.equal(objects);
      }));

  it("is told by `recover` that the cluster lives", () =>
    simulate({}, async (cluster) => {
      await outrun(cluster);
      const { message } = await failure(recover(cluster, "copy-n3"));
      expect(message).to.include("still has a majority");
      await expectOwnData(cluster);
    }));
});

describe("a member that is no clone (R41)", () => {
  it("moves to another address, although its old machine has vanished without closing a connection", () =>
    simulate({}, async (cluster) => {
      for (const other of ["n1", "n2"]) cluster.cut("n3", other);
      cluster.machine("n3").losePower();
      cluster.launch(planCopy(cluster, "n3"));
      await writes(cluster, "copy-n3", "moved");
    }));

  it("restarts at once after a power loss, while the others still hold its old connections", () =>
    simulate({}, async (cluster) => {
      for (const name of MEMBERS) {
        cluster.machine(name).losePower();
        cluster.launch(name);
        await writes(cluster, name, "back");
        await pause(2_000);
      }
      expect(cluster.world.lines.filter(({ text }) => text.includes("runs from a copy"))).to.deep.equal([]);
    }));

  it("returns from power losses behind a proxy, with another advertised address each time", () =>
    simulate({}, async (cluster) => {
      for (const host of ["10.0.9.1", "10.0.9.2"])
        for (const name of MEMBERS) {
          cluster.machine(name).losePower();
          advertise(cluster, name, `${host}:1750${name.slice(1)}`);
          cluster.launch(name);
          await writes(cluster, name, host);
        }
    }));

  it("restarts at once after a power loss behind NAT, and moves there without a word to the others", () =>
    simulate({}, async (cluster) => {
      let machine = "n3";
      const peer = addPeerProxy(cluster, () => machine);
      await (await cluster.connect()).members.update("n3", { peer });
      for (const moves of [false, false, true]) {
        cluster.machine(machine).losePower();
        if (moves) machine = planCopy(cluster, machine);
        advertise(cluster, machine, peer);
        cluster.launch(machine);
        await until("n3 is reached", async () => (await cluster.page(machine, "/reached")).status === 200);
        await writes(cluster, machine, "back");
      }
      expect(cluster.world.lines.filter(({ text }) => text.includes("runs from a copy"))).to.deep.equal([]);
    }));

  it("still stops as an older copy, even if it can dial nobody (R27)", () =>
    simulate({}, async (cluster) => {
      await cluster.stop("n3");
      const image = cluster.machine("n3").disk.copy();
      await cluster.start();
      await writes(cluster, "n3", "later");
      await pause(2_000);
      await cluster.stop("n3");
      cluster.machine("n3").disk = image;
      for (const name of ["n1", "n2"]) {
        await cluster.stop(name);
        cluster.launch(planCopy(cluster, name));
      }
      expect(await cluster.failureOf("n3")).to.include({ code: "OLDER_COPY" });
    }));

  it("casts no vote as an older copy while it dials the member that says so, and stops although that one dies (R27)", () =>
    simulate({}, async (cluster) => {
      for (const name of ["n2", "n3"]) await cluster.stop(name);
      const image = cluster.machine("n2").disk.copy();
      await cluster.start("n2");
      await writes(cluster, "n1", "later");
      await pause(2_000);
      for (const name of ["n1", "n2"]) await cluster.stop(name);
      cluster.machine("n2").disk = image;
      // n1 has moved, and its old address drops all packets.
      cluster.cut("n2", "n1");
      const stop = cluster.failureOf("n2");
      cluster.launch(planCopy(cluster, "n1"));
      await until("n1 has called", () => cluster.world.lines.some(({ text }) => text.includes("first asks")));
      cluster.kill("copy-n1");
      cluster.launch("n3");
      await pause(1_500);
      expect(await put(cluster, "n3", "forked")).to.equal(false);
      expect(await stop).to.include({ code: "OLDER_COPY" });
    }));
});
