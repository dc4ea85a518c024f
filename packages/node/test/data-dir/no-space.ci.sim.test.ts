import { codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { NodeStatus } from "@raftkv/node";
import { Op, REPLY_ERROR, getRequest, leaderTransferRequest, putRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { ask, expectEqual } from "../support/simulated.js";
import { SmallDisk } from "../support/small-disk.js";

const MIB = 1024 * 1024;
/**
 * Levels of free space on a disk of 100 MiB. A leader needs 50 MiB to accept all writes, and a follower 19 MiB to
 * accept entries. `lastReserve` is enough only for sessions, renewals and compactions.
 */
const FREE_MIB = { ample: 90, forFollower: 40, lastReserve: 25, none: 10 };
/** A member's report on its free space has reached the leader after this time. */
const REPORT_MS = 2_000;
const REFUSALS = ["NO_SPACE", "NOT_LEADER", "UNAVAILABLE"];

const put = (key: string, deadlineMs = 0) => putRequest(1, deadlineMs, Buffer.from(key), Buffer.from("v"));
const get = (key: string) => getRequest(1, 0, Buffer.from(key), true);

/** Sets the free space of some members, and waits until they have noticed. */
type SetFree = (names: readonly string[], free: keyof typeof FREE_MIB) => Promise<void>;

/** Runs a test on three simulated members, each with a disk of 100 MiB whose free space the test sets. */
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
  it("moves leadership away from a full leader, and the new leader accepts the write", () =>
    onSmallDisks(async (cluster, { name, revision }, setFree) => {
      expect(await ask(cluster, name, put("a"))).to.include({ op: Op.put });
      await setFree([name], "forFollower");
      expect(await ask(cluster, name, put("b")))
        .to.have.property("code")
        .oneOf(REFUSALS);
      await until("another leads", async () => (await cluster.leader()).name !== name);
      expect(await ask(cluster, (await cluster.leader()).name, put("b"))).to.include({ op: Op.put });
      await expectEqual(cluster, revision + 2);
      expect(await cluster.status(name)).to.include({ role: "follower" });
    }));

  it("completes an operator's transfer to its target if the leader's disk fills meanwhile (R20)", () =>
    onSmallDisks(async (cluster, { name }, setFree) => {
      const [to = ""] = cluster.others(name);
      // The target lacks an entry, so the transfer waits. The other follower has it, and would be the leader's choice.
      const release = cluster.holdLog(to);
      expect(await ask(cluster, name, put("a"))).to.include({ op: Op.put });
      const handedOver = ask(cluster, name, leaderTransferRequest(1, 0, to));
      await until(
        "the transfer is under way",
        async () => (await ask(cluster, name, put("b"))).op === REPLY_ERROR,
      );
      await setFree([name], "forFollower");
      // The leader would hand over at its next tick.
      await pause(100);
      release();
      expect(await handedOver).to.include({ op: Op.leaderTransfer });
      expect((await cluster.leader()).name).to.equal(to);
    }));

  it("gives a client NO_SPACE, never OUTCOME_UNKNOWN, wherever its deadline falls among retries (C1)", () =>
    onSmallDisks(async (cluster, _leader, setFree) => {
      const client = await cluster.connect();
      await client.put("a", "1");
      await setFree(cluster.names, "forFollower");
      await pause(REPORT_MS);
      const codes = Array.from({ length: 120 }, (_, at) =>
        codeOf(client.put("b", "1", { timeoutMs: 1_000 + at })),
      );
      expect([...new Set(await Promise.all(codes))]).to.deep.equal(["NO_SPACE"]);
    }));

  it("refuses writes if only the leader has space, and keeps serving reads (W14)", () =>
    onSmallDisks(async (cluster, { name, revision, term }, setFree) => {
      const followers = cluster.others(name);
      await setFree(followers, "none");
      await pause(REPORT_MS);
      const refused = await ask(cluster, name, put("a", 300));
      expect(refused).to.include({ op: REPLY_ERROR, code: "NO_SPACE" });
      expect(refused).to.have.property("message").that.includes(followers.join(" and "));
      expect(await ask(cluster, name, get("a"))).to.include({ op: Op.get, value: null, revision });
      await setFree(followers.slice(0, 1), "ample");
      await pause(REPORT_MS);
      expect(await ask(cluster, name, put("a"))).to.include({ op: Op.put });
      expect(await ask(cluster, name, put("b"))).to.include({ op: Op.put });
      await setFree(followers, "ample");
      await expectEqual(cluster, revision + 2);
      expect(await cluster.leader(), "nobody had to be elected").to.include({ name, term });
    }));

  for (const { freeMib, takes, title } of [
    {
      freeMib: 1.9,
      takes: false,
      title: "gives no new entry the room that a restarted member's replay needs",
    },
    { freeMib: 2.2, takes: true, title: "lets that replay use the last reserve until the next check" },
  ])
    it(title, () => {
      const disk = new SmallDisk(100 * MIB);
      const settings = { spaceCheckMs: 10_000, spaceReserveBytes: MIB };
      return simulate({ settings, partsOf: { n3: { statfs: disk.statfs } } }, async (cluster) => {
        const client = await cluster.connect();
        for (let count = 0; count < 4; count += 1) await client.put("old", Buffer.alloc(MIB / 2));
        await cluster.settled();
        // A member can apply an entry before it has synced it.
        await pause(200);
        cluster.kill("n3");
        const { revision } = await client.put("new", "v");
        disk.freeBytes = freeMib * MIB;
        cluster.launch("n3");
        await pause(REPORT_MS);
        expect((await cluster.status("n3")).revision === revision).to.equal(takes);
        disk.freeBytes = FREE_MIB.ample * MIB;
        await expectEqual(cluster, revision);
      });
    });

  it("does not count the free space of a member that is down (W14)", () =>
    onSmallDisks(async (cluster, { name }, setFree) => {
      const [full = "", roomy = ""] = cluster.others(name);
      await setFree([full], "forFollower");
      await pause(REPORT_MS);
      expect(await ask(cluster, name, put("a"))).to.include({ op: Op.put });
      cluster.kill(roomy);
      await pause(REPORT_MS);
      expect(await ask(cluster, name, put("b"))).to.include({ code: "NO_SPACE" });
      await cluster.start(roomy);
    }));

  it("uses its last reserve for sessions, renewals and compaction, but not for deletes or expiry", () =>
    onSmallDisks(async (cluster, { name, term }, setFree) => {
      const client = await cluster.connect();
      const lease = await client.lease({ ttlSeconds: 3 });
      const { revision } = await client.put("brief", "v", { ttlSeconds: 10 });
      await setFree(cluster.others(name), "lastReserve");
      await pause(REPORT_MS);
      await setFree([name], "lastReserve");
      await pause(15_000);
      const late = await cluster.connect();
      expect(await late.delete("brief").catch((error: unknown) => error)).to.include({ code: "NO_SPACE" });
      await late.compact(revision);
      expect(lease.signal.aborted).to.equal(false);
      expect(await cluster.leader()).to.include({ name, revision, term });
      await setFree(cluster.names, "ample");
      await until("the key expires", async () => (await cluster.leader()).keys === 0);
    }));

  it("lets no lease expire while not even a renewal fits, and advises no compaction then", () =>
    onSmallDisks(async (cluster, { name }, setFree) => {
      const client = await cluster.connect();
      const lease = await client.lease({ ttlSeconds: 10 });
      await client.put("held", "v", { lease: lease.id });
      await setFree(cluster.others(name), "none");
      await pause(30_000);
      expect(await ask(cluster, name, put("a")))
        .to.have.property("message")
        .that.includes("not even a compaction");
      await setFree(cluster.names, "ample");
      await pause(REPORT_MS);
      expect(await cluster.leader()).to.include({ keys: 1 });
      await until("the abandoned lease ends", async () => (await cluster.leader()).keys === 0);
    }));

  it("refuses range deletes whose history would take the last reserve, and keeps the order of writes", () => {
    const disk = new SmallDisk(100 * MIB);
    const settings = { spaceCheckMs: 10, spaceReserveBytes: MIB, walSegmentBytes: "64KiB" };
    return simulate({ nodes: 1, settings, partsOf: { n1: { statfs: disk.statfs } } }, async (cluster) => {
      const client = await cluster.connect({ timeoutMs: 200 });
      // Half of the keys begin with "k0", and half with "k1".
      const keyOf = (at: number): string => `k${at % 2}/${at}`.padEnd(280);
      await Promise.all(
        Array.from({ length: 1_200 }, (_, at) => client.put(keyOf(at), "", { timeoutMs: 9_000 })),
      );
      // This is just short of the reserve plus one segment. It has room for the history of 600 deletions, not of 1,200.
      disk.freeBytes = MIB + 64 * 1024 - 4096;
      await until("it is full", async () => (await cluster.leader()).diskFull);
      /** Returns the number of deleted keys, or the error's text. */
      const remove = (keys: string | { prefix: string }) =>
        client.delete(keys).then(({ deleted }) => deleted, String);
      expect(await remove({ prefix: "k" })).to.include("fewer keys");
      const [firstHalf, keyOfFirstHalf, secondHalf] = await Promise.all([
        remove({ prefix: "k0" }),
        remove(keyOf(0)),
        remove({ prefix: "k1" }),
      ]);
      expect(firstHalf).to.equal(600);
      expect(keyOfFirstHalf, "it is applied after the range delete").to.equal(0);
      expect(secondHalf).to.include("fewer keys");
      // The first delete's estimated size counts against the free space, and that charge halves every two seconds.
      await pause(5_000);
      expect(await remove({ prefix: "k1" })).to.equal(600);
      disk.freeBytes = disk.totalBytes;
    });
  });

  it("serves linearizable reads with every disk full, and accepts writes again once space is free", () =>
    onSmallDisks(async (cluster, { name: leader, revision }, setFree) => {
      expect(await ask(cluster, leader, put("a"))).to.include({ op: Op.put });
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
        async () => (await ask(cluster, (await cluster.leader()).name, put("b"))).op === Op.put,
      );
    }));

  it("tells a key's time to live with every disk full, although it cannot record the time (F11)", () =>
    onSmallDisks(async (cluster, _leader, setFree) => {
      const client = await cluster.connect();
      await client.put("session", "", { ttlSeconds: 100 });
      await cluster.settled();
      await setFree(cluster.names, "none");
      await pause(5_000);
      expect((await client.timeToLive("session"))?.remainingMs).to.be.within(50_000, 100_000);
    }));
});

