// A pack is one LevelDB record with the changes of eight consecutive revisions. `openDatabase` unpacks these records
// for its reader, whereas `openLevel` shows them as they are stored.
//
// A "mark" is a record that tells readers to skip a removed change. `applyTo(store, entries, n)` applies the entries up
// to the nth, and a compaction keeps the last `behind` revisions of history.

import { join } from "node:path";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { isPack } from "../../../dist/disk/packs/change-packs.js";
import { PACK_REVISIONS } from "../../../dist/record/change-ref.js";
import type { Database, Records } from "../../../dist/disk/database.js";
import { StoreCorruptError } from "../../../dist/bytes/errors.js";
import { openDatabase, openLevel } from "../../../dist/disk/open-database.js";
import { ALL_CHANGES, changesIn, isMark, revisionOfChange } from "../../../dist/record/record-keys.js";
import { makeDirectory, removeDirectories } from "../../support/directory.js";
import { expectContents } from "../../support/expect-contents.js";
import { collectAndClose, expectRecords, whenCollected } from "../../support/expect-records.js";
import { HeldDisk } from "../../support/held-disk.js";
import { applyTo, durableNow, modelOf, openWithGroup, whenWritten } from "../../support/log.js";
import type { KeyOperation, Operation } from "../../support/model.js";
import { Random } from "../../support/random.js";
import { dumpRecords } from "../../support/recording-disk.js";

const OPTIONS = {
  create: false,
  writeBufferBytes: 1024 * 1024,
  blockCacheBytes: 1024 * 1024,
  blockBytes: 4096,
  tableBytes: 1024 * 1024,
  compression: false,
};
const RANGE = { ...ALL_CHANGES, reverse: false, highWaterMarkBytes: 1 << 20 } as const;
const ENTRIES = 20 * PACK_REVISIONS;

/** Rewrites the packs below revision `to` and compacts their range in LevelDB, as the collector does. */
async function merge(database: Database, to: number): Promise<void> {
  const { gte, lt } = changesIn(1, to);
  for await (const batch of database.repackedChanges(gte, lt, () => database.batch()))
    await batch.write({ sync: false });
  await database.mergeChanges(gte, lt);
}

async function changesOf(records: Records, perCall = 7): Promise<[Buffer, Buffer][]> {
  const iterator = records.iterator(RANGE);
  const found: [Buffer, Buffer][] = [];
  for (let some = await iterator.nextv(perCall); some.length > 0; some = await iterator.nextv(perCall))
    found.push(...some);
  await iterator.close();
  return found;
}

const shown = (changes: readonly [Buffer, Buffer][]): string[] =>
  changes.map((pair) => pair.map((bytes) => bytes.toString("hex")).join(" "));

/** Each entry puts one of 23 keys. A last entry compacts all but their latest versions. */
const operations: Operation[] = Array.from({ length: ENTRIES }, (_, i) => ({
  kind: "put",
  key: Buffer.from(`key-${(i * 7) % 23}`),
  value: Buffer.from(`value ${i}`),
}));
operations.push({ kind: "compact", behind: 0 });

