// A snapshot is installed in three steps. It is received into a second store, with the file checkpoint.incoming. The
// log then records the snapshot as its new base, which is called the intent. Finally the stores are switched.
import { constants } from "node:fs";
import { until } from "@raftkv/kit";
import { DATA_DIR, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { expectEqual, outrunStopped, putMany } from "../../support/simulated.js";
import { SmallDisk } from "../../support/small-disk.js";

const MIB = 1024 * 1024;
const GROUP = "groups/1";
const INCOMING = "checkpoint.incoming";
const SETTINGS = {
  checkpointEntries: 100,
  logKeepEntries: 25,
  // A snapshot takes long enough for a test to act while it arrives.
  snapshotBytesPerSecond: "256KiB",
  // A node checks its free space only if it has a reason.
  spaceCheckMs: 60_000,
  // A seal must not be mistaken for the write that records the intent.
  walSealAfterMs: 60_000,
};

const SPOILED = ["a damaged checkpoint", "a lost checkpoint", "a lost database"] as const;

/** A stopped follower that needs a snapshot, and the steps of that snapshot's installation. */
class Receiver {
  readonly cluster: SimulatedCluster;
  readonly name: string;

  constructor(cluster: SimulatedCluster, name: string) {
    this.cluster = cluster;
    this.name = name;
  }

  get stores(): string[] {
    return this.cluster.files(this.name, GROUP).filter((file) => file.startsWith("store-"));
  }

  get hasIncoming(): boolean {
    return this.cluster.files(this.name, GROUP).includes(INCOMING);
  }

  async receivePart(): Promise<void> {
    const { cluster, name } = this;
    cluster.launch(name);
    await until(
      "the snapshot comes in",
      async () => (await cluster.metric(name, "raftkv_snapshot_received_bytes_total")) > 0,
      { everyMs: 100 },
    );
    await until("it has a store of its own", () => this.stores.length === 2);
    expect(this.hasIncoming).to.equal(false);
  }

  /** Returns a function that lets the log record the intent to install the snapshot. */
  async receiveAll(): Promise<() => void> {
    await this.receivePart();
    // The log must have nothing else to write, so that the held write is the intent.
    await until(
      "the log is at rest",
      async () => (await this.cluster.metric(this.name, "raftkv_wal_queued_appends")) === 0,
    );
    const release = this.cluster.holdLog(this.name);
    const { disk } = this.cluster.machine(this.name);
    await until(
      "the snapshot is whole, and the intent waits",
      () => this.hasIncoming && disk.heldLogWrites?.length === 1,
    );
    return release;
  }

  /** The intent reaches the disk, but the process is paused and does not learn of it. */
  async recordIntent(): Promise<void> {
    const release = await this.receiveAll();
    this.cluster.machine(this.name).process?.stall(200);
    release();
    await pause(100);
    expect(this.hasIncoming).to.equal(true);
  }

  async install(): Promise<void> {
    const release = await this.receiveAll();
    // The sync after the switch to the new store then lasts until the next poll.
    this.cluster.machine(this.name).disk.syncMs = 10;
    release();
    await until("the snapshot is installed", () => !this.hasIncoming, { everyMs: 1 });
    expect(this.stores).to.have.length(2);
  }

  /** Spoils the received snapshot, which has been verified and waits for its installation. */
  spoil(what: (typeof SPOILED)[number]): void {
    const { disk } = this.cluster.machine(this.name);
    const newest = Math.max(...this.stores.map((store) => Number(store.slice("store-".length))));
    const path = `${DATA_DIR}/${GROUP}/${what.endsWith("database") ? `store-${newest}/CURRENT` : INCOMING}`;
    if (what.startsWith("a lost")) disk.remove(path);
    else disk.write(disk.open(path, constants.O_WRONLY), [Buffer.from("spoiled")], 0);
  }

  /** Kills the process, and drops the writes that its log was holding. */
  kill(): void {
    this.cluster.kill(this.name);
    this.cluster.machine(this.name).disk.heldLogWrites = null;
  }
}

/** `revision` is that of the members that run. `before` is the last index that the receiver has. */
function withReceiver(
  test: (receiver: Receiver, revision: number, before: number) => Promise<void>,
): Promise<void> {
  return simulate({ settings: SETTINGS }, async (cluster, { name }) => {
    const receiver = new Receiver(cluster, cluster.others(name)[0] ?? "");
    await putMany(cluster, 50, 1_200);
    const { lastIndex } = await cluster.settled();
    await cluster.stop(receiver.name);
    await putMany(cluster, 350, 1_200);
    await test(receiver, await outrunStopped(cluster), lastIndex);
  });
}

/**
 * The states in which a crash can leave an installation, in chronological order. `reach` is the method of `Receiver`
 * that gets there, and `isKept` says whether the snapshot survives the crash.
 */
const STATES = [
  { state: "partly received", reach: "receivePart", isKept: false },
  { state: "complete but not recorded in the log", reach: "receiveAll", isKept: false },
  { state: "complete and recorded in the log", reach: "recordIntent", isKept: true },
  { state: "installed beside the old store", reach: "install", isKept: true },
] as const;

describe("a node that was killed while a snapshot was being installed (S10)", () => {
  for (const { state, reach, isKept } of STATES) {
    it(`restarts and catches up if the snapshot was ${state}`, () =>
      withReceiver(async (receiver, revision, before) => {
        const { cluster, name } = receiver;
        await receiver[reach]();
        receiver.kill();
        // The node must open with what its own disk holds.
        const mends = cluster.others(name).map((other) => cluster.cut(other, name));
        cluster.launch(name);
        const opened = await until(`${name} is open`, async () => {
          const status = await cluster.status(name);
          return status.lastIndex > 0 && status;
        });
        if (isKept)
          expect(opened.appliedIndex)
            .to.equal(opened.lastIndex)
            .and.be.above(before + 100);
        else expect(opened).to.include({ appliedIndex: before, lastIndex: before });
        for (const mend of mends) mend();
        await expectEqual(cluster, revision);
        await expectEqual(cluster, await putMany(cluster, 50));
        const received = await cluster.metric(name, "raftkv_snapshots_received_total");
        expect(received, "snapshots that were needed after the start").to.equal(isKept ? 0 : 1);
        await until("the old store is removed", () => receiver.stores.length === 1);
        expect(receiver.hasIncoming).to.equal(false);
      }));
  }

  it("does not install before its log has the intent on disk @long", () =>
    withReceiver(async (receiver) => {
      const { cluster, name } = receiver;
      const checkpoint = () => cluster.machine(name).disk.get(`${DATA_DIR}/${GROUP}/checkpoint`);
      const release = await receiver.receiveAll();
      const [live, { version }] = [checkpoint(), checkpoint()];
      const revision = await putMany(cluster, 50);
      await pause(1_000);
      expect(receiver.hasIncoming).to.equal(true);
      expect(checkpoint() === live && live.version === version, "the checkpoint is untouched").to.equal(true);
      release();
      await expectEqual(cluster, revision);
      expect(receiver.hasIncoming).to.equal(false);
    }));

  it("checks the free space again when received chunks may have used it up (W12) @long", () =>
    withReceiver(async ({ cluster, name }, revision) => {
      const disk = new SmallDisk(1_024 * MIB);
      // Writes are taken as long as 64 MiB and a segment are free.
      disk.freeBytes = 64.25 * MIB;
      cluster.partsOf.set(name, { statfs: disk.statfs });
      cluster.launch(name);
      await until("it listens", () => cluster.running.includes(name), { everyMs: 1 });
      expect(disk.looks).to.equal(1);
      await expectEqual(cluster, revision);
      expect(disk.looks).to.be.above(1);
    }));

  it("fails with DAMAGED if the log has recorded a snapshot whose files are missing", () =>
    withReceiver(async (receiver) => {
      const { cluster, name, stores } = receiver;
      await receiver.recordIntent();
      receiver.kill();
      for (const file of [INCOMING, ...receiver.stores.filter((store) => !stores.includes(store))])
        cluster.machine(name).disk.remove(`${DATA_DIR}/${GROUP}/${file}`);
      expect(await cluster.failureOf(name)).to.include({ code: "DAMAGED" });
    }));
});

describe("a node whose received snapshot is spoiled just before its installation (S12)", () => {
  for (const what of SPOILED) {
    it(`fetches another one, without a restart, after ${what} @long`, () =>
      withReceiver(async (receiver, revision) => {
        const { cluster, name } = receiver;
        const release = await receiver.receiveAll();
        receiver.spoil(what);
        release();
        await until("it heals", async () => (await cluster.status(name)).healing !== null);
        await expectEqual(cluster, revision);
        await expectEqual(cluster, await putMany(cluster, 50));
        await until("the other stores are removed", () => receiver.stores.length === 1);
      }));

    it(`goes on healing after ${what} in the snapshot that was to heal it @long`, () =>
      withReceiver(async (receiver, revision) => {
        const { cluster, name } = receiver;
        const release = await receiver.receiveAll();
        receiver.spoil("a damaged checkpoint");
        release();
        await until("it heals", async () => (await cluster.status(name)).healing !== null);
        cluster.machine(name).disk.syncMs = 10;
        await until("the second snapshot is whole", () => receiver.hasIncoming, { everyMs: 1 });
        receiver.spoil(what);
        await expectEqual(cluster, revision);
        expect(await cluster.metric(name, "raftkv_snapshots_received_total")).to.equal(3);
      }));

    it(`heals after a crash that follows ${what} @long`, () =>
      withReceiver(async (receiver, revision) => {
        const { cluster, name } = receiver;
        const release = await receiver.receiveAll();
        receiver.spoil(what);
        release();
        await until("it heals", async () => (await cluster.status(name)).healing !== null);
        receiver.kill();
        cluster.launch(name);
        await expectEqual(cluster, revision);
      }));
  }
});
