// `RecordingDisk` records a store's writes. Its `powerLoss(length, …)` returns what may survive a power loss after that
// many events, and `layOut` makes a directory of those remains. A plain `close()` takes no checkpoint, so it stands for
// a kill: the next opening rolls back to the last checkpoint, and counts that in `undoneChanges`.
import { expect } from "chai";
import { join } from "node:path";
import type { Store, StoreOptions } from "@raftkv/store";
import { byTier } from "@raftkv/kit";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { expectEqual } from "./support/equal.js";
import { expectContents } from "./support/expect-contents.js";
import { collectAndClose, expectRecords, whenCollected } from "./support/expect-records.js";
import {
  applyInSplits,
  applyTo,
  durableNow,
  modelOf,
  needsStamps,
  openWithGroup,
  randomLog,
  stamped,
  whenWritten,
} from "./support/log.js";
import type { Model, Operation } from "./support/model.js";
import { Random, withSeeds, withSeedsUntil } from "./support/random.js";
import { RecordingDisk, dumpRecords, layOut } from "./support/recording-disk.js";
import type { Remains } from "./support/recording-disk.js";

const LOG_LENGTH = 300;
/** The number of consecutive power losses in the random test. */
const LIVES = 4;

function put(key: string, value: string): Operation {
  return { kind: "put", key: Buffer.from(key), value: Buffer.from(value) };
}

function del(key: string): Operation {
  return { kind: "delete", key: Buffer.from(key) };
}

/** Applies the remaining entries so that each reaches LevelDB in a batch of its own. */
async function writeOneByOne(store: Store, operations: readonly Operation[]): Promise<void> {
  while (store.applied.index < operations.length) {
    await applyTo(store, operations, store.applied.index + 1);
    await whenWritten(store);
  }
}

/** Plays a power loss that keeps the last checkpoint, and of the last three batches only the third. */
function withLastOfThree({ events }: RecordingDisk): Remains {
  const batches = events.flatMap((event) => (event.kind === "write" ? [event.batch] : []));
  const checkpoint = events.findLast((event) => event.kind === "renamed")?.bytes ?? null;
  return { batches: [...batches.slice(0, -3), ...batches.slice(-1)], checkpoint };
}

/** Applies entries in random batches. Each checkpoint waits for `letFinish`, so that it spans several batches. */
async function applyWithCheckpoints(
  store: Store,
  operations: readonly Operation[],
  random: Random,
): Promise<void> {
  const end = Math.min(operations.length, store.applied.index + random.below(150));
  let checkpoint: Promise<unknown> = Promise.resolve();
  let letFinish = (): void => undefined;
  while (store.applied.index < end) {
    const to = Math.min(end, store.applied.index + 1 + random.below(12));
    // The store's first stamped entry waits for a checkpoint in progress, so holding that back would deadlock.
    if (needsStamps(store, operations, to)) letFinish();
    await applyTo(store, operations, to);
    if (random.chance(0.2)) {
      letFinish();
      await checkpoint;
      const durable = new Promise<void>((resolve) => (letFinish = resolve));
      checkpoint = store.checkpoint(() => durable);
    }
    if (random.chance(0.3)) letFinish();
    if (random.chance(0.2)) await new Promise((resolve) => setImmediate(resolve));
  }
  letFinish();
  await checkpoint;
}

/** Replays the rest of the log, collects all garbage, and asserts that exactly the expected records remain. */
async function replayAndExpectModel(
  root: string,
  remains: Remains,
  operations: readonly Operation[],
  model: Model,
  random: Random,
): Promise<void> {
  const last = join(root, "last", "1");
  await layOut(remains, last);
  const store = await openWithGroup(last);
  await applyInSplits(store, operations, operations.length, random);
  await expectContents(store, model, random);
  await collectAndClose(store);
  expectRecords(await dumpRecords(last), model);
}

