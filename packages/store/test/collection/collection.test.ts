// The collector removes the history below the compaction floor, one window of revisions at a time, and then frees the
// disk space with a merge (a manual LevelDB compaction). A pack is one LevelDB record with the changes of eight
// revisions. A note is a record that lists the versions which a series of packs replaces.

import { expect } from "chai";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { byTier, itLong, until } from "@raftkv/kit";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { PACK_REVISIONS } from "../../dist/record/change-ref.js";
import { readCheckpoint, writeCheckpoint } from "../../dist/checkpoint/checkpoint-file.js";
import { openLevel } from "../../dist/disk/database.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import { REAL_DISK, storeOptions } from "../../dist/options.js";
import { isNote } from "../../dist/disk/pack-notes.js";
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
import type { Remains } from "../support/recording-disk.js";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const put = (key: string): Operation => ({ kind: "put", key: bytes(key), value: bytes("v") });
const remove = (key: string): Operation => ({ kind: "delete", key: bytes(key) });
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const compact: Operation = { kind: "compact", behind: 0 };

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
        await applyTo(
          store,
          operations,
          Math.min(operations.length, store.applied.index + 1 + random.below(60)),
        );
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
    const both: Operation = {
      kind: "txn",
      operations: ["b", "a"].map((key) => ({ kind: "delete", key: bytes(key) })),
    };
    const operations = [put("a"), put("b"), both, compact, put("c"), compact];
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
      for (let opening = 0; opening < 2; opening++) {
        await store.close();
        store = await openWithGroup(directory, { cacheBytes, headerBytesMax: cacheBytes });
        expect(store.get(bytes("a"))).to.equal(null);
        await applyTo(store, operations, 7);
        expect(store.get(bytes("a"))).to.include({ createRevision: 5, modRevision: 6, version: 2 });
        expect(store.get(bytes("a"), { revision: 4 })).to.equal(null);
      }
      await collectAndClose(store);
      expectRecords(await dumpRecords(directory), modelOf(operations));
    }
  });

  it("S4: keeps a put that arrives while the key's earlier deletion is being collected", async () => {
    await withSeeds(byTier(1, 4), async (random) => {
      const directory = await makeDirectory();
      const keys = Array.from({ length: 40 }, (_, i) => `key-${i}`);
      const operations = [...keys.map(put), ...keys.map(remove), compact];
      const again: Operation[] = [];
      for (let i = 0; i < 60; i++) {
        const key = random.pick(keys);
        again.push(random.chance(0.8) ? put(key) : remove(key));
      }
      operations.push(...again);
      const store = await openWithGroup(directory, {
        collectedPerStep: random.pick([8, 1_000]),
        cacheBytes: 0,
        headerBytesMax: 0,
      });
      await applyTo(store, operations, 81);
      await store.checkpoint(durableNow);
      for (let to = 82; to <= operations.length; to++) {
        await applyTo(store, operations, to);
        for (let turns = random.below(4); turns > 0; turns--) {
          await nextTurn();
        }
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
        steps += disk.events.slice(begin).filter(({ kind }) => kind === "flush").length;
        remains = disk.powerLoss(begin + random.below(disk.events.length - begin + 1), directory, random);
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
    // The 4,000 puts fill about 500 packs. The keys of changes and packs start with 0x48 ("H").
    const removals = disk.events
      .slice(begin)
      .flatMap((event) => (event.kind === "write" ? event.batch.operations : []))
      .filter(({ key, value }) => key[0] === 0x48 && (value === null || isMark(value)));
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
    const steps = disk.events.slice(begin).flatMap((event) => {
      if (event.kind === "flush") return event.latest ? [] : ["flush"];
      if (event.kind !== "write") return [];
      const isRemoval = event.batch.operations.every(
        ({ key, value }) => isChange(key) && !isBarrier(key) && (value === null || isMark(value)),
      );
      return [isRemoval ? "removal" : "other"];
    });
    const removals = steps.flatMap((step, at) => (step === "removal" ? [at] : []));
    expect(removals).to.have.length.above(0);
    for (const at of removals) expect([steps[at - 1], steps[at + 1]]).to.deep.equal(["flush", "flush"]);
  });

  it("S8: rereads a pack that extends beyond the end of a full window", async () => {
    const directory = await makeDirectory();
    const puts = (prefix: string, from: number, to: number): Operation[] =>
      Array.from({ length: to - from }, (_, i) => put(`${prefix}-${from + i}`));
    // Five removals of unpacked changes fill a window. The second seven puts of "single" cause those just before the
    // pack of revision 160, whose puts supersede other keys.
    const operations = [
      ...puts("single", 1, 8),
      ...puts("once", 8, 152),
      ...puts("single", 1, 8),
      ...puts("filler", 0, 2),
      ...puts("once", 61, 68),
      ...puts("later", 0, 200),
      compact,
    ];
    const store = await openWithGroup(directory, { collectedPerStep: 5 });
    await applyTo(store, operations, operations.length);
    await collectAndClose(store);
    expectRecords(await dumpRecords(directory), modelOf(operations));
  });

  it("S8: skips the revisions that a restore left out, however many", async () => {
    const directory = await makeDirectory();
    const before = await openWithGroup(directory);
    await applyTo(before, [put("a"), put("a")], 2);
    await before.close({ checkpoint: durableNow });
    const checkpoint = await readCheckpoint(nodeFileSystem, directory);
    if (checkpoint === null) throw new Error("a store that was closed behind a checkpoint has one");
    const revision = 2 ** 52;
    await writeCheckpoint(nodeFileSystem, directory, { ...checkpoint, revision, floor: revision });
    const store = await openWithGroup(directory);
    await whenCollected(store);
    await applyTo(store, [put("a"), put("a"), put("a"), put("b"), put("a"), compact], 6);
    await collectAndClose(store);
    const changes = [...(await dumpRecords(directory)).keys()].map((key) => Buffer.from(key, "hex"));
    expect(changes.filter(isChange).map((key) => revisionOfChange(key) - revision)).to.deep.equal([2, 3]);
  });

  it("S8: frees the disk space of removed changes, even if nothing else is written", async () => {
    const directory = await makeDirectory();
    const value = Buffer.alloc(10_000, "v");
    const operations: Operation[] = [];
    for (let i = 0; i < 600; i++) operations.push({ kind: "put", key: bytes(`key-${i % 10}`), value });
    operations.push(compact);
    const store = await openWithGroup(directory, { tableBytes: 16 * 1024, writeBufferBytes: 64 * 1024 });
    await applyTo(store, operations, 600);
    await store.checkpoint(durableNow);
    const before = tableBytesIn(directory);
    expect(before).to.be.above(600 * value.length);
    await applyTo(store, operations, 601);
    await store.checkpoint(durableNow);
    await whenCollected(store);
    await until("the room is given back", () => tableBytesIn(directory) <= before / 5);
    await store.close();
  });

  itLong("S8: frees the disk space of changes written before the store was opened", async () => {
    const directory = await makeDirectory();
    const options = { tableBytes: 16 * 1024, writeBufferBytes: 64 * 1024 };
    const operations: Operation[] = [];
    const value = Buffer.alloc(1_000, "v");
    for (let life = 0; life < 6; life++) {
      for (let i = 0; i < 1_000; i++) operations.push({ kind: "put", key: bytes(`key-${i}`), value });
      operations.push(compact);
      const store = await openWithGroup(directory, options);
      await applyTo(store, operations, operations.length);
      await store.checkpoint(durableNow);
      await whenCollected(store);
      // A block is 64 KiB, and half of each may stay.
      await until("the room is given back", () => tableBytesIn(directory) <= 3_000_000);
      await store.close({ checkpoint: durableNow });
    }
  });

  it("S8: frees disk space only after an open snapshot is closed", async () => {
    const directory = await makeDirectory();
    const options = { tableBytes: 16 * 1024, writeBufferBytes: 64 * 1024 };
    const value = Buffer.alloc(10_000, "v");
    const operations: Operation[] = [];
    for (let i = 0; i < 600; i++) operations.push({ kind: "put", key: bytes(`key-${i % 10}`), value });
    operations.push(compact);
    const store = await openWithGroup(directory, options);
    await applyTo(store, operations, 600);
    const snapshot = await store.openSnapshot();
    await applyTo(store, operations, 601);
    await store.checkpoint(durableNow);
    const before = tableBytesIn(directory);
    await whenCollected(store);
    for (let turn = 0; turn < 200; turn++) await nextTurn();
    expect(tableBytesIn(directory), "LevelDB would write all of it again").to.be.below(before * 1.3);
    await snapshot.close();
    await until("the room is given back", () => tableBytesIn(directory) <= before / 5);
    await store.close();
  });

  it("W12: postpones a merge on a full disk, and retries at a checkpoint but not at each read", async () => {
    const directory = await makeDirectory();
    const room = { asked: 0, free: 0 };
    const freeBytes = (): Promise<number> => {
      room.asked += 1;
      return Promise.resolve(room.free);
    };
    const disk = { ...REAL_DISK, fileSystem: { ...nodeFileSystem, freeBytes } };
    const store = await openWithGroup(
      directory,
      { tableBytes: 16 * 1024, writeBufferBytes: 64 * 1024 },
      disk,
    );
    const value = Buffer.alloc(10_000, "v");
    const operations: Operation[] = Array.from({ length: 600 }, (_, i) => ({
      kind: "put",
      key: bytes(`key-${i % 10}`),
      value,
    }));
    operations.push(compact);
    await applyTo(store, operations, operations.length);
    await store.checkpoint(durableNow);
    // The collector checks the free space once to choose its pace, and once before the merge.
    await until("it asks for room", () => room.asked > 1);
    for (let read = 0; read < 50; read++) {
      await store.range({ range: { start: bytes(""), end: null } });
      await nextTurn();
    }
    expect(room.asked).to.equal(2);
    const before = tableBytesIn(directory);
    room.free = Number.MAX_SAFE_INTEGER;
    await store.checkpoint(durableNow);
    await until("the room is given back", () => tableBytesIn(directory) <= before / 5);
    await store.close();
  });

  it("S8: frees the space of changes that were removed but not merged before a restart", async () => {
    const directory = await makeDirectory();
    const options = { tableBytes: 16 * 1024, writeBufferBytes: 64 * 1024 };
    const fullDisk = {
      ...REAL_DISK,
      fileSystem: { ...nodeFileSystem, freeBytes: () => Promise.resolve(0) },
    };
    const value = Buffer.alloc(10_000, "v");
    const operations: Operation[] = [];
    for (let i = 0; i < 600; i++) operations.push({ kind: "put", key: bytes(`key-${i % 10}`), value });
    operations.push(compact, put("other"));
    const earlier = await openWithGroup(directory, options, fullDisk);
    await applyTo(earlier, operations, 601);
    await collectAndClose(earlier);
    const before = tableBytesIn(directory);
    expect(before).to.be.above(500 * value.length);
    const store = await openWithGroup(directory, options);
    await applyTo(store, operations, 602);
    await store.checkpoint(durableNow);
    await until("the room is given back", () => tableBytesIn(directory) < before / 5);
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
    const range = { start: bytes(""), end: null };
    const read = store.range({ range, revision: 2 });
    await applyTo(store, operations, 6);
    await store.checkpoint(durableNow);
    await until("the collection comes to the reader", () => store.collected >= 2);
    for (let turn = 0; turn < 100; turn++) await nextTurn();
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
    for (let turn = 0; turn < 100; turn++) await nextTurn();
    expect(store.collected).to.equal(2);
    const range = { start: bytes(""), end: null };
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
    await collectAndClose(store);
    expectRecords(await dumpRecords(directory), modelOf(operations));
  });

  it("S8: uses the notes, and so reads few packs of a mostly obsolete history", async () => {
    const directory = await makeDirectory();
    const changes = 20_000;
    const operations = Array.from({ length: changes }, (_, i) => put(`key-${(i * 7) % 31}`));
    operations.push(put("other"), remove("other"), compact);
    const disk = new RecordingDisk();
    const store = await openWithGroup(directory, {}, disk);
    await applyTo(store, operations, operations.length);
    await collectAndClose(store);
    expectRecords(await dumpRecords(directory), modelOf(operations));
    expect(disk.changesRead).to.be.below(changes / PACK_REVISIONS / 10);
    const level = await openLevel(join(directory, "store-1"), { ...storeOptions({}), create: false });
    const iterator = level.iterator({ ...ALL_CHANGES, reverse: false, highWaterMarkBytes: 1 << 20 });
    const left = await iterator.nextv(changes);
    await iterator.close();
    await level.close();
    expect(
      left.filter((entry) => isNote(...entry)),
      "notes go in the end",
    ).to.deep.equal([]);
  });

  it("S8: removes only the obsolete changes of a transaction, wherever a window ends", async () => {
    for (const collectedPerStep of [60, 61, 62, 63, 64, 32_768]) {
      const directory = await makeDirectory();
      const both: Operation = { kind: "txn", operations: [put("a"), put("b")] as KeyOperation[] };
      const single = (i: number): Operation => put(i === 90 ? "a" : `key-${i}`);
      const operations = [
        ...Array.from({ length: 64 }, () => both),
        ...Array.from({ length: 100 }, (_, i) => single(64 + i)),
      ];
      operations.push(compact);
      const store = await openWithGroup(directory, { collectedPerStep });
      await applyTo(store, operations, operations.length);
      await collectAndClose(store);
      expectRecords(await dumpRecords(directory), modelOf(operations));
    }
  });

  it("S8: waits on a busy store until half of the history can be collected", async () => {
    const disk = new RecordingDisk();
    const store = await openWithGroup(await makeDirectory(), {}, disk);
    const operations: Operation[] = [];
    // A store is busy from 8 MiB between two checkpoints on, and eight of these values still fit a pack.
    const busy = 11_000;
    const value = Buffer.alloc(900);
    /** Applies `count` puts of 31 keys, compacts all but the last `behind` revisions, and writes a checkpoint. */
    const apply = async (count: number, behind: number): Promise<void> => {
      for (let i = 0; i < count; i++) operations.push({ kind: "put", key: bytes(`key-${i % 31}`), value });
      operations.push({ kind: "compact", behind });
      await applyTo(store, operations, operations.length);
      await store.checkpoint(durableNow);
    };
    await apply(busy, busy - 3_300);
    // One check measures four ranges: the changes since the last checkpoint, the range to scan, and both sides of it.
    const sizesPerLook = 4;
    await until("it has looked at the sizes", () => disk.sizesAsked >= sizesPerLook);
    for (let reads = 0; reads < 20; reads++) {
      await store.range({ range: { start: bytes("a"), end: null } });
      await nextTurn();
    }
    expect(disk.sizesAsked, "a read that ends brings no other look").to.equal(sizesPerLook);
    expect([store.collected, disk.changesRead]).to.deep.equal([0, 0]);
    await apply(busy, busy - 1_000);
    await whenCollected(store);
    expect(store.collected).to.equal(busy + 1_000);
    // After only ten puts the store is no longer busy, so it collects at once.
    await apply(10, 10);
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
    await collectAndClose(store);
    expectRecords(await dumpRecords(directory), modelOf(operations));
  });
});
