import { expect } from "chai";
import { join } from "node:path";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import { StoreFailedError } from "@raftkv/store";
import type { Store } from "@raftkv/store";
import { until } from "@raftkv/kit";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { FailingDisk } from "../support/failing-disk.js";
import {
  applyInSplits,
  applyTo,
  durableNow,
  modelOf,
  openWithGroup,
  randomLog,
  whenWritten,
} from "../support/log.js";
import { Random } from "../support/random.js";

/** The disk operations of one checkpoint, as `FailingDisk` names them. The store's directory is called `1`. */
const STEPS = [
  "flush",
  "batch sync: true",
  "sync store-1",
  "add latest",
  "write checkpoint.tmp",
  "rename checkpoint.tmp checkpoint",
  "sync 1",
];
const RENAME_STEP = STEPS.indexOf("rename checkpoint.tmp checkpoint");

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const forgetSteps = (disk: FailingDisk): void => disk.reset(Number.POSITIVE_INFINITY, false);
const failFromNextStep = (disk: FailingDisk): void => disk.reset(0, false);

/** A promise that is resolved from outside. */
function gate(): { promise: Promise<void>; open: () => void } {
  let open = (): void => undefined;
  const promise = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { promise, open };
}

describe("Store.checkpoint", () => {
  const random = new Random(1);
  const operations = randomLog(random, 200);
  const model = modelOf(operations);

  /** Opens a new store that has applied 50 of the 200 entries and has a checkpoint there. */
  async function openAtEntry50() {
    const path = join(await makeDirectory(), "1");
    const failing = new FailingDisk();
    const reported: StoreFailedError[] = [];
    const opened = await openWithGroup(path, { onFailure: (error) => reported.push(error) }, failing);
    await applyInSplits(opened, operations, 50, random);
    await opened.checkpoint(durableNow);
    await whenCollected(opened);
    return { directory: path, disk: failing, failures: reported, store: opened };
  }

  let directory: string;
  let disk: FailingDisk;
  let store: Store;
  let failures: StoreFailedError[];

  beforeEach(async () => {
    ({ directory, disk, failures, store } = await openAtEntry50());
  });
  afterEach(async () => {
    await store.close();
    await removeDirectories();
  });

  const expectAt = async (opened: Store, index: number): Promise<void> => {
    expect(opened.applied.index).to.equal(index);
    expect(opened.revision).to.equal(model.revisionAt[index]);
    expect((await opened.hash()).hash).to.equal(model.hash(model.revisionAt[index] ?? -1));
  };

  /** Closes the store without a checkpoint, and expects the next open to roll back to this entry. */
  const expectRestartAt = async (index: number): Promise<void> => {
    await store.close();
    store = await openWithGroup(directory);
    await expectAt(store, index);
  };

  it("S2: makes the changes durable, then the latest versions, and replaces the file last", async () => {
    await applyTo(store, operations, 100);
    await whenWritten(store);
    forgetSteps(disk);
    await store.checkpoint(durableNow);
    expect(disk.steps).to.deep.equal(STEPS);
    expect(store.checkpointed).to.include({ index: 100, term: 1, revision: model.revisionAt[100] });
  });

  it("S2: fails the store if any step fails, and leaves either the old or the new checkpoint", async () => {
    for (const isAfterEffect of [false, true]) {
      for (const [failAt, step] of STEPS.entries()) {
        const what = `${step} fails ${isAfterEffect ? "after" : "without"} its effect`;
        const victim = await openAtEntry50();
        await applyTo(victim.store, operations, 100);
        await whenWritten(victim.store);

        victim.disk.reset(failAt, isAfterEffect);
        const error = await victim.store.checkpoint(durableNow).catch((reason: unknown) => reason);
        expect(error, what).to.be.instanceOf(StoreFailedError).with.property("code", "STORE_FAILED");
        expect(victim.failures, what).to.deep.equal([error]);
        expect(() => victim.store.get(Buffer.from("a")), what).to.throw(StoreFailedError);
        expect(() => victim.store.beginBatch(), what).to.throw(StoreFailedError);
        await victim.store.close();

        const isRenamed = failAt > RENAME_STEP || (failAt === RENAME_STEP && isAfterEffect);
        const opened = await openWithGroup(victim.directory);
        await expectAt(opened, isRenamed ? 100 : 50);
        await applyInSplits(opened, operations, 200, random);
        await expectAt(opened, 200);
        await opened.close();
      }
    }
  });

  it("S2: waits until the Raft log is durable, and records the state at which it started", async () => {
    await applyTo(store, operations, 100);
    const durable = gate();
    const asked: number[] = [];
    const made = store.checkpoint((index) => {
      asked.push(index);
      return durable.promise;
    });
    await nextTurn();
    await applyInSplits(store, operations, 150, random);
    await until("the log is asked", () => asked.length > 0);
    expect(store.checkpointed?.index).to.equal(50);
    durable.open();
    expect((await made).index).to.equal(100);
    expect(asked).to.deep.equal([100]);
    await expectRestartAt(100);
  });

  it("S2: keeps the previous checkpoint and the store running if the log cannot become durable", async () => {
    await applyTo(store, operations, 100);
    const error = new Error("the log failed");
    expect(await store.checkpoint(() => Promise.reject(error)).catch((reason: unknown) => reason)).to.equal(
      error,
    );
    expect(store.checkpointed?.index).to.equal(50);
    await applyInSplits(store, operations, 120, random);
    await expectRestartAt(50);

    // A later checkpoint works as usual.
    await applyInSplits(store, operations, 120, random);
    expect((await store.checkpoint(durableNow)).index).to.equal(120);
    await applyInSplits(store, operations, 150, random);
    await expectRestartAt(120);
    expect(failures).to.deep.equal([]);
  });

  it("runs concurrent calls in order, and writes nothing if nothing was applied since the last", async () => {
    await applyTo(store, operations, 60);
    const first = gate();
    const both = [store.checkpoint(() => first.promise)];
    await nextTurn();
    await applyTo(store, operations, 70);
    both.push(store.checkpoint(durableNow));
    first.open();
    expect((await Promise.all(both)).map((made) => made.index)).to.deep.equal([60, 70]);
    forgetSteps(disk);
    expect((await store.checkpoint(durableNow)).index).to.equal(70);
    expect(disk.steps).to.deep.equal([]);
  });

  it("S3: runs during a clean close, so that the next open has nothing to undo", async () => {
    await applyInSplits(store, operations, 130, random);
    await store.close({ checkpoint: durableNow });
    store = await openWithGroup(directory);
    expect(store.undoneChanges).to.equal(0);
    await expectAt(store, 130);

    // In contrast, a close without a checkpoint leaves entries 131 to 160 to undo.
    await applyInSplits(store, operations, 160, random);
    await store.close();
    store = await openWithGroup(directory);
    const undone = model.changes.filter(
      ({ revision }) => revision > (model.revisionAt[130] ?? 0) && revision <= (model.revisionAt[160] ?? 0),
    );
    expect(store.undoneChanges).to.equal(undone.length);
    await expectAt(store, 130);
  });

  it("S3: the rollback to a checkpoint reports the keys that it looks up to onOpening", async () => {
    await store.close();
    store = await openWithGroup(join(directory, "told"));
    const putAll = async (): Promise<void> => {
      const batch = store.beginBatch();
      batch.beginEntry(store.applied.index + 1, 1);
      for (let i = 0; i < 1_000; i++) batch.put(Buffer.from(`key-${i}`), Buffer.from("value"));
      await store.applyMutationsRaft(batch);
    };
    await putAll();
    await store.checkpoint(durableNow);
    await putAll();
    await whenWritten(store);
    await store.close();
    let reported = 0;
    const onOpening = (records: number): void => void (reported += records);
    store = await openWithGroup(join(directory, "told"), { onOpening });
    expect([store.undoneChanges, reported]).to.deep.equal([1_000, 1_000]);
  });

  it("W11: open syncs the checkpoint's directory first, and LevelDB's before any write", async () => {
    await applyInSplits(store, operations, 60, random);
    await store.close();
    forgetSteps(disk);
    store = await openWithGroup(directory, {}, disk);
    expect(disk.steps).to.deep.equal(["sync 1", "open store-1", "sync store-1", "batch sync: false"]);
  });

  // The metadata is what the group saves with a checkpoint. Here it is the applied index, named "index".
  it("S3: records the metadata at which it started, and the next open restores that state", async () => {
    await store.close();
    store = await openWithGroup(join(directory, "fresh"));
    await applyTo(store, operations, 1);
    const durable = gate();
    const made = store.checkpoint(() => durable.promise);
    await nextTurn();
    await applyTo(store, operations, 2);
    expect(store.state("index")).to.equal(null);
    durable.open();
    await made;
    expect(store.state("index")).to.deep.equal(Uint8Array.from(Buffer.from("1")));
    await store.close();
    store = await openWithGroup(join(directory, "fresh"));
    expect(store.state("index")).to.deep.equal(Uint8Array.from(Buffer.from("1")));
    expect(store.state("other")).to.equal(null);
  });

  it("S9: a failed background write fails the store, and calls onFailure once", async () => {
    await whenWritten(store);
    failFromNextStep(disk);
    await applyTo(store, operations, 51);
    await until("the failure is told", () => failures.length > 0);
    expect(failures[0]?.message).to.include("batch sync: false failed");
    expect(() => store.get(Buffer.from("a"))).to.throw(StoreFailedError);
    for (const call of [store.hash(), store.checkpoint(durableNow)]) {
      expect(await call.catch((reason: unknown) => reason)).to.equal(failures[0]);
    }
    expect(failures).to.have.length(1);
    await expectRestartAt(50);
  });

  it("S9: a write that waits behind a failed flush reports that failure, so that the node can heal", async () => {
    const { fileSystem, openDatabase } = new FailingDisk();
    const [flushBegun, flushMayEnd] = [gate(), gate()];
    const addLatest = async (): Promise<never> => {
      flushBegun.open();
      await flushMayEnd.promise;
      throw new Error("a table cannot be read");
    };
    const failing = {
      fileSystem,
      openDatabase: async (...given: Parameters<typeof openDatabase>) =>
        Object.assign(await openDatabase(...given), { addLatest }),
    };
    const own = await openWithGroup(
      await makeDirectory(),
      { memtableBytesMax: 4_096, onFailure() {} },
      failing,
    );
    const write = (index: number, bytes: number): Promise<void> => {
      const batch = own.beginBatch();
      batch.beginEntry(index, 1);
      batch.put(Buffer.from(`key${index}`), Buffer.alloc(bytes), 0);
      return own.applyMutationsRaft(batch);
    };
    await write(1, 1);
    const made = own.checkpoint(durableNow).catch(String);
    await flushBegun.promise;
    const written = write(2, 100_000).catch(String);
    await whenWritten(own);
    flushMayEnd.open();
    for (const outcome of [await made, await written]) expect(outcome).to.include("a table cannot be read");
    await own.close();
  });

  it("S9: rejects if a concurrent write fails, and the store can still be closed", async () => {
    const failing = new FailingDisk();
    // The checkpoint is held in a sync of a directory while the write fails.
    const syncBegun = gate();
    const syncMayEnd = gate();
    let isHeld = false;
    const syncDirectory = async (path: string): Promise<void> => {
      if (isHeld) {
        syncBegun.open();
        await syncMayEnd.promise;
      }
      await nodeFileSystem.syncDirectory(path);
    };
    const { openDatabase, fileSystem } = failing;
    const slow = { openDatabase, fileSystem: { ...fileSystem, syncDirectory } };
    const reported: StoreFailedError[] = [];
    const onFailure = (error: StoreFailedError): unknown => reported.push(error);
    const own = await openWithGroup(await makeDirectory(), { onFailure }, slow);
    await applyTo(own, operations, 1);
    isHeld = true;
    const made = own.checkpoint(durableNow).catch((reason: unknown) => reason);
    await syncBegun.promise;
    failFromNextStep(failing);
    await applyTo(own, operations, 2);
    await until("the failure is told", () => reported.length > 0);
    syncMayEnd.open();
    expect(await made).to.equal(reported[0]);
    await own.close();
  });

  it("S9: a failed write in sync mode rejects every batch that waits for it", async () => {
    const failing = new FailingDisk();
    const synced = await openWithGroup(await makeDirectory(), { mode: "sync" }, failing);
    failFromNextStep(failing);
    const puts = ["1", "2", "3"].map(
      (text) => ({ kind: "put", key: Buffer.from(text), value: Buffer.from(text) }) as const,
    );
    const outcomes = [1, 2, 3].map((to) => applyTo(synced, puts, to).catch((reason: unknown) => reason));
    for (const outcome of outcomes) expect(await outcome).to.be.instanceOf(StoreFailedError);
    await synced.close();
  });
});
