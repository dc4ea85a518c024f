import { access, readdir } from "node:fs/promises";
import { join, relative } from "node:path";
import { expect } from "chai";
import { discardSnapshot, installSnapshot, receiveSnapshot, settleSnapshot } from "@raftkv/store";
import type { LogBegin, Store } from "@raftkv/store";
import { itLong, until } from "@raftkv/kit";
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

describe("Installing a snapshot (S10)", () => {
  const random = new Random(11);
  const operations = randomLog(random, 200);
  const model = modelOf(operations);
  // The Raft log's base is its last compacted entry. Setting it to the snapshot's index commits the installation.
  const base: LogBegin = { index: NEW, term: 1 };
  let chunks: Buffer[];
  let target: string;
  let root: string;

  before(async () => {
    root = await makeDirectory();
    const source = await openWithGroup(join(root, "source"));
    await applyInSplits(source, operations, NEW, random);
    const reader = await source.openSnapshot();
    chunks = [];
    for (let chunk = await reader.chunk(0); chunk !== null; chunk = await reader.chunk(chunks.length)) {
      chunks.push(chunk);
    }
    await reader.close();
    await source.close();
    await removeDirectories();
  });
  afterEach(removeDirectories);

  async function oldStore(): Promise<Store> {
    target = join(await makeDirectory(), "target");
    const store = await openWithGroup(target);
    await applyInSplits(store, operations, OLD, random);
    await store.checkpoint(durableNow);
    await applyTo(store, operations, OLD + 10);
    return store;
  }

  async function receive(disk?: FailingDisk): Promise<void> {
    const writer = await receiveSnapshot(target, {}, disk);
    for (const chunk of chunks) await writer.add(chunk);
    await writer.finish();
  }

  /** Checks the state that a node recovers when it restarts with the log base `logBase`. */
  async function expectAfterStart(index: number, logBase: LogBegin | null, what: string): Promise<void> {
    const installed = await settleSnapshot(target, logBase);
    const store = await openWithGroup(target);
    expect(store.applied.index, what).to.equal(index);
    expect((await store.hash()).hash, what).to.equal(model.hash(model.revisionAt[index] ?? -1));
    expect(installed && index === OLD, what).to.equal(false);
    await applyInSplits(store, operations, 200, random);
    expect((await store.hash()).hash, what).to.equal(model.hash(model.revisionAt[200] ?? -1));
    await untilOldRemoved(target);
    await store.close({ checkpoint: durableNow });
    const names = await readdir(target);
    expect(names, what).to.have.length(2).and.to.include("checkpoint");
  }

  it("makes the data durable, then writes checkpoint.incoming, and installs with one rename", async () => {
    await (await oldStore()).close();
    const disk = new FailingDisk();
    await receive(disk);
    expect(disk.steps).to.deep.equal(RECEIVING);
    disk.reset(Number.POSITIVE_INFINITY, false);
    await installSnapshot(target, disk);
    expect(disk.steps).to.deep.equal(INSTALLING);
    await expectAfterStart(NEW, base, "installed");
  });

  itLong("leaves the old store in place if any step of receiving fails", async () => {
    for (const late of [false, true]) {
      for (let failAt = 1; failAt < RECEIVING.length; failAt += 1) {
        const what = `${RECEIVING[failAt]}${late ? ", failing after its effect" : ""}`;
        const live = await oldStore();
        const disk = new FailingDisk();
        disk.reset(failAt, late);
        const error = await receive(disk).catch((reason: unknown) => reason);
        expect(error, what).to.be.instanceOf(Error);
        // The live store is unaffected, and the log never got the snapshot's base.
        expect(live.applied.index, what).to.equal(OLD + 10);
        await applyTo(live, operations, OLD + 12);
        await live.close();
        await disk.closeDatabases();
        await expectAfterStart(OLD, { index: 0, term: 0 }, what);
      }
    }
  });

  it("is completed at the next start if the log has the base but the rename failed", async () => {
    for (const late of [false, true]) {
      for (let failAt = 0; failAt < INSTALLING.length; failAt += 1) {
        const what = `${INSTALLING[failAt]}${late ? ", failing after its effect" : ""}`;
        await (await oldStore()).close();
        await receive();
        const disk = new FailingDisk();
        disk.reset(failAt, late);
        expect(await installSnapshot(target, disk).catch((reason: unknown) => reason)).to.be.instanceOf(
          Error,
        );
        await expectAfterStart(NEW, base, what);
      }
    }
  });

  it("is completed even if settleSnapshot fails repeatedly", async () => {
    await (await oldStore()).close();
    await receive();
    for (const late of [false, true]) {
      for (let failAt = 0; failAt < INSTALLING.length; failAt += 1) {
        const disk = new FailingDisk();
        disk.reset(failAt, late);
        await settleSnapshot(target, base, disk).catch(() => undefined);
      }
    }
    await expectAfterStart(NEW, base, "after many tries");
  });

  it("is abandoned unless the log's base has the snapshot's index and term", async () => {
    const others: (LogBegin | null)[] = [
      null,
      { index: 0, term: 0 },
      { index: OLD, term: 1 },
      { index: NEW, term: 2 },
      { index: NEW + 1, term: 1 },
    ];
    for (const other of others) {
      await (await oldStore()).close();
      await receive();
      await expectAfterStart(OLD, other, JSON.stringify(other));
    }
  });

  it("stays pending if the store is opened without settleSnapshot", async () => {
    await (await oldStore()).close();
    await receive();
    await (await openWithGroup(target)).close();
    await expectAfterStart(NEW, base, "opened before the log was asked");
  });

  it("discardSnapshot leaves no files, and concurrent receivers use separate generations", async () => {
    const live = await oldStore();
    await receive();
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
    await expectAfterStart(NEW, base, "the second");
  });

  /** Returns a real disk that awaits `remove`, with the relative path, before it removes a file of the old store. */
  function diskWithRemoval(remove: (path: string) => Promise<void>): StoreDisk {
    const fileSystem = {
      ...nodeFileSystem,
      remove: async (path: string): Promise<void> => {
        const within = relative(target, path);
        if (within.startsWith("store-1")) await remove(within);
        await nodeFileSystem.remove(path);
      },
    };
    return { ...REAL_DISK, fileSystem };
  }

  it("serves while the old store is being removed, and resumes the removal after a restart", async () => {
    await (await oldStore()).close();
    await receive();
    await installSnapshot(target);
    const removed: string[] = [];
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    const disk = diskWithRemoval((path) => {
      removed.push(path);
      return released;
    });
    const store = await openWithGroup(target, {}, disk);
    expect((await store.hash()).hash).to.equal(model.hash(model.revisionAt[NEW] ?? -1));
    await until("the removal has begun", () => removed.length > 0);
    const next = await receiveSnapshot(target, {}, disk);
    await access(join(target, "store-3"));
    await next.abort();
    const closed = store.close({ checkpoint: durableNow });
    release();
    await closed;
    expect(removed, "a file of it at a time").to.have.length(1);
    expect((await readdir(target)).sort()).to.deep.equal(["checkpoint", "store-1", "store-2"]);
    await expectAfterStart(NEW, base, "closed in the middle of the removal");
  });

  it("serves even if the old store cannot be removed, and calls onNotRemoved", async () => {
    await (await oldStore()).close();
    await receive();
    await installSnapshot(target);
    const reported: string[] = [];
    const disk = diskWithRemoval(() => Promise.reject(new Error("the disk says no")));
    const onNotRemoved = ({ message }: Error): unknown => reported.push(message);
    const store = await openWithGroup(target, { onNotRemoved }, disk);
    await until("it is told", () => reported.length > 0);
    await applyInSplits(store, operations, NEW + 10, random);
    await store.close();
    expect(reported).to.deep.equal(["the disk says no"]);
    await expectAfterStart(NEW, base, "after a removal that failed");
  });
});
