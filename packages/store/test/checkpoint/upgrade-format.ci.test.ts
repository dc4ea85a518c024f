import { cp, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { decodeCheckpoint, encodeCheckpoint } from "../../dist/checkpoint/checkpoint-file.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import { latestPath, levelOfLatestPath, openLevel } from "../../dist/disk/open-database.js";
import { REAL_DISK } from "../../dist/options.js";
import { FOLLOWED } from "../../dist/record/record.js";
import { isChange, isMark } from "../../dist/record/record-keys.js";
import { SortedTables } from "../../dist/tables/sorted-tables.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { expectEqual } from "../support/equal.js";
import { whenCollected } from "../support/expect-records.js";
import { FailingDisk } from "../support/failing-disk.js";
import { applyInSplits, applyTo, durableNow, modelOf, openWithGroup, randomLog } from "../support/log.js";
import { untilOldRemoved } from "../support/old-generations.js";
import { Random } from "../support/random.js";
import { EXISTING, editRecords, locationOf, recordsOf } from "../support/raw-records.js";

const NO_LIMIT = { maxChanges: Infinity, maxBytes: Infinity };

/** Rewrites a closed store in an older format: without checksums, without `FOLLOWED` flags, and with empty marks. */
async function makeFormat(directory: string, format: number): Promise<void> {
  await editRecords(directory, (records, batch) => {
    for (const [key, sealed] of records) {
      const record = sealed.subarray(0, -4);
      if (isChange(key)) record[0] = (record[0] ?? 0) & ~FOLLOWED;
      batch.put(key, isMark(record) ? Buffer.alloc(0) : record);
    }
  });
  if (format < 3) await moveLatest(join(directory, "store-1"), format);
  const path = join(directory, "checkpoint");
  const { emptyRevisions: _, ...checkpoint } = decodeCheckpoint(await readFile(path), path);
  await writeFile(path, await encodeCheckpoint(checkpoint, format));
}

/** Format 1 had the latest versions in the one LevelDB, and format 2 in a second one. */
async function moveLatest(location: string, format: number): Promise<void> {
  const tables = await SortedTables.open(latestPath(location), EXISTING, nodeFileSystem);
  const level =
    format === 1
      ? await openLevel(location, EXISTING)
      : await openLevel(levelOfLatestPath(location), { ...EXISTING, create: true });
  const batch = level.batch();
  for (const [key, record] of await recordsOf(tables)) batch.put(key, record);
  await batch.write({ sync: true });
  await level.close();
  await tables.close();
  await rm(latestPath(location), { recursive: true });
}

describe("Store.open on a store of an older format", () => {
  const random = new Random(3);
  const operations = randomLog(random, 200);
  const model = modelOf(operations);
  const hashAt = (index: number): string => model.hash(model.revisionAt[index] ?? -1);
  afterEach(removeDirectories);

  /** Creates a store with a checkpoint at entry 120, collected history before it, and changes to undo after it. */
  async function storeOf(format: number): Promise<string> {
    const directory = join(await makeDirectory(), "1");
    const store = await openWithGroup(directory, { memtableBytesMax: 5_000 });
    await applyTo(store, operations, 120);
    await store.checkpoint(durableNow);
    await whenCollected(store);
    await applyInSplits(store, operations, 160, random);
    await store.close();
    await makeFormat(directory, format);
    return directory;
  }

  for (const format of [1, 2, 3, 5]) {
    it(`S3: converts format ${format} to format 6, at the checkpoint and with all history`, async () => {
      const directory = await storeOf(format);
      let reported = 0;
      const store = await openWithGroup(directory, { onOpening: (records) => void (reported += records) });
      expect(reported, "the records that were gone through").to.be.greaterThan(0);
      expect([store.applied.index, store.undoneChanges > 0]).to.deep.equal([120, true]);
      expect((await store.hash()).hash).to.equal(hashAt(120));
      const { compactionFloor: floor, revision: last } = store;
      expectEqual(
        (await store.changes(floor + 1, NO_LIMIT)).changes.map(({ revision, sub }) => [revision, sub]),
        model.changes
          .filter(({ revision }) => revision > floor && revision <= last)
          .map(({ revision, sub }) => [revision, sub]),
      );
      await store.verify();
      await applyInSplits(store, operations, 200, random);
      expect((await store.hash()).hash).to.equal(hashAt(200));
      await untilOldRemoved(directory);
      await store.close();
      expect(await readFile(join(directory, "checkpoint"), "latin1")).to.match(/^raftkv-checkpoint 6 /);
    });
  }

  it("S13: does not take the revisions that raiseRevision skipped for missing changes", async () => {
    const directory = join(await makeDirectory(), "1");
    const before = await openWithGroup(directory);
    const batch = before.beginBatch();
    for (let index = 1; index <= 5; index++) {
      batch.beginEntry(index, 1);
      if (index % 2 === 1) batch.raiseRevision(batch.revision + 1_000);
      else batch.put(Buffer.from("a"), Buffer.from("v"));
    }
    await before.applyMutationsRaft(batch);
    await before.close({ checkpoint: durableNow });
    await makeFormat(directory, 5);
    const store = await openWithGroup(directory);
    const { changes, nextRevision } = await store.changes(1, NO_LIMIT);
    expect([...changes.map(({ revision }) => revision), nextRevision]).to.deep.equal([1_001, 2_002, 3_003]);
    await store.close();
  });

  it("S3: leaves the complete old or new store if any step of the conversion fails", async () => {
    const original = await storeOf(5);
    // Each round fails one step later, until the checkpoint of the new format is in place.
    for (let failAt = 0, format = "5"; format === "5"; failAt++) {
      const directory = join(await makeDirectory(), "1");
      await cp(original, directory, { recursive: true });
      const disk = new FailingDisk();
      disk.reset(failAt, failAt % 2 === 0);
      // A killed process cleans nothing up.
      disk.fileSystem.remove = () => Promise.resolve();
      const error: unknown = await openWithGroup(directory, {}, disk).catch((reason: unknown) => reason);
      expect(error, `step ${failAt}: ${disk.steps.join(", ")}`).to.be.instanceOf(Error);
      format = (await readFile(join(directory, "checkpoint"), "latin1")).split(" ")[1] ?? "";
      if (format === "6") {
        const durable = ["flush", "batch sync: true", "flush latest", "sync store-2", "sync 1"];
        expect(disk.steps.join()).to.include([...durable, "write checkpoint.tmp"].join());
      }
      const store = await openWithGroup(directory);
      expect((await store.hash()).hash).to.equal(hashAt(120));
      await untilOldRemoved(directory);
      await store.close();
    }
  });

  it("fails with STORE_OPEN_FAILED and changes nothing if the disk has no room for the copy", async () => {
    const directory = await storeOf(5);
    const full = { ...REAL_DISK, fileSystem: { ...nodeFileSystem, freeBytes: () => Promise.resolve(100) } };
    const error: unknown = await openWithGroup(directory, {}, full).catch((reason: unknown) => reason);
    expect(error).to.have.property("code", "STORE_OPEN_FAILED");
    expect(String(error)).to.match(/from format 5 takes \d+ bytes for a copy, and 100 are free/);
    expect((await readdir(directory)).sort()).to.deep.equal(["checkpoint", "store-1"]);
    expect(await readFile(join(directory, "checkpoint"), "latin1")).to.match(/^raftkv-checkpoint 5 /);
  });

  it("S11: fails with STORE_CORRUPT instead of adding checksums to damaged data", async () => {
    const directory = await storeOf(5);
    const location = await locationOf(directory);
    const file = join(location, (await readdir(location)).find((name) => name.endsWith(".ldb")) ?? "");
    const bytes = await readFile(file);
    bytes[bytes.indexOf("v1")] = "w".charCodeAt(0);
    await writeFile(file, bytes);
    const error: unknown = await openWithGroup(directory).catch((reason: unknown) => reason);
    expect(error).to.include({ code: "STORE_CORRUPT", file });
  });
});
