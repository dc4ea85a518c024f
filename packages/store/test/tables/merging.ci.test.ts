// Each synced batch becomes a table, numbered from 1. Eight tables of similar size trigger a merge, so `9.table` is the
// output of the first merge in tests that start with eight flushes. The "model" is a Map of what the tables should
// hold, by keys in hex, and `expectSame` compares scans and lookups with it.

import { readFile, readdir, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { failure, until } from "@raftkv/kit";
import { StoreClosedError, StoreCorruptError } from "../../dist/bytes/errors.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import type { FileSystem } from "../../dist/disk/file-system.js";
import { SortedTables } from "../../dist/tables/sorted-tables.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { FileLog } from "../support/file-log.js";
import { withFlippedBit } from "../support/flipped-bit.js";
import { Random } from "../support/random.js";
import { ALL, expectSame, readAll } from "../support/tables.js";
import type { TablesModel } from "../support/tables.js";

const WRITE_BUFFER_BYTES = 64 * 1024 * 1024;

async function setUp(fileSystem = nodeFileSystem) {
  const location = await makeDirectory();
  const options = { create: true, writeBufferBytes: WRITE_BUFFER_BYTES };
  const tables = await SortedTables.open(location, options, fileSystem);
  const model: TablesModel = new Map();
  return { location, tables, model };
}

function reopen(location: string, fileSystem = nodeFileSystem): Promise<SortedTables> {
  return SortedTables.open(location, { create: false, writeBufferBytes: WRITE_BUFFER_BYTES }, fileSystem);
}

const keyOf = (number: number): Buffer => Buffer.from(`L${String(number).padStart(6, "0")}`);
const keysOf = (model: TablesModel): Buffer[] => [...model.keys()].map((hex) => Buffer.from(hex, "hex"));

/** The keys numbered [from, from + keys), each with `valueBytes` bytes of `fill`. */
interface TableShape {
  readonly keys: number;
  readonly valueBytes: number;
  readonly fill: number;
  readonly from?: number;
}

/** Writes one new table, and adds its records to the model. */
async function flushTable(tables: SortedTables, model: TablesModel, shape: TableShape): Promise<void> {
  const { keys, valueBytes, fill, from = 0 } = shape;
  const batch = tables.batch();
  for (let i = 0; i < keys; i++) {
    const key = keyOf(from + i);
    const value = Buffer.alloc(valueBytes, fill);
    batch.put(key, value);
    model.set(key.toString("hex"), value);
  }
  await batch.write({ sync: true });
}

/** Writes one new table of removals, and takes its keys out of the model. */
async function flushRemovals(
  tables: SortedTables,
  model: TablesModel,
  keys: readonly Buffer[],
): Promise<void> {
  const batch = tables.batch();
  for (const key of keys) {
    batch.del(key);
    model.delete(key.toString("hex"));
  }
  await batch.write({ sync: true });
}

async function tableNames(location: string): Promise<string[]> {
  return (await readdir(location)).filter((name) => name.endsWith(".table"));
}

/** Lets the first merge write only as often as the test allows, so that it outlasts the flushes on any machine. */
class SlowFirstMerge {
  writesAllowed = 0;
  writesAsked = 0;
  hasEnded = false;

  readonly fileSystem: FileSystem = {
    ...nodeFileSystem,
    createFile: async (path) => {
      const file = await nodeFileSystem.createFile(path);
      if (basename(path) !== "9.table") return file;
      return {
        write: async (bytes) => {
          this.writesAsked += 1;
          await until("the write is allowed", () => this.writesAsked <= this.writesAllowed);
          await file.write(bytes);
        },
        sync: () => file.sync(),
        close: () => file.close(),
      };
    },
    remove: (path) => {
      if (basename(path) === "1.table") this.hasEnded = true;
      return nodeFileSystem.remove(path);
    },
  };
}

describe("SortedTables, merges and files", () => {
  afterEach(removeDirectories);

  it("C7: many removals trigger a merge that drops them, even if most keys stay", async () => {
    const { location, tables, model } = await setUp();
    await flushTable(tables, model, { keys: 40_000, valueBytes: 10, fill: 1 });
    const removed = Array.from({ length: 15_000 }, (_, i) => keyOf(i));
    await flushRemovals(tables, model, removed);
    await until("tables are merged", async () => (await tableNames(location)).length <= 1);
    await expectSame(tables, model, new Random(1));
    await tables.close();
    expect(await readFile(join(location, "manifest"), "latin1")).to.contain('"entries":25000,"removals":0');
  });

  it("C7: long keys with a common prefix keep the in-memory index under a tenth of the table", async () => {
    const { location, tables, model } = await setUp();
    const batch = tables.batch();
    for (let i = 0; i < 500; i++) {
      const key = Buffer.from(`L${"k".repeat(8_000)}${String(i).padStart(6, "0")}`);
      batch.put(key, Buffer.from("v"));
      model.set(key.toString("hex"), Buffer.from("v"));
    }
    await batch.write({ sync: true });
    const [name = ""] = await tableNames(location);
    const bytes = await readFile(join(location, name));
    // The index length is at offset 24 of the 48-byte footer.
    const indexBytes = bytes.readUInt32LE(bytes.length - 48 + 24);
    expect(indexBytes).to.be.below(bytes.length / 10);
    await expectSame(tables, model, new Random(1));
    await tables.close();
  });

  it("S3: keys are found when long keys with a common prefix alternate with short keys", async () => {
    const { tables } = await setUp();
    const alike = ["0", "1", "2"].map((end) => `La${"a".repeat(100_000)}${end}`);
    const large = `Lb${"x".repeat(400_000)}`;
    const keys = [...alike, "Lb1", "Lb2", large, `${large}y`].map((key) => Buffer.from(key));
    const batch = tables.batch();
    for (const key of keys) batch.put(key, Buffer.from("v"));
    await batch.write({ sync: true });
    expect(keys.map((key) => tables.getSync(key)?.toString())).to.deep.equal(keys.map(() => "v"));
    await tables.close();
  });

  it("C5: small tables are merged during a large merge, and writers do not wait for its end", async () => {
    const largeMerge = new SlowFirstMerge();
    const { location, tables, model } = await setUp(largeMerge.fileSystem);
    for (let i = 0; i < 8; i++)
      await flushTable(tables, model, { keys: 9_000, valueBytes: 490, fill: i, from: 8_000 * i });
    await until("the large merge writes", () => largeMerge.writesAsked > 0);

    for (let flush = 0; flush < 60; flush += 1) {
      await flushTable(tables, model, { keys: 5, valueBytes: 10, fill: flush });
      await until("the large merge goes on", () => largeMerge.hasEnded || largeMerge.writesAsked > flush);
      // There are eight large tables, some small ones, and those that are being written.
      expect((await tableNames(location)).length, `flush ${flush}`).to.be.below(40);
      expect(largeMerge.hasEnded, `flush ${flush}`).to.equal(false);
      largeMerge.writesAllowed += 1;
    }

    largeMerge.writesAllowed = Infinity;
    await until("the large merge ends", () => largeMerge.hasEnded);
    await expectSame(tables, model, new Random(1));
    await tables.close();
  });

  it("S3: a merge keeps removals while an older table has the keys", async () => {
    const { location, tables, model } = await setUp();
    await flushTable(tables, model, { keys: 9_000, valueBytes: 490, fill: 1 });
    for (let i = 0; i < 8; i++) await flushRemovals(tables, model, [keyOf(1_000 * i)]);
    await until("tables are merged", async () => (await tableNames(location)).length <= 2);
    await expectSame(tables, model, new Random(1));
    await tables.close();
  });

  it("S9: the next write reports a failed merge, and no data is lost", async () => {
    const merge = { failures: 0 };
    const fileSystem: FileSystem = {
      ...nodeFileSystem,
      createFile: (path) => {
        if (basename(path) !== "9.table") return nodeFileSystem.createFile(path);
        merge.failures += 1;
        return Promise.reject(new Error("no such luck"));
      },
    };
    const { location, tables, model } = await setUp(fileSystem);
    for (let i = 0; i < 8; i++) await flushTable(tables, model, { keys: 5, valueBytes: 9, fill: i });
    await until("the merge fails", () => merge.failures > 0);
    // The rejection reaches the tables through promises alone, so within this turn.
    await setImmediate();
    const late = tables.batch();
    late.put(Buffer.from("Lx"), Buffer.alloc(1));
    const error = await failure(late.write({ sync: false }));
    expect(error).to.be.instanceOf(Error).with.property("message", "no such luck");
    expect(await failure(tables.flush())).to.equal(error);
    await expectSame(tables, model, new Random(1));
    await tables.close();
    const again = await reopen(location);
    await expectSame(again, model, new Random(1));
    await again.close();
  });

  it("W12: a merge that needs over half of the free space waits until there is more", async () => {
    let free = 1_000;
    const fileSystem: FileSystem = { ...nodeFileSystem, freeBytes: () => Promise.resolve(free) };
    const { location, tables, model } = await setUp(fileSystem);
    for (let i = 0; i < 80; i++) await flushTable(tables, model, { keys: 5, valueBytes: 20, fill: i });
    expect(await tableNames(location)).to.have.length(80);
    free = 1_000_000;
    await flushTable(tables, model, { keys: 5, valueBytes: 20, fill: 99 });
    await until("tables are merged", async () => (await tableNames(location)).length <= 1);
    await expectSame(tables, model, new Random(1));
    await tables.close();
  });

  // Pruning copies each table without its outdated entries. The table of 2,000 keys is too large to be copied, so the
  // removals of its keys must stay.
  for (const { oldestKeys, tablesUnpruned } of [
    { oldestKeys: 200, tablesUnpruned: 0 },
    { oldestKeys: 2_000, tablesUnpruned: 1 },
  ])
    it(`W15: pruning frees space without room for a merge (oldest table: ${oldestKeys} keys)`, async () => {
      const fileSystem: FileSystem = { ...nodeFileSystem, freeBytes: () => Promise.resolve(50_000) };
      const { location, tables, model } = await setUp(fileSystem);
      await flushTable(tables, model, { keys: oldestKeys, valueBytes: 100, fill: 9 });
      for (let i = 1; i <= 4; i++)
        await flushTable(tables, model, { keys: 200, valueBytes: 100, fill: i, from: 150 * i });
      const before = await tableNames(location);

      const nineInTen = keysOf(model).filter((_, at) => at < 800 && at % 10 > 0);
      await flushRemovals(tables, model, nineInTen);
      await until("the tables are pruned", async () => {
        const unpruned = (await tableNames(location)).filter((name) => before.includes(name));
        return unpruned.length === tablesUnpruned;
      });
      await expectSame(tables, model, new Random(1));
      await tables.close();
      const reopened = await reopen(location, fileSystem);
      await expectSame(reopened, model, new Random(2));
      await reopened.close();
    });

  it("W15: pruning survives a full disk, and is tried again once more is free", async () => {
    const disk = { freeBytes: 50_000, tablesBegun: 0 };
    // The first two tables are the flushes of the keys and of their removals. The third is the pruned copy.
    const failingTable = 3;
    const { location, tables, model } = await setUp({
      ...nodeFileSystem,
      freeBytes: () => Promise.resolve(disk.freeBytes),
      createFile: (path) => {
        disk.tablesBegun += 1;
        if (disk.tablesBegun !== failingTable) return nodeFileSystem.createFile(path);
        return Promise.reject(Object.assign(new Error("full"), { code: "ENOSPC" }));
      },
    });
    await flushTable(tables, model, { keys: 1_000, valueBytes: 100, fill: 9 });
    const [large = ""] = await tableNames(location);
    await flushRemovals(tables, model, keysOf(model).slice(100));
    await until("the copy has failed", () => disk.tablesBegun >= failingTable);

    disk.freeBytes = 60_000;
    await flushTable(tables, model, { keys: 1, valueBytes: 1, fill: 1 });
    await until("the table is pruned", async () => !(await tableNames(location)).includes(large));
    await expectSame(tables, model, new Random(1));
    await tables.close();
  });

  it("S2: a flush syncs the table and its directory, and then replaces the manifest durably", async () => {
    const log = new FileLog();
    const { tables, model } = await setUp(log.fileSystem);
    const from = log.events.length;
    await flushTable(tables, model, { keys: 5, valueBytes: 9, fill: 1 });
    const steps = log.events.slice(from).map(({ kind }) => kind);
    const withWritesJoined = steps.filter((kind, i) => kind !== "write" || steps[i - 1] !== "write");
    const ofTable = ["create", "write", "sync", "syncDirectory"];
    const ofManifest = ["create", "write", "sync", "rename", "syncDirectory"];
    expect(withWritesJoined).to.deep.equal([...ofTable, ...ofManifest]);
    await tables.close();
  });

  it("S3: reads see the buffer that is being flushed, and later writes take precedence", async () => {
    const { location, tables, model } = await setUp();
    const [key, other] = [Buffer.from("La"), Buffer.from("Lb")];
    const batch = tables.batch();
    batch.put(key, Buffer.from("first"));
    batch.put(other, Buffer.from("other"));
    const flushed = batch.write({ sync: true });
    // After these microtasks the flush has begun, and new writes go to a new buffer.
    await Promise.resolve();
    await Promise.resolve();
    const late = tables.batch();
    late.put(key, Buffer.from("second"));
    await late.write({ sync: false });
    model.set(key.toString("hex"), Buffer.from("second"));
    model.set(other.toString("hex"), Buffer.from("other"));
    expect(await tableNames(location)).to.have.length.below(2);
    expect([tables.getSync(key), tables.getSync(other)]).to.deep.equal(
      ["second", "other"].map((text) => Buffer.from(text)),
    );
    await expectSame(tables, model, new Random(1));
    await flushed;
    await expectSame(tables, model, new Random(1));
    await tables.close();
  });

  it("C6, S10: a scan keeps failing after a damaged block, instead of skipping it", async () => {
    const { location, tables, model } = await setUp();
    for (let i = 1; i <= 2; i++) await flushTable(tables, model, { keys: 500, valueBytes: 500, fill: i });
    const path = join(location, "2.table");
    await writeFile(path, withFlippedBit(await readFile(path), 8 * 100_000));

    const scan = tables.iterator({ ...ALL, highWaterMarkBytes: 64 * 1024 });
    const scanToEnd = async (): Promise<void> => {
      for (let i = 0; i < 200; i++) await scan.nextv(10);
    };
    const error = await failure(scanToEnd());
    expect(error).to.be.instanceOf(StoreCorruptError).with.property("file", path);
    for (let i = 0; i < 5; i++) expect(await failure(scan.nextv(10))).to.equal(error);

    const lookUps = keysOf(model).map((key) => tables.getMany([key]).catch((reason: unknown) => reason));
    expect((await Promise.all(lookUps)).some((found) => found instanceof StoreCorruptError)).to.equal(true);
    await scan.close();
    await tables.close();
  });

  it("C6: open throws StoreCorruptError, naming the file, if a listed table is missing", async () => {
    const { location, tables, model } = await setUp();
    await flushTable(tables, model, { keys: 5, valueBytes: 9, fill: 1 });
    await tables.close();
    const [name = ""] = await tableNames(location);
    await rm(join(location, name));
    expect(await failure(reopen(location)))
      .to.be.instanceOf(StoreCorruptError)
      .with.property("file", join(location, name));
  });

  it("S8: a table stays open until the last of several scans has ended", async () => {
    const { tables, model } = await setUp();
    await flushTable(tables, model, { keys: 100, valueBytes: 10, fill: 1 });
    const scans = [tables.iterator(ALL), tables.iterator(ALL), tables.iterator(ALL)];
    await tables.close();
    for (const scan of scans) {
      expect(await scan.nextv(1_000)).to.have.length(100);
      await scan.close();
      // A second call must not release another scan's reference to the table.
      await scan.close();
    }
  });

  it("S9: after close, reads and writes throw, but a scan that has begun can finish", async () => {
    const { location, tables, model } = await setUp();
    for (let i = 0; i < 3; i++) await flushTable(tables, model, { keys: 900, valueBytes: 90, fill: i });
    const scan = tables.iterator(ALL);
    const late = tables.batch();
    late.put(Buffer.from("Lx"), Buffer.alloc(1));
    await tables.close();
    const names = await readdir(location);
    expect(await failure(late.write({ sync: true }))).to.be.instanceOf(StoreClosedError);
    expect(await failure(tables.flush())).to.be.instanceOf(StoreClosedError);
    expect(await failure(tables.getMany([Buffer.from("Lx")]))).to.be.instanceOf(StoreClosedError);
    expect(() => tables.getSync(Buffer.from("Lx"))).to.throw(StoreClosedError);
    expect(() => tables.iterator(ALL)).to.throw(StoreClosedError);
    expect(await readdir(location)).to.deep.equal(names);
    let found = 0;
    for (let some = await scan.nextv(100); some.length > 0; some = await scan.nextv(100))
      found += some.length;
    expect(found).to.equal(model.size);
    await scan.close();
  });

  it("a table stores a long key once, with only a distinguishing prefix in its index", async () => {
    const { location, tables, model } = await setUp();
    const batch = tables.batch();
    for (let i = 0; i < 300; i++) {
      const key = Buffer.concat([Buffer.from(String(i).padStart(3, "0")), Buffer.alloc(6_000, 97)]);
      batch.put(key, Buffer.from([i % 256]));
      model.set(key.toString("hex"), Buffer.from([i % 256]));
    }
    await batch.write({ sync: true });
    const [name = ""] = await tableNames(location);
    expect((await readFile(join(location, name))).length).to.be.below(300 * (6_000 + 60));
    const random = new Random(2);
    expect((await readAll(tables, random)).length).to.equal(300);
    for (const [hex, value] of model) {
      const key = Buffer.from(hex, "hex");
      const successor = Buffer.concat([key, Buffer.alloc(1)]);
      expect(tables.getSync(key)).to.deep.equal(value);
      expect(tables.getSync(key.subarray(0, 4))).to.equal(undefined);
      expect(tables.getSync(successor)).to.equal(undefined);
      const range = { ...ALL, gte: key.subarray(0, 3), lt: successor };
      expect(await readAll(tables, random, range)).to.deep.equal([[hex, value]]);
    }
    await tables.close();
  });
});
