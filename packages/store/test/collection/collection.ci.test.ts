// The collector removes the history below the compaction floor, one window of revisions at a time, and then frees the
// disk space with a merge (a manual LevelDB compaction). A pack is one LevelDB record with the changes of eight
// revisions. A note is a record that lists the versions which a series of packs replaces.

import { expect } from "chai";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Store } from "@raftkv/store";
import { byTier, until } from "@raftkv/kit";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { PACK_REVISIONS } from "../../dist/record/change-ref.js";
import { readCheckpoint, writeCheckpoint } from "../../dist/checkpoint/checkpoint-file.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import { openLevel } from "../../dist/disk/open-database.js";
import { REAL_DISK, storeOptions } from "../../dist/options.js";
import type { StoreDisk } from "../../dist/options.js";
import { isNote } from "../../dist/disk/packs/pack-notes.js";
import { ALL_CHANGES, isChange, isMark, revisionOfChange } from "../../dist/record/record-keys.js";
import { expectContents } from "../support/expect-contents.js";
import { collectAndClose, expectRecords, whenCollected } from "../support/expect-records.js";
import { HeldDisk } from "../support/held-disk.js";
import {
  applyInSplits,
  applyTo,
  durableNow,
  modelOf,
  openWithGroup,
  randomLog,
  whenWritten,
} from "../support/log.js";
import type { KeyOperation, Operation } from "../support/model.js";
import { withSeeds, withSeedsUntil } from "../support/random.js";
import { RecordingDisk, dumpRecords, isBarrier, layOut } from "../support/recording-disk.js";
import type { DiskEvent, Remains } from "../support/recording-disk.js";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const putValue = (key: string, value: Buffer): KeyOperation => ({ kind: "put", key: bytes(key), value });
const put = (key: string): KeyOperation => putValue(key, bytes("v"));
const remove = (key: string): KeyOperation => ({ kind: "delete", key: bytes(key) });
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const compact: Operation = { kind: "compact", behind: 0 };
const ALL_KEYS = { start: bytes(""), end: null };

const SMALL_TABLES = { tableBytes: 16 * 1024, writeBufferBytes: 64 * 1024 };
const LARGE_VALUE = Buffer.alloc(10_000, "v");
/** These 600 puts overwrite ten keys, so a compaction turns nearly all of their 6 MB into garbage. */
const OVERWRITES = Array.from({ length: 600 }, (_, i) => putValue(`key-${i % 10}`, LARGE_VALUE));

/** Gives the collector time to do what a test expects it not to do. */
async function passTurns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await nextTurn();
}

/** Collects everything, closes the store, and expects only the records that reads from the floor on need. */
async function expectNoGarbage(store: Store, directory: string, log: readonly Operation[]): Promise<void> {
  await collectAndClose(store);
  expectRecords(await dumpRecords(directory), modelOf(log));
}

/** Returns the real disk, except for the free space that it reports. */
function diskWithFreeBytes(freeBytes: () => number): StoreDisk {
  return { ...REAL_DISK, fileSystem: { ...nodeFileSystem, freeBytes: async () => freeBytes() } };
}

/** A removal of a change or a pack is either a deletion or a mark that is written in its place. */
function isRemoval({ key, value }: { key: Buffer; value: Buffer | null }): boolean {
  return isChange(key) && (value === null || isMark(value));
}

/** Reduces the events to LevelDB's flushes and its batches. A batch that only removes changes is a "removal". */
function flushesAndBatches(events: readonly DiskEvent[]): string[] {
  const steps: string[] = [];
  for (const event of events) {
    if (event.kind === "flush" && !event.latest) steps.push("flush");
    if (event.kind !== "write") continue;
    const onlyRemoves = event.batch.operations.every((each) => isRemoval(each) && !isBarrier(each.key));
    steps.push(onlyRemoves ? "removal" : "other");
  }
  return steps;
}