function randomSizes(random: Random): Partial<StoreOptions> {
  return {
    cacheBytes: random.pick([0, 20_000, 10_000_000]),
    headerBytesMax: random.pick([0, 5_000, 10_000_000]),
    memtableBytesMax: random.pick([5_000, 10_000_000, 10_000_000]),
    collectedPerStep: random.pick([20, 40_000, 40_000]),
  };
}

function powerLossAtRandom(disk: RecordingDisk, directory: string, random: Random): Remains {
  return disk.powerLoss(random.below(disk.events.length + 1), directory, random);
}

describe("Store after a power loss that drops any of LevelDB's unsynced batches (S1, S3)", () => {
  afterEach(removeDirectories);

  it("S1: rolls a key back even if only the last of three later versions survives", async () => {
    const operations = ["1", "2", "3", "4"].map((value) => put("a", value));
    const root = await makeDirectory();
    const disk = new RecordingDisk();
    const store = await openWithGroup(join(root, "1"), {}, disk);
    await applyTo(store, operations, 1);
    const { index } = await store.checkpoint(durableNow);
    await writeOneByOne(store, operations);
    await store.close();
    const last = join(root, "last");
    await layOut(withLastOfThree(disk), last);
    const opened = await openWithGroup(last);
    expect(opened.applied.index).to.equal(index);
    expect(opened.undoneChanges).to.equal(1);
    expect(opened.get(Buffer.from("a"))).to.deep.include({ modRevision: 1, value: Buffer.from("1") });
    await opened.close();
  });

  // Three versions of "a" are written while a checkpoint is in progress, and only the last survives. That version alone
  // must be enough to restore the key's state at the checkpoint.
  for (const { was, before } of [
    { was: "changed since the checkpoint before", before: [put("a", "1"), put("a", "2")] },
    { was: "unchanged since the checkpoint before", before: [put("a", "1"), put("b", "2")] },
    { was: "deleted", before: [put("a", "1"), del("a")] },
    { was: "never put", before: [put("b", "1"), put("b", "2")] },
  ]) {
    it(`S1: rolls back a key that was ${was}, from a write during the checkpoint`, async () => {
      const operations = [...before, put("a", "3"), put("a", "4"), put("a", "5")];
      const root = await makeDirectory();
      const disk = new RecordingDisk();
      const store = await openWithGroup(join(root, "1"), {}, disk);
      await applyTo(store, operations, 1);
      await store.checkpoint(durableNow);
      await applyTo(store, operations, 2);
      // The checkpoint is sampled at entry 2, and not recorded until this callback returns.
      await store.checkpoint(() => writeOneByOne(store, operations));
      await store.close();
      const last = join(root, "last");
      await layOut(withLastOfThree(disk), last);
      const opened = await openWithGroup(last);
      expect(opened.applied.index).to.equal(2);
      expect(opened.undoneChanges).to.equal(1);
      await collectAndClose(opened);
      expectRecords(await dumpRecords(last), modelOf(before));
    });
  }

  for (const discarded of [[10], [40, 25], [3, 60, 30]]) {
    it(`S3: revives no store killed before its first checkpoint, at entry ${discarded.join(" and ")}`, async () => {
      // Each entry uses a revision, so any remains of a discarded store would be newer than the checkpoint at 1.
      const operations = Array.from({ length: 60 }, (_, i) => put(`key-${i % 7}`, `${i}`));
      const root = await makeDirectory();
      const directory = join(root, "before", "1");
      const disk = new RecordingDisk();
      for (const entries of discarded) {
        const killed = await openWithGroup(directory, { memtableBytesMax: 0 }, disk);
        await applyTo(killed, operations, entries);
        await killed.close();
      }
      const store = await openWithGroup(directory, {}, disk);
      await applyTo(store, operations, 1);
      await store.close({ checkpoint: durableNow });
      const random = new Random(1);
      const after = join(root, "after", "1");
      await layOut(disk.powerLoss(disk.events.length, directory, random), after);
      expectEqual(await dumpRecords(after), await dumpRecords(directory));
      const opened = await openWithGroup(after);
      expect(opened.applied.index).to.equal(1);
      expect(opened.undoneChanges).to.equal(0);
      await applyTo(opened, operations, operations.length);
      await expectContents(opened, modelOf(operations), random);
      await opened.close();
    });
  }

  it("S3: always opens at its checkpoint, and after the replay equals a store that never stopped", async () => {
    let undone = 0;
    let openingsAtCheckpoint = 0;
    const reached = () => ({
      "more than 40 changes undone": undone > 40,
      "more than 8 openings at a checkpoint": openingsAtCheckpoint > 8,
    });
    // More seeds are drawn until both counts are reached.
    await withSeedsUntil(byTier(2, 8), reached, async (random) => {
      const root = await makeDirectory();
      // From a random point on, the entries carry stamps: their time and author.
      const operations = stamped(randomLog(random, LOG_LENGTH), random.below(150));
      const model = modelOf(operations);
      let remains: Remains = { batches: [], checkpoint: null };
      for (let life = 0; life < LIVES; life++) {
        const directory = join(root, `life-${life}`, "1");
        await layOut(remains, directory);
        const disk = new RecordingDisk(remains);
        const store = await openWithGroup(directory, randomSizes(random), disk);
        undone += store.undoneChanges;
        if (store.applied.index > 0) openingsAtCheckpoint += 1;
        await expectContents(store, model, random);
        await applyWithCheckpoints(store, operations, random);
        await store.close();
        remains = powerLossAtRandom(disk, directory, random);
      }
      await replayAndExpectModel(root, remains, operations, model, random);
    });
  });

  it("S3: has exactly the checkpoint's records after a rollback", async () => {
    await withSeeds(byTier(1, 5), async (random) => {
      const directory = join(await makeDirectory(), "1");
      const operations = randomLog(random, LOG_LENGTH);
      const first = await openWithGroup(directory);
      await applyTo(first, operations, 100);
      const { revision } = await first.checkpoint(durableNow);
      await whenCollected(first);
      await first.close();
      const atCheckpoint = await dumpRecords(directory);

      const killed = await openWithGroup(directory);
      await applyInSplits(killed, operations, LOG_LENGTH, random);
      await killed.close();

      const rolledBack = await openWithGroup(directory);
      const laterChanges = modelOf(operations).changes.filter((change) => change.revision > revision);
      expect(rolledBack.undoneChanges).to.equal(laterChanges.length);
      await rolledBack.close();
      expectEqual(await dumpRecords(directory), atCheckpoint);
    });
  });

  it("S3: reaches the same state if the rollback is interrupted repeatedly", async () => {
    await withSeeds(byTier(1, 4), async (random) => {
      const root = await makeDirectory();
      const operations = randomLog(random, LOG_LENGTH);
      const model = modelOf(operations);
      const disk = new RecordingDisk();
      const directory = join(root, "first", "1");
      const store = await openWithGroup(directory, {}, disk);
      await applyTo(store, operations, 100);
      await store.checkpoint(durableNow);
      await applyInSplits(store, operations, LOG_LENGTH, random);
      await store.close();
      let remains = disk.powerLoss(disk.events.length, directory, random);
      for (let attempt = 0; attempt < 4; attempt++) {
        const again = join(root, `again-${attempt}`, "1");
        await layOut(remains, again);
        const recorded = new RecordingDisk(remains);
        const opened = await openWithGroup(again, {}, recorded);
        expect(opened.applied).to.deep.equal({ index: 100, term: 1 });
        await expectContents(opened, model, random);
        await applyInSplits(opened, operations, 100 + random.below(30), random);
        await opened.close();
        remains = powerLossAtRandom(recorded, again, random);
      }
      await replayAndExpectModel(root, remains, operations, model, random);
    });
  });
});
