import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { NodeStatus } from "@raftkv/node";
import { Op, getRequest, leaderTransferRequest, putRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { ask, expectEqual } from "../support/simulated.js";
import { SmallDisk } from "../support/small-disk.js";

const MIB = 1024 * 1024;
/** On disks of 100 MiB, a leader needs 50 MiB free and a follower 38 MiB. */
const FREE_MIB = { ample: 90, forFollower: 40, none: 10 };
const REFUSALS = ["NO_SPACE", "NOT_LEADER", "UNAVAILABLE"];

const put = (key: string, deadlineMs = 0) => putRequest(1, deadlineMs, Buffer.from(key), Buffer.from("v"));
const get = (key: string) => getRequest(1, 0, Buffer.from(key), true);

/** Sets the free space of some members, and waits until they have noticed. */
type SetFree = (names: readonly string[], free: keyof typeof FREE_MIB) => Promise<void>;

function onSmallDisks(
  test: (cluster: SimulatedCluster, leader: NodeStatus, setFree: SetFree) => Promise<void>,
): Promise<void> {
  const disks = new Map(["n1", "n2", "n3"].map((name) => [name, new SmallDisk(100 * MIB)]));
  const partsOf = Object.fromEntries([...disks].map(([name, { statfs }]) => [name, { statfs }]));
  return simulate({ settings: { spaceCheckMs: 10 }, partsOf }, async (cluster, leader) => {
    const setFree: SetFree = async (names, free) => {
      for (const [name, disk] of disks) if (names.includes(name)) disk.freeBytes = FREE_MIB[free] * MIB;
      for (const name of names)
        await until(
          `${name} has noticed`,
          async () => (await cluster.status(name)).diskFull === (free !== "ample"),
        );
    };
    await test(cluster, leader, setFree);
    // The next seed starts with the same disks.
    await setFree(cluster.names, "ample");
  });
}

describe("a cluster whose disks are full (W12)", () => {
  it("a leader without room refuses writes and hands over; the new one takes the write", () =>
    onSmallDisks(async (cluster, { name, revision }, setFree) => {
      expect(await ask(cluster, name, put("a"))).to.include({ op: 1 });
      await setFree([name], "forFollower");
      expect(await ask(cluster, name, put("b")))
        .to.have.property("code")
        .oneOf(REFUSALS);
      await until("another leads", async () => (await cluster.leader()).name !== name);
      expect(await ask(cluster, (await cluster.leader()).name, put("b"))).to.include({ op: 1 });
      await expectEqual(cluster, revision + 2);
      expect(await cluster.status(name)).to.include({ role: "follower" });
    }));

  it("a leader that runs out of room while an operator hands it over leaves it at that, and tells the truth about it (R20)", () =>
    onSmallDisks(async (cluster, { name }, setFree) => {
      const [to = ""] = cluster.others(name);
      // The target lacks an entry, so the transfer waits. The other follower has it, and would be the leader's choice.
      const release = cluster.holdLog(to);
      expect(await ask(cluster, name, put("a"))).to.include({ op: 1 });
      const handedOver = ask(cluster, name, leaderTransferRequest(1, 0, to));
      await until("the transfer is under way", async () => (await ask(cluster, name, put("b"))).op === 0);
      await setFree([name], "forFollower");
      // The leader would hand over at its next tick.
      await pause(100);
      release();
      expect(await handedOver).to.include({ op: Op.leaderTransfer });
      expect((await cluster.leader()).name).to.equal(to);
    }));

  it("followers without room acknowledge nothing: nothing is committed, reads go on, and both resume by themselves", () =>
    onSmallDisks(async (cluster, { name, revision, term }, setFree) => {
      const followers = cluster.others(name);
      await setFree(followers, "none");
      expect(await ask(cluster, name, put("waits", 300))).to.include({ op: 0, code: "OUTCOME_UNKNOWN" });
      expect(await ask(cluster, name, get("waits"))).to.include({ op: 2, value: null, revision });
      await setFree(followers.slice(0, 1), "ample");
      await until(
        "the write that waited is committed",
        async () => (await cluster.status(name)).revision === revision + 1,
      );
      expect(await ask(cluster, name, put("b"))).to.include({ op: 1 });
      await setFree(followers, "ample");
      await expectEqual(cluster, revision + 2);
      expect(await cluster.leader(), "nobody had to be elected").to.include({ name, term });
    }));

  it("with every disk full nothing is written, linearizable reads go on, and writes come back with the room", () =>
    onSmallDisks(async (cluster, { name: leader, revision }, setFree) => {
      expect(await ask(cluster, leader, put("a"))).to.include({ op: 1 });
      // A node whose disk fills before it has this write could not receive the write until space is freed.
      await cluster.settled();
      await setFree(cluster.names, "none");
      for (const name of cluster.names) {
        expect(await ask(cluster, name, put("b")))
          .to.have.property("code")
          .oneOf(REFUSALS);
        await until(`a read through ${name}`, async () => {
          const read = await ask(cluster, name, get("a"));
          return read.op === Op.get && read.value !== null;
        });
      }
      for (const status of await cluster.statuses()) expect(status.revision).to.equal(revision + 1);
      await setFree(cluster.names, "ample");
      await until(
        "a write is taken",
        async () => (await ask(cluster, (await cluster.leader()).name, put("b"))).op === 1,
      );
    }));
});