describe("Packs of changes", () => {
  afterEach(removeDirectories);

  /** Applies all entries, garbage-collects the compacted history, and returns the location of the closed LevelDB. */
  async function collected(): Promise<string> {
    const directory = join(await makeDirectory(), "1");
    const store = await openWithGroup(directory);
    await applyTo(store, operations, ENTRIES + 1);
    await store.checkpoint(durableNow);
    await whenCollected(store);
    await expectContents(store, modelOf(operations), new Random(1));
    await store.close({ checkpoint: durableNow });
    return join(directory, "store-1");
  }

  it("S3, S8: repacking drops the removed changes, and does not change the result of any read", async () => {
    const location = await collected();
    const database = await openDatabase(location, OPTIONS);
    const before = await changesOf(database);
    expect(before).to.have.length(23);
    for (const [key, record] of before) expect(database.getSync(key)).to.deep.equal(record);
    await merge(database, ENTRIES + PACK_REVISIONS);
    expect(shown(await changesOf(database))).to.deep.equal(shown(before));
    for (const [key, record] of before) expect(database.getSync(key)).to.deep.equal(record);
    await database.close();
    const level = await openLevel(location, OPTIONS);
    const raw = await changesOf(level);
    expect(raw.filter(([, record]) => isMark(record))).to.deep.equal([]);
    expect(raw.length).to.be.below(2 * PACK_REVISIONS);
    await level.close();
  });

  it("S3: a pack never spans a checkpoint", async () => {
    const directory = join(await makeDirectory(), "1");
    const disk = new HeldDisk();
    const store = await openWithGroup(directory, {}, disk);
    const release = disk.holdWrites();
    await applyTo(store, operations, 4);
    await until("a write is held", () => disk.writesHeld > 0);
    // All that comes from here on goes to LevelDB as one batch.
    await applyTo(store, operations, 1.5 * PACK_REVISIONS);
    const checkpoint = store.checkpoint(durableNow);
    await nextTurn();
    await applyTo(store, operations, 4 * PACK_REVISIONS);
    release();
    const { revision } = await checkpoint;
    expect(revision).to.equal(1.5 * PACK_REVISIONS);
    await whenWritten(store);
    await store.close();
    await (await openWithGroup(directory)).close();
    const database = await openDatabase(join(directory, "store-1"), OPTIONS);
    const left = (await changesOf(database)).map(([key]) => revisionOfChange(key));
    expect(left).to.deep.equal(Array.from({ length: revision }, (_, i) => i + 1));
    await database.close();
  });

  it("C5: a revision with several changes is never packed", async () => {
    const directory = join(await makeDirectory(), "1");
    const store = await openWithGroup(directory);
    const put = (name: string): KeyOperation => ({
      kind: "put",
      key: Buffer.from(name),
      value: Buffer.from("v"),
    });
    const last = 2 * PACK_REVISIONS - 1;
    const entries: Operation[] = Array.from({ length: last - 1 }, (_, i) => put(`${i}`));
    await applyTo(store, [...entries, { kind: "txn", operations: [put("a"), put("b")] }], last);
    await store.close({ checkpoint: durableNow });
    const level = await openLevel(join(directory, "store-1"), OPTIONS);
    const raw = await changesOf(level);
    expect([raw.length, raw.some(([key, record]) => isPack(key, record))]).to.deep.equal([last + 1, false]);
    await level.close();
  });

  // A removal uses its change's key. For the empty key, that equals the pack's key at place 0 and its notes' at 1.
  for (const ref of [0, 1, PACK_REVISIONS - 1]) {
    it(`S7: collecting a change of the empty key at offset ${ref} of a pack harms no other`, async () => {
      const directory = join(await makeDirectory(), "1");
      const last = 4 * PACK_REVISIONS;
      const entries = Array.from({ length: last }, (_, i): Operation => {
        const revision = i + 1;
        const isOfEmptyKey = revision === PACK_REVISIONS + ref || revision === last;
        return { kind: "put", key: Buffer.from(isOfEmptyKey ? "" : `key-${i}`), value: Buffer.from(`${i}`) };
      });
      entries.push({ kind: "compact", behind: 0 });
      const store = await openWithGroup(directory);
      await applyTo(store, entries, entries.length);
      await collectAndClose(store);
      expectRecords(await dumpRecords(directory), modelOf(entries));
    });
  }

  it("S10: the iterator respects highWaterMarkBytes, so large values are never all in memory", async () => {
    const directory = join(await makeDirectory(), "1");
    const store = await openWithGroup(directory);
    const value = Buffer.alloc(100_000, 1);
    const entries: Operation[] = Array.from({ length: 40 }, (_, i) => ({
      kind: "put",
      key: Buffer.from(`${i}`),
      value,
    }));
    await applyTo(store, entries, 40);
    await store.close({ checkpoint: durableNow });
    const database = await openDatabase(join(directory, "store-1"), OPTIONS);
    const iterator = database.iterator({ ...RANGE, highWaterMarkBytes: 250_000 });
    const counts: number[] = [];
    for (let some = await iterator.nextv(1_000); some.length > 0; some = await iterator.nextv(1_000))
      counts.push(some.length);
    expect(Math.max(...counts)).to.be.below(5);
    expect(counts.reduce((sum, count) => sum + count, 0)).to.equal(40);
    await iterator.close();
    await database.close();
  });

  it("S8: a deletion that is collected before the key's next put leaves no record", async () => {
    const directory = join(await makeDirectory(), "1");
    const key = Buffer.from("a");
    const put: Operation = { kind: "put", key, value: Buffer.from("v") };
    const entries: Operation[] = [put, { kind: "delete", key }, { ...put, key: Buffer.from("b") }, put];
    entries.push({ kind: "compact", behind: 1 }, { kind: "compact", behind: 0 });
    for (const to of [5, 6]) {
      const store = await openWithGroup(directory);
      await applyTo(store, entries, to);
      await store.checkpoint(durableNow);
      await whenCollected(store);
      await store.close({ checkpoint: durableNow });
      if (to === 6) break;
      const database = await openDatabase(join(directory, "store-1"), OPTIONS);
      await merge(database, PACK_REVISIONS);
      await database.close();
    }
    const level = await openLevel(join(directory, "store-1"), OPTIONS);
    expect((await changesOf(level)).map(([found]) => revisionOfChange(found))).to.deep.equal([3, 4]);
    await level.close();
  });

  it("C6: reading a truncated pack fails with STORE_CORRUPT", async () => {
    const location = await collected();
    const level = await openLevel(location, OPTIONS);
    const pack = (await changesOf(level)).find(([key, record]) => isPack(key, record));
    if (pack === undefined) throw new Error("there is no pack");
    const batch = level.batch();
    batch.put(pack[0], pack[1].subarray(0, -1));
    await batch.write({ sync: true });
    await level.close();
    const database = await openDatabase(location, OPTIONS);
    const error = await changesOf(database).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(StoreCorruptError).with.property("code", "STORE_CORRUPT");
    await database.close();
  });
});
