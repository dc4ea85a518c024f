import { expect } from "chai";
import { fork } from "node:child_process";
import { once } from "node:events";
import { Store, StoreError, StoreOpenError } from "@raftkv/store";
import { byTier } from "@raftkv/kit";
import { isPack } from "../dist/disk/packs/change-packs.js";
import { PACK_REVISIONS } from "../dist/record/change-ref.js";
import { isNote } from "../dist/disk/packs/pack-notes.js";
import { isChange, revisionOfChange } from "../dist/record/record-keys.js";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { expectEqual } from "./support/equal.js";
import { expectContents } from "./support/expect-contents.js";
import { applyInSplits, applyTo, durableNow, modelOf, openWithGroup, randomLog } from "./support/log.js";
import { Random, withSeeds } from "./support/random.js";
import { RecordingDisk, dumpRecords } from "./support/recording-disk.js";
import type { RecordedBatch } from "./support/recording-disk.js";

/**
 * Returns the revisions of each of a batch's records of changes, in order. A pack is one record with several revisions.
 * A note only summarizes packs, so it is left out.
 */
function revisionsIn({ operations }: RecordedBatch): { first: number; last: number }[] {
  return operations.flatMap(({ key, value }) => {
    if (!isChange(key) || (value !== null && isNote(key, value))) return [];
    const first = revisionOfChange(key);
    const count = value !== null && isPack(key, value) ? PACK_REVISIONS : 1;
    return [{ first, last: first + count - 1 }];
  });
}

/** Starts a process that applies the seed's log, and kills it after that many batches, unless it ends first. */
async function applyUntilKilled(
  directory: string,
  { seed, round, reports }: { seed: number; round: number; reports: number },
): Promise<void> {
  const script = new URL("support/victim.js", import.meta.url);
  const child = fork(script, [directory, `${seed}`, `${round}`], { stdio: "inherit" });
  let received = 0;
  await new Promise<void>((resolve, reject) => {
    child.on("message", () => {
      received += 1;
      if (received === reports) resolve();
    });
    child.on("exit", (code) => {
      if (code === 0) resolve();
      else reject(new Error(`the victim exited with ${code}`));
    });
  });
  child.removeAllListeners("exit");
  const exit = child.exitCode === null ? once(child, "exit") : null;
  child.kill("SIGKILL");
  await exit;
}

