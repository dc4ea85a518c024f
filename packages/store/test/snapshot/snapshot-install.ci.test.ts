// A follower installs a snapshot in three steps. It receives the data into a new `store-N` directory. Then it sets the
// Raft log's base, its last compacted entry, to the snapshot's index, which commits the installation. At last it
// renames `checkpoint.incoming`. After a crash, `settleSnapshot` finishes or abandons the work, going by that base.

import { access, readdir } from "node:fs/promises";
import { join, relative } from "node:path";
import { expect } from "chai";
import { discardSnapshot, installSnapshot, receiveSnapshot, settleSnapshot } from "@raftkv/store";
import type { LogBegin, Store } from "@raftkv/store";
import { failure, until } from "@raftkv/kit";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import { REAL_DISK } from "../../dist/options.js";
import type { StoreDisk } from "../../dist/options.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { FailingDisk } from "../support/failing-disk.js";
import { applyInSplits, applyTo, durableNow, modelOf, openWithGroup, randomLog } from "../support/log.js";
import { untilOldRemoved } from "../support/old-generations.js";
import { Random } from "../support/random.js";

/** The log indexes of the old store's checkpoint and of the snapshot. */
const OLD = 40;
const NEW = 90;
const LOG_LENGTH = 200;
const SNAPSHOT_BASE: LogBegin = { index: NEW, term: 1 };
/** The disk operations of receiving a snapshot and of installing it, as `FailingDisk` names them. */
const RECEIVING = [
  "open store-2",
  "batch sync: false",
  "batch sync: false",
  "batch sync: false",
  "flush",
  "batch sync: true",
  "flush latest",
  "sync store-2",
  "write checkpoint.incoming.tmp",
  "rename checkpoint.incoming.tmp checkpoint.incoming",
  "sync target",
];
const INSTALLING = ["rename checkpoint.incoming checkpoint", "sync target"];

/** Returns a disk for each step from `first` on that fails before its effect, and one that fails after it. */
function failingDisks(steps: readonly string[], first = 0): { disk: FailingDisk; what: string }[] {
  const disks = [];
  for (const late of [false, true]) {
    for (let failAt = first; failAt < steps.length; failAt += 1) {
      const disk = new FailingDisk();
      disk.reset(failAt, late);
      disks.push({ disk, what: `${steps[failAt]} fails ${late ? "after" : "before"} its effect` });
    }
  }
  return disks;
}

/** Returns a real disk that awaits `beforeRemove` before it removes a file of the old store in `target`. */
function diskWithRemoval(target: string, beforeRemove: (path: string) => Promise<void>): StoreDisk {
  const fileSystem = {
    ...nodeFileSystem,
    remove: async (path: string): Promise<void> => {
      const within = relative(target, path);
      if (within.startsWith("store-1")) await beforeRemove(within);
      await nodeFileSystem.remove(path);
    },
  };
  return { ...REAL_DISK, fileSystem };
}