describe("a member whose disk is too small for the history (W15)", () => {
  const settings = { spaceReserveBytes: MIB, walSegmentBytes: "64KiB", historyKeepMs: 0 };
  const SLOWLY = { limitMs: 120_000, everyMs: 500 };

  /**
   * Gives one follower a disk of 3 MiB, and overwrites `keys` keys until their history has filled it. Returns that
   * follower as `small`. It lags by then.
   */
  async function outgrow(cluster: SimulatedCluster, leader: string, { keys }: { keys: number }) {
    const [small = ""] = cluster.others(leader);
    cluster.machine(small).disk.capacityBytes = 3 * MIB;
    const client = await cluster.connect();
    let revision = 0;
    for (let at = 0; at < 200; at += 1) {
      ({ revision } = await client.put(`key/${at % keys}`, Buffer.alloc(20_000)));
      await pause(50);
    }
    await pause(15_000);
    const status = await cluster.status(small);
    expect(status).to.include({ diskFull: true, healing: null });
    expect(status.revision).to.be.within(2, revision - 1);
    const read = await ask(cluster, small, get("key/0"));
    expect(read, "it sends readers away").to.have.property("message").that.includes("no disk space");
    return { client, revision, small };
  }

  for (const { keys, how } of [
    { keys: 1, how: "beside" },
    { keys: 50, how: "only in place of" },
  ])
    it(`recovers after a compaction, if the snapshot fits ${how} its store`, () =>
      simulate({ settings }, async (cluster, { name }) => {
        const { client, revision, small } = await outgrow(cluster, name, { keys });
        await client.compact(revision);
        await until("it has room", async () => !(await cluster.status(small)).diskFull, SLOWLY);
        await expectEqual(cluster, revision);
      }));

  /** Whether the member has given up its store to make room for a snapshot. It marks the store as damaged to do so. */
  const hasGivenUp = (cluster: SimulatedCluster, name: string): boolean =>
    cluster
      .machine(name)
      .disk.paths()
      .some((path) => path.endsWith("damaged.json"));

  /** Cuts the member's power at its `step`th disk operation after it has begun to give up its store. */
  function losePowerWhileGivingUp(cluster: SimulatedCluster, name: string, step: number): void {
    const machine = cluster.machine(name);
    const scheduleOperation = machine.disk.later.bind(machine.disk);
    let steps = 0;
    machine.disk.later = (...operation) => {
      if (steps > 0 || hasGivenUp(cluster, name)) steps += 1;
      if (steps === step) cluster.world.at(cluster.world.nowMs, () => machine.losePower());
      scheduleOperation(...operation);
    };
  }

  for (const step of [1, 20])
    it(`recovers from a power loss at disk operation ${step} of giving up its store @long`, () =>
      simulate({ settings }, async (cluster, { name }) => {
        const { client, revision, small } = await outgrow(cluster, name, { keys: 50 });
        losePowerWhileGivingUp(cluster, small, step);
        await client.compact(revision);
        await until("it loses power", () => !cluster.machine(small).isOn, SLOWLY);
        await cluster.start(small);
        await until("it is back", async () => (await cluster.status(small)).revision === revision, SLOWLY);
        await expectEqual(cluster, revision);
      }));

  it("keeps its store while another member is down, since it is the only spare copy", () =>
    simulate({ settings }, async (cluster, { name }) => {
      const { client, revision, small } = await outgrow(cluster, name, { keys: 50 });
      const [, other = ""] = cluster.others(name);
      await client.compact(revision);
      cluster.kill(other);
      await pause(30_000);
      expect(await cluster.status(small)).to.include({ diskFull: true, healing: null, keys: 50 });
      await cluster.start(other);
      await until("it is back", async () => (await cluster.status(small)).revision === revision, SLOWLY);
    }));

  it("loses nothing if two of five give up their stores, and the leader is lost meanwhile @long", () =>
    simulate(
      { nodes: 5, settings: { ...settings, snapshotBytesPerSecond: "128KiB" } },
      async (cluster, { name }) => {
        const [, second = ""] = cluster.others(name);
        cluster.machine(second).disk.capacityBytes = 3 * MIB;
        const { client, revision, small } = await outgrow(cluster, name, { keys: 50 });
        await client.compact(revision);
        await until("both give up", () => hasGivenUp(cluster, small) && hasGivenUp(cluster, second), SLOWLY);
        cluster.wipe(name);
        await until(
          "both are back",
          async () => (await cluster.statuses()).every((one) => one.revision === revision),
          SLOWLY,
        );
        expect(await cluster.settled()).to.include({ keys: 50, revision });
      },
    ));

  it("keeps its store beside a witness, where only one other member has the data @long", () =>
    simulate({ settings, witnesses: 1 }, async (cluster, { name }) => {
      const { client, revision, small } = await outgrow(cluster, name, { keys: 50 });
      await client.compact(revision);
      await pause(30_000);
      expect(await cluster.status(small)).to.include({ diskFull: true, healing: null, keys: 50 });
      const deleted = await client.delete({ prefix: "key/" });
      await client.compact(deleted.revision);
      await until("it is back", async () => (await cluster.status(small)).keys === 0, SLOWLY);
    }));
});