describe("Store's contents", () => {
  afterEach(removeDirectories);

  it("S3: match the model after any mix of batches, reads, checkpoints and restarts", async () => {
    await withSeeds(byTier(1, 6), async (random) => {
      const directory = await makeDirectory();
      const operations = randomLog(random, 400);
      const model = modelOf(operations);
      const options = {
        cacheBytes: random.pick([0, 10_000, 1_000_000]),
        headerBytesMax: random.pick([0, 3_000, 1_000_000]),
        unwrittenBytesMax: random.pick([0, 1_000_000]),
      };
      let store = await openWithGroup(directory, options);
      while (store.applied.index < operations.length) {
        const count = 1 + random.below(40);
        await applyTo(store, operations, Math.min(operations.length, store.applied.index + count));
        await expectContents(store, model, random);
        if (random.chance(0.1)) await store.checkpoint(durableNow);
        if (random.chance(0.1)) {
          await store.close({ checkpoint: random.chance(0.5) ? durableNow : null });
          store = await openWithGroup(directory, options);
          expect(store.revision).to.equal(model.revisionAt[store.applied.index]);
        }
      }
      expect((await store.hash()).hash).to.equal(model.hash(model.revision));
      await store.close();
    });
  });

  it("F1: are the same records for any batching of the log and any cache size", async () => {
    const random = new Random(7);
    const operations = randomLog(random, 500);
    const dumps: Map<string, Buffer>[] = [];
    for (const cacheBytes of [0, 5_000, 64_000_000]) {
      const directory = await makeDirectory();
      const store = await openWithGroup(directory, { cacheBytes, headerBytesMax: cacheBytes });
      await applyInSplits(store, operations, operations.length, random);
      await store.close({ checkpoint: durableNow });
      dumps.push(await dumpRecords(directory));
    }
    expect(dumps[0]?.size).to.be.above(300);
    expectEqual(dumps[1], dumps[0]);
    expectEqual(dumps[2], dumps[0]);
  });

  it("hash as the model does at old and current revisions, also during writes", async () => {
    const random = new Random(11);
    const operations = randomLog(random, 600);
    const model = modelOf(operations);
    const store = await openWithGroup(await makeDirectory(), {
      writeBufferBytes: 65_536,
      cacheBytes: 20_000,
    });
    await applyInSplits(store, operations, 300, random);
    const early = store.revision;
    const hashing = store.hash();
    await applyInSplits(store, operations, 600, random);
    expect(await hashing).to.deep.equal({ revision: early, appliedIndex: 300, hash: model.hash(early) });
    for (const revision of [store.compactionFloor, store.compactionFloor + 3, store.revision]) {
      expect((await store.hash(revision)).hash, `at ${revision}`).to.equal(model.hash(revision));
    }
    expect(await store.hash()).to.include({ revision: model.revision, appliedIndex: 600 });
    await store.close();
  });

  it("S5: reach LevelDB one batch after the other, and only as whole entries", async () => {
    const random = new Random(13);
    const operations = randomLog(random, 400);
    const disk = new RecordingDisk();
    const store = await openWithGroup(await makeDirectory(), {}, disk);
    await applyInSplits(store, operations, 400, random);
    await store.close();

    let writing = 0;
    for (const { kind } of disk.events) {
      if (kind === "write") writing += 1;
      if (kind === "written") writing -= 1;
      expect(writing, "batches on their way at once").to.be.within(0, 1);
    }

    const batches = disk.events.flatMap((event) => (event.kind === "write" ? [event.batch] : []));
    let lastRevision = 0;
    for (const batch of batches) {
      const endOfPreviousBatch = lastRevision;
      for (const { first, last } of revisionsIn(batch)) {
        expect(first, "no revision is split over two batches").to.be.above(endOfPreviousBatch);
        expect(first, "no revision is skipped").to.be.at.most(lastRevision + 1);
        lastRevision = last;
      }
    }
    expect(lastRevision).to.equal(store.revision);
  });

  it("stay within the memory limits for cached values and for unwritten changes", async () => {
    const options = { cacheBytes: 2_000_000, unwrittenBytesMax: 500_000, memtableBytesMax: 300_000 };
    const store = await openWithGroup(await makeDirectory(), options);
    const cachedBytesMax = options.cacheBytes + 3 * options.memtableBytesMax;
    const value = Buffer.alloc(1_000);
    let [unwrittenMost, cachedMost] = [0, 0];
    for (let i = 0; i < 20_000; i++) {
      const batch = store.beginBatch();
      batch.beginEntry(i + 1, 1);
      batch.put(Buffer.from(`key-${i}`), value);
      await store.applyMutationsRaft(batch);
      unwrittenMost = Math.max(unwrittenMost, store.unwrittenBytes);
      cachedMost = Math.max(cachedMost, store.cachedBytes);
    }
    expect(unwrittenMost).to.be.below(options.unwrittenBytesMax + 2_000);
    expect(cachedMost).to.be.below(cachedBytesMax);
    for (let i = 0; i < 20_000; i += 37) {
      const found = store.get(Buffer.from(`key-${i}`));
      expect([found?.modRevision, found?.value.length]).to.deep.equal([i + 1, 1_000]);
      expect(store.cachedBytes).to.be.below(cachedBytesMax);
    }
    await store.close();
  });

  it("S3: match the model at the checkpoint after a SIGKILL at a random moment", async () => {
    const directory = await makeDirectory({ disk: true });
    const seed = 5;
    const operations = randomLog(new Random(seed), 4_000);
    const model = modelOf(operations);
    const random = new Random(99);
    let undone = 0;
    // A kill may come when there is nothing to undo, so the rounds go on until one has undone something.
    for (let round = 0; round < byTier(2, 6) || (undone === 0 && round < 60); round++) {
      await applyUntilKilled(directory, { seed, round, reports: 1 + random.below(40) });
      const store = await openWithGroup(directory);
      undone += store.undoneChanges;
      const revision = model.revisionAt[store.applied.index] ?? -1;
      expect(store.revision).to.equal(revision);
      expect((await store.hash()).hash).to.equal(model.hash(revision));
      await store.close();
    }
    expect(undone, "changes undone over all rounds").to.be.above(0);
  });

  it("Store.open fails with STORE_OPEN_FAILED if the directory is already open", async () => {
    const directory = await makeDirectory();
    const store = await Store.open(directory);
    await store.applyMutations([]);
    const error = await Store.open(directory).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(StoreOpenError).with.property("code", "STORE_OPEN_FAILED");
    expect((error as StoreOpenError).message).to.match(/store-1 cannot be opened: .*lock/i);
    await store.close();
  });

  it("Store.open fails with INVALID_ARGUMENT for a negative, fractional or NaN size", async () => {
    const directory = await makeDirectory();
    for (const cacheBytes of [-1, 0.5, Number.NaN]) {
      const error = await Store.open(directory, { cacheBytes }).catch((reason: unknown) => reason);
      expect(error).to.be.instanceOf(StoreError).with.property("code", "INVALID_ARGUMENT");
    }
  });
});