describe("Installing a snapshot (S10)", () => {
  const random = new Random(11);
  const operations = randomLog(random, LOG_LENGTH);
  const model = modelOf(operations);
  const hashAt = (index: number): string => model.hash(model.revisionAt[index] ?? -1);
  /** The snapshot at `NEW`, which is made once for all tests. */
  const chunks: Buffer[] = [];

  before(async () => {
    const root = await makeDirectory();
    const source = await openWithGroup(join(root, "source"));
    await applyInSplits(source, operations, NEW, random);
    const reader = await source.openSnapshot();
    for (let chunk = await reader.chunk(0); chunk !== null; chunk = await reader.chunk(chunks.length)) {
      chunks.push(chunk);
    }
    await reader.close();
    await source.close();
    await removeDirectories();
  });
  afterEach(removeDirectories);

  /** Returns a follower's open store, which is ten entries past its checkpoint at `OLD`, and its directory. */
  async function openOldStore(): Promise<{ target: string; live: Store }> {
    const target = join(await makeDirectory(), "target");
    const live = await openWithGroup(target);
    await applyInSplits(live, operations, OLD, random);
    await live.checkpoint(durableNow);
    await applyTo(live, operations, OLD + 10);
    return { target, live };
  }

  async function receive(target: string, disk?: FailingDisk): Promise<void> {
    const writer = await receiveSnapshot(target, {}, disk);
    for (const chunk of chunks) await writer.add(chunk);
    await writer.finish();
  }

  /** Returns the directory of a closed old store, where the snapshot is received but not installed. */
  async function withReceivedSnapshot(disk?: FailingDisk): Promise<string> {
    const { target, live } = await openOldStore();
    await live.close();
    await receive(target, disk);
    return target;
  }

  /** Restarts as a node with `logBase` does. The store must open at `opensAt`, go on, and leave one generation. */
  async function expectRestart(
    target: string,
    { logBase, opensAt }: { logBase: LogBegin | null; opensAt: number },
    what?: string,
  ): Promise<void> {
    const installed = await settleSnapshot(target, logBase);
    if (opensAt === OLD) expect(installed, what).to.equal(false);
    const store = await openWithGroup(target);
    expect(store.applied.index, what).to.equal(opensAt);
    expect((await store.hash()).hash, what).to.equal(hashAt(opensAt));
    await applyInSplits(store, operations, LOG_LENGTH, random);
    expect((await store.hash()).hash, what).to.equal(hashAt(LOG_LENGTH));
    await untilOldRemoved(target);
    await store.close({ checkpoint: durableNow });
    expect(await readdir(target), what)
      .to.have.length(2)
      .and.to.include("checkpoint");
  }

  it("makes the data durable, then writes checkpoint.incoming, and installs with one rename", async () => {
    const disk = new FailingDisk();
    const target = await withReceivedSnapshot(disk);
    expect(disk.steps).to.deep.equal(RECEIVING);
    disk.reset(Number.POSITIVE_INFINITY, false);
    await installSnapshot(target, disk);
    expect(disk.steps).to.deep.equal(INSTALLING);
    await expectRestart(target, { logBase: SNAPSHOT_BASE, opensAt: NEW });
  });

  it("leaves the old store in place if any step of receiving fails", async () => {
    for (const { disk, what } of failingDisks(RECEIVING, 1)) {
      const { target, live } = await openOldStore();
      const outcome = await receive(target, disk).catch((reason: unknown) => reason);
      expect(outcome, what).to.be.instanceOf(Error);
      // The live store is unaffected, and the log never got the snapshot's base.
      expect(live.applied.index, what).to.equal(OLD + 10);
      await applyTo(live, operations, OLD + 12);
      await live.close();
      await disk.closeDatabases();
      await expectRestart(target, { logBase: { index: 0, term: 0 }, opensAt: OLD }, what);
    }
  });

  it("is completed at the next start if the log has the base but the rename failed", async () => {
    for (const { disk, what } of failingDisks(INSTALLING)) {
      const target = await withReceivedSnapshot();
      expect(await failure(installSnapshot(target, disk))).to.be.instanceOf(Error);
      await expectRestart(target, { logBase: SNAPSHOT_BASE, opensAt: NEW }, what);
    }
  });

  it("is completed even if settleSnapshot fails repeatedly", async () => {
    const target = await withReceivedSnapshot();
    for (const { disk } of failingDisks(INSTALLING))
      await settleSnapshot(target, SNAPSHOT_BASE, disk).catch(() => undefined);
    await expectRestart(target, { logBase: SNAPSHOT_BASE, opensAt: NEW });
  });

  it("is abandoned unless the log's base has the snapshot's index and term", async () => {
    const otherBases: (LogBegin | null)[] = [
      null,
      { index: 0, term: 0 },
      { index: OLD, term: 1 },
      { index: NEW, term: 2 },
      { index: NEW + 1, term: 1 },
    ];
    for (const logBase of otherBases) {
      const target = await withReceivedSnapshot();
      await expectRestart(target, { logBase, opensAt: OLD }, JSON.stringify(logBase));
    }
  });

  it("stays pending if the store is opened without settleSnapshot", async () => {
    const target = await withReceivedSnapshot();
    await (await openWithGroup(target)).close();
    await expectRestart(target, { logBase: SNAPSHOT_BASE, opensAt: NEW });
  });

  it("discardSnapshot leaves no files, and concurrent receivers use separate generations", async () => {
    const { target, live } = await openOldStore();
    await receive(target);
    await discardSnapshot(target);
    await discardSnapshot(target);
    expect((await readdir(target)).sort()).to.deep.equal(["checkpoint", "store-1"]);
    const first = await receiveSnapshot(target);
    const second = await receiveSnapshot(target);
    await access(join(target, "store-3"));
    await first.abort();
    for (const chunk of chunks) await second.add(chunk);
    await second.finish();
    await live.close();
    await expectRestart(target, { logBase: SNAPSHOT_BASE, opensAt: NEW });
  });

  it("serves while the old store is being removed, and resumes the removal after a restart", async () => {
    const target = await withReceivedSnapshot();
    await installSnapshot(target);
    const removed: string[] = [];
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    const disk = diskWithRemoval(target, (path) => {
      removed.push(path);
      return released;
    });
    const store = await openWithGroup(target, {}, disk);
    expect((await store.hash()).hash).to.equal(hashAt(NEW));
    await until("the removal has begun", () => removed.length > 0);

    // Another snapshot can be received meanwhile.
    const next = await receiveSnapshot(target, {}, disk);
    await access(join(target, "store-3"));
    await next.abort();

    // Closing waits for the file that is being removed, and leaves the others.
    const closed = store.close({ checkpoint: durableNow });
    release();
    await closed;
    expect(removed, "files removed").to.have.length(1);
    expect((await readdir(target)).sort()).to.deep.equal(["checkpoint", "store-1", "store-2"]);
    await expectRestart(target, { logBase: SNAPSHOT_BASE, opensAt: NEW });
  });

  it("serves even if the old store cannot be removed, and calls onNotRemoved", async () => {
    const target = await withReceivedSnapshot();
    await installSnapshot(target);
    const reported: string[] = [];
    const disk = diskWithRemoval(target, () => Promise.reject(new Error("the disk says no")));
    const onNotRemoved = ({ message }: Error): unknown => reported.push(message);
    const store = await openWithGroup(target, { onNotRemoved }, disk);
    await until("it is told", () => reported.length > 0);
    await applyInSplits(store, operations, NEW + 10, random);
    await store.close();
    expect(reported).to.deep.equal(["the disk says no"]);
    await expectRestart(target, { logBase: SNAPSHOT_BASE, opensAt: NEW });
  });
});