async function notesIn(directory: string, recordsMax: number): Promise<unknown[]> {
  const level = await openLevel(join(directory, "store-1"), { ...storeOptions({}), create: false });
  const iterator = level.iterator({ ...ALL_CHANGES, reverse: false, highWaterMarkBytes: 1 << 20 });
  const records = await iterator.nextv(recordsMax);
  await iterator.close();
  await level.close();
  return records.filter(([key, value]) => isNote(key, value));
}

/** Returns the total size of all LevelDB tables below the directory. */
function tableBytesIn(directory: string): number {
  let bytesSum = 0;
  for (const file of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!file.name.endsWith(".ldb")) continue;
    const size = statSync(join(file.parentPath, file.name), { throwIfNoEntry: false })?.size;
    bytesSum += size ?? 0;
  }
  return bytesSum;
}

describe("Collector", () => {
  afterEach(removeDirectories);

  it("S8: keeps exactly the records that reads from the floor on need, for any step size", async () => {
    await withSeeds(byTier(1, 5), async (random) => {
      const directory = await makeDirectory();
      const operations = randomLog(random, 200);
      const model = modelOf(operations);
      const options = {
        collectedPerStep: random.pick([5, 20, 40_000]),
        cacheBytes: random.pick([0, 10_000, 1_000_000]),
        headerBytesMax: random.pick([0, 3_000, 1_000_000]),
        // With a table size of 0, even the smallest removal is worth a merge.
        tableBytes: random.pick([0, 100, 1_000_000]),
      };
      const store = await openWithGroup(directory, options);
      while (store.applied.index < operations.length) {
        const count = 1 + random.below(60);
        await applyTo(store, operations, Math.min(operations.length, store.applied.index + count));
        if (random.chance(0.5)) await store.checkpoint(durableNow);
        if (random.chance(0.3)) await whenCollected(store);
        await expectContents(store, model, random);
      }
      await collectAndClose(store);
      expectRecords(await dumpRecords(directory), model);
    });
  });

  it("S8: keeps the deletions at the floor itself for watches, until the floor rises", async () => {
    const directory = await makeDirectory();
    const both: Operation = { kind: "txn", operations: [remove("b"), remove("a")] };
    const operations = [put("a"), put("b"), both, compact, put("c"), compact];
    // Entry 4 sets the floor to the revision of the deletions, and entry 6 raises it.
    for (const to of [4, 6]) {
      const store = await openWithGroup(directory);
      await applyTo(store, operations, to);
      await store.checkpoint(durableNow);
      await whenCollected(store);
      const model = modelOf(operations.slice(0, to));
      const { changes } = await store.changes(model.floor, { maxChanges: 1, maxBytes: 1, fromFloor: true });
      expect(changes).to.deep.equal(model.changes.filter(({ revision }) => revision === model.floor));
      await collectAndClose(store);
      expectRecords(await dumpRecords(directory), model);
    }
  });

  it("S4: uses the checkpoint's floor, not a newer one that a rollback would undo", async () => {
    const directory = await makeDirectory();
    const operations = [put("a"), put("a"), put("a"), compact];
    let store = await openWithGroup(directory);
    await applyTo(store, operations, 3);
    await store.checkpoint(durableNow);
    await applyTo(store, operations, 4);
    expect(store.compactionFloor).to.equal(3);
    await store.close();
    store = await openWithGroup(directory);
    expect(store.compactionFloor).to.equal(0);
    expect(store.get(bytes("a"), { revision: 1 })).to.include({ modRevision: 1 });
    await store.close();
  });

  it("S4: lets a rollback undo a put whose preceding deletion has been collected", async () => {
    for (const cacheBytes of [0, 1_000_000]) {
      const directory = await makeDirectory();
      const operations = [put("a"), put("a"), remove("a"), put("b"), compact, put("a"), put("a")];
      let store = await openWithGroup(directory, { cacheBytes, headerBytesMax: cacheBytes });
      await applyTo(store, operations, 5);
      await store.checkpoint(durableNow);
      await applyTo(store, operations, 7);
      await whenCollected(store);
      // Each open rolls back to the checkpoint at entry 5, where "a" is deleted.
      for (let opening = 0; opening < 2; opening++) {
        await store.close();
        store = await openWithGroup(directory, { cacheBytes, headerBytesMax: cacheBytes });
        expect(store.get(bytes("a"))).to.equal(null);
        await applyTo(store, operations, 7);
        expect(store.get(bytes("a"))).to.include({ createRevision: 5, modRevision: 6, version: 2 });
        expect(store.get(bytes("a"), { revision: 4 })).to.equal(null);
      }
      await expectNoGarbage(store, directory, operations);
    }
  });

  it("S4: keeps a put that arrives while the key's earlier deletion is being collected", async () => {
    await withSeeds(byTier(1, 4), async (random) => {
      const directory = await makeDirectory();
      const keys = Array.from({ length: 40 }, (_, i) => `key-${i}`);
      const operations = [...keys.map(put), ...keys.map(remove), compact];
      const compactedAt = operations.length;
      for (let i = 0; i < 60; i++) {
        const key = random.pick(keys);
        operations.push(random.chance(0.8) ? put(key) : remove(key));
      }
      const store = await openWithGroup(directory, {
        collectedPerStep: random.pick([8, 1_000]),
        cacheBytes: 0,
        headerBytesMax: 0,
      });
      await applyTo(store, operations, compactedAt);
      await store.checkpoint(durableNow);
      for (let to = compactedAt + 1; to <= operations.length; to++) {
        await applyTo(store, operations, to);
        await passTurns(random.below(4));
      }
      const model = modelOf(operations);
      await expectContents(store, model, random);
      await collectAndClose(store);
      expectRecords(await dumpRecords(directory), model);
    });
  });

  it("S8: resumes after a power loss between any two steps, and leaks no record", async () => {
    let steps = 0;
    const reached = () => ({ "more than 25 steps": steps > 25 });
    await withSeedsUntil(byTier(1, 6), reached, async (random) => {
      const root = await makeDirectory();
      // Consecutive single puts and deletes are stored in packs.
      const single = (): Operation => (random.chance(0.9) ? put : remove)(`key-${random.below(6)}`);
      const isPacked = random.chance(0.5);
      const operations = [
        ...(isPacked ? Array.from({ length: 120 }, single) : randomLog(random, 80)),
        compact,
      ];
      const model = modelOf(operations);
      let remains: Remains = { batches: [], checkpoint: null };
      // Each life starts from what the last power loss left, and loses power somewhere in its own collection.
      for (let life = 0; life < 4; life++) {
        const directory = join(root, `life-${life}`, "1");
        await layOut(remains, directory);
        const disk = new RecordingDisk(remains);
        const store = await openWithGroup(directory, { collectedPerStep: random.pick([3, 10, 40]) }, disk);
        await applyInSplits(store, operations, operations.length, random);
        await store.checkpoint(durableNow);
        const begin = disk.events.length;
        await whenCollected(store);
        await store.close();
        const collection = disk.events.slice(begin);
        steps += collection.filter(({ kind }) => kind === "flush").length;
        remains = disk.powerLoss(begin + random.below(collection.length + 1), directory, random);
      }

      const last = join(root, "last", "1");
      await layOut(remains, last);
      const store = await openWithGroup(last);
      await expectContents(store, model, random);
      await collectAndClose(store);
      expectRecords(await dumpRecords(last), model);
    });
  });

  it("S8: removes a fully obsolete pack as one record, and keeps the live changes of others", async () => {
    const directory = await makeDirectory();
    const operations: Operation[] = [put("once")];
    for (let i = 0; i < 4_000; i++) operations.push(put(`key-${i % 30}`));
    operations.push(compact);
    const disk = new RecordingDisk();
    const store = await openWithGroup(directory, {}, disk);
    await applyTo(store, operations, operations.length);
    const begin = disk.events.length;
    await collectAndClose(store);
    // The 4,000 puts fill about 4,000 / 8 = 500 packs.
    const removals = disk.events
      .slice(begin)
      .flatMap((event) => (event.kind === "write" ? event.batch.operations : []))
      .filter(isRemoval);
    expect(removals.length).to.be.within(400, 600);
    expectRecords(await dumpRecords(directory), modelOf(operations));
  });

  it("S8: flushes before and after each batch of removals, so that it gets its own table", async () => {
    const directory = await makeDirectory();
    const operations = [put("a"), put("b"), put("a"), remove("b"), compact];
    const disk = new RecordingDisk();
    const store = await openWithGroup(directory, {}, disk);
    await applyTo(store, operations, operations.length);
    const begin = disk.events.length;
    await collectAndClose(store);
    const steps = flushesAndBatches(disk.events.slice(begin));
    const removals = steps.flatMap((step, at) => (step === "removal" ? [at] : []));
    expect(removals).to.have.length.above(0);
    for (const at of removals) expect([steps[at - 1], steps[at + 1]]).to.deep.equal(["flush", "flush"]);
  });

  it("S8: rereads a pack that extends beyond the end of a full window", async () => {
    const directory = await makeDirectory();
    const puts = (prefix: string, from: number, to: number): Operation[] =>
      Array.from({ length: to - from }, (_, i) => put(`${prefix}-${from + i}`));
    // Five removals of unpacked changes fill a window.
    const operations = [
      ...puts("single", 1, 8), // Revisions 1 to 7 come before the first pack.
      ...puts("once", 8, 152),
      ...puts("single", 1, 8), // Revisions 152 to 158 replace them, and so fill the window.
      ...puts("filler", 0, 2),
      ...puts("once", 61, 68), // The pack of revision 160, just after that window, replaces other keys.
      ...puts("later", 0, 200),
      compact,
    ];
    const store = await openWithGroup(directory, { collectedPerStep: 5 });
    await applyTo(store, operations, operations.length);
    await expectNoGarbage(store, directory, operations);
  });

  it("S8: skips the revisions that a restore left out, however many", async () => {
    const directory = await makeDirectory();
    const before = await openWithGroup(directory);
    const earlier = [put("a"), put("a")];
    await applyTo(before, earlier, 2);
    await before.close({ checkpoint: durableNow });
    const checkpoint = await readCheckpoint(nodeFileSystem, directory);
    if (checkpoint === null) throw new Error("a store that was closed behind a checkpoint has one");
    const restored = 2 ** 52;
    await writeCheckpoint(nodeFileSystem, directory, { ...checkpoint, revision: restored, floor: restored });

    const store = await openWithGroup(directory);
    await whenCollected(store);
    // The three new puts get the revisions `restored` + 1 to 3, and the third replaces the first.
    await applyTo(store, [...earlier, put("a"), put("b"), put("a"), compact], 6);
    await collectAndClose(store);
    const changes = [...(await dumpRecords(directory)).keys()].map((key) => Buffer.from(key, "hex"));
    expect(changes.filter(isChange).map((key) => revisionOfChange(key) - restored)).to.deep.equal([2, 3]);
  });

  it("S8: frees the disk space of removed changes, even if nothing else is written", async () => {
    const directory = await makeDirectory();
    const operations = [...OVERWRITES, compact];
    const store = await openWithGroup(directory, SMALL_TABLES);
    await applyTo(store, operations, 600);
    await store.checkpoint(durableNow);
    const before = tableBytesIn(directory);
    expect(before).to.be.above(600 * LARGE_VALUE.length);
    await applyTo(store, operations, 601);
    await store.checkpoint(durableNow);
    await whenCollected(store);
    await until("the space is given back", () => tableBytesIn(directory) <= before / 5);
    await store.close();
  });

  it("S8: frees the disk space of changes written before the store was opened", async () => {
    const directory = await makeDirectory();
    const operations: Operation[] = [];
    const value = Buffer.alloc(1_000, "v");
    for (let life = 0; life < 6; life++) {
      for (let i = 0; i < 1_000; i++) operations.push(putValue(`key-${i}`, value));
      operations.push(compact);
      const store = await openWithGroup(directory, SMALL_TABLES);
      await applyTo(store, operations, operations.length);
      await store.checkpoint(durableNow);
      await whenCollected(store);
      // A block is 64 KiB, and half of each may stay.
      await until("the space is given back", () => tableBytesIn(directory) <= 3_000_000);
      await store.close({ checkpoint: durableNow });
    }
  });

  it("S8: frees disk space only after an open snapshot is closed", async () => {
    const directory = await makeDirectory();
    const operations = [...OVERWRITES, compact];
    const store = await openWithGroup(directory, SMALL_TABLES);
    await applyTo(store, operations, 600);
    const snapshot = await store.openSnapshot();
    await applyTo(store, operations, 601);
    await store.checkpoint(durableNow);
    const before = tableBytesIn(directory);
    await whenCollected(store);
    await passTurns(200);
    expect(tableBytesIn(directory), "LevelDB would write all of it again").to.be.below(before * 1.3);
    await snapshot.close();
    await until("the space is given back", () => tableBytesIn(directory) <= before / 5);
    await store.close();
  });

  it("W12: postpones a merge on a full disk, and retries at a checkpoint but not at each read", async () => {
    const directory = await makeDirectory();
    const space = { asked: 0, free: 0 };
    const disk = diskWithFreeBytes(() => {
      space.asked += 1;
      return space.free;
    });
    const store = await openWithGroup(directory, SMALL_TABLES, disk);
    const operations = [...OVERWRITES, compact];
    await applyTo(store, operations, operations.length);
    await store.checkpoint(durableNow);
    // The collector checks the free space once to choose its pace, and once before the merge.
    await until("it asks for space", () => space.asked > 1);
    for (let read = 0; read < 50; read++) {
      await store.range({ range: ALL_KEYS });
      await nextTurn();
    }
    expect(space.asked).to.equal(2);
    const before = tableBytesIn(directory);
    space.free = Number.MAX_SAFE_INTEGER;
    await store.checkpoint(durableNow);
    await until("the space is given back", () => tableBytesIn(directory) <= before / 5);
    await store.close();
  });

  it("S8: frees the space of changes that were removed but not merged before a restart", async () => {
    const directory = await makeDirectory();
    const fullDisk = diskWithFreeBytes(() => 0);
    const operations = [...OVERWRITES, compact, put("other")];
    const earlier = await openWithGroup(directory, SMALL_TABLES, fullDisk);
    await applyTo(earlier, operations, 601);
    await collectAndClose(earlier);
    const before = tableBytesIn(directory);
    expect(before).to.be.above(500 * LARGE_VALUE.length);
    const store = await openWithGroup(directory, SMALL_TABLES);
    await applyTo(store, operations, 602);
    await store.checkpoint(durableNow);
    await until("the space is given back", () => tableBytesIn(directory) < before / 5);
    await store.close();
  });

  it("S8: frees the space of changes whose removal no checkpoint recorded before the process ended", async () => {
    const directory = await makeDirectory();
    const operations = [...OVERWRITES, compact, put("other")];
    const earlier = await openWithGroup(
      directory,
      SMALL_TABLES,
      diskWithFreeBytes(() => 0),
    );
    await applyTo(earlier, operations, 601);
    await earlier.checkpoint(durableNow);
    await whenCollected(earlier);
    await earlier.close();
    const before = tableBytesIn(directory);
    expect(before).to.be.above(500 * LARGE_VALUE.length);
    const store = await openWithGroup(directory, SMALL_TABLES);
    await applyTo(store, operations, 602);
    await store.checkpoint(durableNow);
    await until("the space is given back", () => tableBytesIn(directory) < before / 5);
    await store.close();
  });

  it("S8: resumes by itself when the store is reopened", async () => {
    const directory = await makeDirectory();
    const keys = Array.from({ length: 20 }, (_, i) => `key-${i}`);
    const operations = [...keys.map(put), ...keys.map(put), compact];
    let store = await openWithGroup(directory, { collectedPerStep: 1 });
    await applyTo(store, operations, operations.length);
    await store.checkpoint(durableNow);
    await store.close();
    store = await openWithGroup(directory);
    expect(store.collected).to.be.below(40);
    await whenCollected(store);
    expect(store.collected).to.equal(40);
    await store.close();
  });

  it("S8: stops at the revision of a running read, and resumes when the read ends", async () => {
    const operations = [put("a"), put("b"), put("a"), remove("b"), put("a"), compact];
    const model = modelOf(operations);
    const disk = new HeldDisk();
    const store = await openWithGroup(await makeDirectory(), { cacheBytes: 0, headerBytesMax: 0 }, disk);
    await applyTo(store, operations, 5);
    await store.checkpoint(durableNow);
    const release = disk.holdScans();
    const range = ALL_KEYS;
    const read = store.range({ range, revision: 2 });
    await applyTo(store, operations, 6);
    await store.checkpoint(durableNow);
    await until("the collection comes to the reader", () => store.collected >= 2);
    await passTurns(100);
    expect(store.collected).to.equal(2);
    release();
    expect((await read).entries).to.deep.equal(model.range({ range, revision: 2 }));
    await whenCollected(store);
    expect(store.collected).to.equal(5);
    await store.close();
  });

  it("S8: keeps a revision that Store.hold pins, while other readers get COMPACTED", async () => {
    const operations = [put("a"), put("b"), put("a"), remove("b"), put("a"), compact];
    const store = await openWithGroup(await makeDirectory(), { cacheBytes: 0, headerBytesMax: 0 });
    await applyTo(store, operations, 5);
    await store.checkpoint(durableNow);
    const held = store.hold(2);
    await applyTo(store, operations, 6);
    await store.checkpoint(durableNow);
    await until("the collection comes to the reader", () => store.collected >= 2);
    await passTurns(100);
    expect(store.collected).to.equal(2);
    const range = ALL_KEYS;
    const { entries } = await held.rangeList({ range });
    expect(entries.toArray()).to.deep.equal(modelOf(operations).range({ range, revision: 2 }));
    const refused = await store.range({ range, revision: 2 }).catch((error: unknown) => error);
    expect(refused).to.have.property("code", "COMPACTED");
    held.release();
    await whenCollected(store);
    expect(store.collected).to.equal(5);
    await store.close();
  });

  it("S5: writes a queued removal before a later put of the same key", async () => {
    const directory = await makeDirectory();
    const operations = [put("a"), remove("a"), compact, put("b"), put("a")];
    const disk = new HeldDisk();
    const store = await openWithGroup(directory, {}, disk);
    await applyTo(store, operations, 3);
    // The callback runs just before the checkpoint starts the collector, so the removals queue behind a held write.
    let release = (): void => undefined;
    await store.checkpoint(async () => {
      release = disk.holdWrites();
      await applyTo(store, operations, 4);
      await until("a write is held", () => disk.writesHeld > 0);
    });
    // The removal of the latest version of "a" is now queued but not written. The new put is queued after it.
    await until("a removal is handed over", () => disk.removals > 0);
    await applyTo(store, operations, 5);
    release();
    await expectNoGarbage(store, directory, operations);
  });

  it("S8: uses the notes, and so reads few packs of a mostly obsolete history", async () => {
    const directory = await makeDirectory();
    const changes = 20_000;
    const operations: Operation[] = Array.from({ length: changes }, (_, i) => put(`key-${(i * 7) % 31}`));
    operations.push(put("other"), remove("other"), compact);
    const disk = new RecordingDisk();
    const store = await openWithGroup(directory, {}, disk);
    await applyTo(store, operations, operations.length);
    await expectNoGarbage(store, directory, operations);
    expect(disk.changesRead).to.be.below(changes / PACK_REVISIONS / 10);
    expect(await notesIn(directory, changes), "the notes are removed too").to.deep.equal([]);
  });

  it("S8: removes only the obsolete changes of a transaction, wherever a window ends", async () => {
    for (const collectedPerStep of [60, 61, 62, 63, 64, 32_768]) {
      const directory = await makeDirectory();
      const both: Operation = { kind: "txn", operations: [put("a"), put("b")] };
      // A later put replaces "a" of the last transaction, whose "b" stays live.
      const singles = Array.from({ length: 100 }, (_, i) => put(i === 26 ? "a" : `key-${64 + i}`));
      const operations = [...Array.from({ length: 64 }, () => both), ...singles, compact];
      const store = await openWithGroup(directory, { collectedPerStep });
      await applyTo(store, operations, operations.length);
      await expectNoGarbage(store, directory, operations);
    }
  });

  it("S8: waits on a busy store until half of the history can be collected", async () => {
    const disk = new RecordingDisk();
    const store = await openWithGroup(await makeDirectory(), {}, disk);
    const operations: Operation[] = [];
    // A store is busy from 8 MiB between two checkpoints on, and eight of these values still fit a pack.
    const busyPuts = 11_000;
    const value = Buffer.alloc(900);
    const applyAndCheckpoint = async ({ puts, floor }: { puts: number; floor: number }): Promise<void> => {
      for (let i = 0; i < puts; i++) operations.push(putValue(`key-${i % 31}`, value));
      operations.push({ kind: "compact", behind: store.revision + puts - floor });
      await applyTo(store, operations, operations.length);
      await store.checkpoint(durableNow);
    };

    // Only 3,300 of 11,000 revisions can be collected.
    await applyAndCheckpoint({ puts: busyPuts, floor: 3_300 });
    // One check measures four ranges: the changes since the last checkpoint, the range to scan, and both sides of it.
    const sizesPerLook = 4;
    await until("it has looked at the sizes", () => disk.sizesAsked >= sizesPerLook);
    for (let reads = 0; reads < 20; reads++) {
      await store.range({ range: { start: bytes("a"), end: null } });
      await nextTurn();
    }
    expect(disk.sizesAsked, "a read that ends brings no other look").to.equal(sizesPerLook);
    expect([store.collected, disk.changesRead]).to.deep.equal([0, 0]);

    // 12,000 of 22,000 are more than half.
    await applyAndCheckpoint({ puts: busyPuts, floor: 12_000 });
    await whenCollected(store);
    expect(store.collected).to.equal(12_000);

    // After only ten puts the store is no longer busy, so it collects at once.
    await applyAndCheckpoint({ puts: 10, floor: 22_000 });
    await whenCollected(store);
    await store.close();
  });

  it("S4: keeps a put that is written while it looks up the key's earlier deletion", async () => {
    const directory = await makeDirectory();
    const operations = [put("a"), remove("a"), compact, put("a")];
    const disk = new HeldDisk();
    let store = await openWithGroup(directory, { memtableBytesMax: 0 }, disk);
    await applyTo(store, operations, 2);
    await store.close({ checkpoint: durableNow });
    store = await openWithGroup(directory, { memtableBytesMax: 0 }, disk);
    const release = disk.holdLookups();
    await applyTo(store, operations, 3);
    await store.checkpoint(durableNow);
    await until("the deletion is looked up", () => disk.lookups > 0);
    await applyTo(store, operations, 4);
    await whenWritten(store);
    release();
    await expectNoGarbage(store, directory, operations);
  });
});
