import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { byTier, until } from "@raftkv/kit";
import { StoreCorruptError } from "../../dist/bytes/errors.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import { EntryList, ListedEntries } from "../../dist/tables/entries.js";
import { SortedTables } from "../../dist/tables/sorted-tables.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { expectEqual } from "../support/equal.js";
import { FileLog, layOutFiles } from "../support/file-log.js";
import { Random, withSeeds } from "../support/random.js";
import { ALL, expectSame, isSame, readAll, sorted, writeRandom } from "../support/tables.js";
import type { TablesModel } from "../support/tables.js";

const WRITE_BUFFER_BYTES = 64 * 1024;

function open(location: string, create: boolean, fileSystem = nodeFileSystem): Promise<SortedTables> {
  return SortedTables.open(location, { create, writeBufferBytes: WRITE_BUFFER_BYTES }, fileSystem);
}

async function tableNames(location: string): Promise<string[]> {
  return (await readdir(location)).filter((name) => name.endsWith(".table"));
}

/** Writes five random tables, closes them, and returns their contents. */
async function someTables(location: string, random: Random): Promise<TablesModel> {
  const model: TablesModel = new Map();
  const tables = await open(location, true);
  for (let i = 0; i < 5; i++) await writeRandom(tables, model, random, true);
  await tables.close();
  return model;
}

describe("SortedTables", () => {
  afterEach(removeDirectories);

  it("S3, S7: returns each key's last write, across flushes, merges and restarts", async () => {
    await withSeeds(byTier(1, 5), async (random) => {
      const location = await makeDirectory();
      let flushed: TablesModel = new Map();
      const model: TablesModel = new Map();
      let tables = await open(location, true);
      for (let i = 0; i < 60; i++) {
        const sync = random.chance(0.4);
        await writeRandom(tables, model, random, sync);
        if (!sync && random.chance(0.2)) await tables.flush();
        else if (!sync) continue;
        flushed = new Map(model);
        if (random.chance(0.3)) await expectSame(tables, model, random);
        if (random.chance(0.1)) {
          await tables.close();
          tables = await open(location, false);
          await expectSame(tables, flushed, random);
        }
      }
      await expectSame(tables, model, random);
      await tables.close();
    });
  });

  it("C5: add overrides earlier writes, and writes its table in pieces under 256 KiB", async () => {
    const random = new Random(1);
    const log = new FileLog();
    const tables = await open(await makeDirectory(), true, log.fileSystem);
    const model: TablesModel = new Map();
    for (let i = 0; i < 5; i++) await writeRandom(tables, model, random, i < 3);
    const added = new EntryList();
    for (let i = 10; i < 99; i++) {
      const [key, value] = [Buffer.from(`${i}`), Buffer.alloc(60_000, i)];
      added.put(key, value);
      model.set(key.toString("hex"), value);
    }
    const before = log.events.length;
    await tables.add(new ListedEntries(added.view()), 7);
    const written = log.events
      .slice(before)
      .flatMap((event) => (event.kind === "write" ? [event.bytes.length] : []));
    expect(Math.max(...written)).to.be.below(256 * 1024);
    await expectSame(tables, model, random);
    await tables.close();
  });

  it("iterator and getMany see the state at their start, despite later flushes and merges", async () => {
    await withSeeds(byTier(1, 3), async (random) => {
      const model: TablesModel = new Map();
      const tables = await open(await makeDirectory(), true);
      for (let i = 0; i < 6; i++) await writeRandom(tables, model, random, random.chance(0.8));
      const then = sorted(model);
      const scan = tables.iterator({ ...ALL, highWaterMarkBytes: 64 });
      const keys = then.map(([key]) => Buffer.from(key, "hex"));
      const lookup = tables.getMany(keys);
      const first = await scan.nextv(3);
      for (let i = 0; i < 30; i++) await writeRandom(tables, model, random, true);
      const found = first.map(([key, value]) => [key.toString("hex"), value]);
      for (;;) {
        const some = await scan.nextv(50);
        if (some.length === 0) break;
        for (const [key, value] of some) found.push([key.toString("hex"), value]);
      }
      expectEqual(found, then);
      expectEqual(
        await lookup,
        then.map(([, value]) => value),
      );
      await scan.close();
      await tables.close();
    });
  });

  it("merges tables as they accumulate, and deletes the merged files", async () => {
    const location = await makeDirectory();
    const random = new Random(1);
    const model: TablesModel = new Map();
    const tables = await open(location, true);
    for (let i = 0; i < 100; i++) await writeRandom(tables, model, random, true);
    await until("tables are merged", async () => (await tableNames(location)).length <= 8);
    await expectSame(tables, model, random);
    await tables.close();
  });

  it("drops a removal in a merge that includes the oldest table", async () => {
    const location = await makeDirectory();
    const tables = await open(location, true);
    const key = Buffer.from("gone");
    for (let i = 0; i < 8; i++) {
      const batch = tables.batch();
      if (i % 2 === 0) batch.put(key, Buffer.alloc(500));
      else batch.del(key);
      await batch.write({ sync: true });
    }
    await until("tables are merged", async () => (await tableNames(location)).length <= 1);
    expect(await tables.approximateSize(ALL.gte, ALL.lt)).to.equal(0);
    expect(tables.getSync(key)).to.equal(undefined);
    await tables.close();
  });

  it("S1: keeps every completed flush after a power loss, and never a partial one", async () => {
    await withSeeds(byTier(1, 2), async (random) => {
      const log = new FileLog();
      const model: TablesModel = new Map();
      const tables = await open(await makeDirectory(), true, log.fileSystem);
      /** The contents and the number of disk events after each completed flush. */
      const flushes = [{ content: new Map(model), at: log.events.length }];
      for (let i = 0; i < 40; i++) {
        await writeRandom(tables, model, random, true);
        flushes.push({ content: new Map(model), at: log.events.length });
        if (random.chance(0.3)) await new Promise((resolve) => setTimeout(resolve, random.below(5)));
      }
      await tables.close();
      for (let i = 0; i < 40; i++) {
        const [, { at: first } = { at: 0 }] = flushes;
        const length = first + random.below(log.events.length - first + 1);
        const location = await makeDirectory();
        await layOutFiles(log.powerLoss(length, random), location);
        const opened = await open(location, false);
        const found = await readAll(opened, random);
        const least = flushes.findLastIndex(({ at }) => at <= length);
        expect(
          flushes.slice(least).some(({ content }) => isSame(sorted(content), found)),
          `after ${length} events`,
        ).to.equal(true);
        await writeRandom(opened, new Map(), random, true);
        await opened.close();
      }
    });
  });

  it("S9: rejects all writes after a disk error, and loses nothing that was flushed", async () => {
    const random = new Random(5);
    for (let failAt = 0; failAt < 40; failAt++) {
      const location = await makeDirectory();
      const log = new FileLog();
      const model: TablesModel = new Map();
      let flushed: TablesModel = new Map();
      const tables = await open(location, true, log.fileSystem);
      log.failAt = log.events.length + failAt;
      const isFailed = (): boolean => log.events.length === log.failAt;
      let error: unknown = null;
      for (let i = 0; i < 20 && error === null; i++) {
        error = await writeRandom(tables, model, random, true).then(
          () => null,
          (reason: unknown) => reason,
        );
        if (error === null) flushed = new Map(model);
      }
      expect(isFailed(), `${failAt}`).to.equal(true);
      expect(error, `${failAt}`).to.be.instanceOf(Error);
      const again: unknown = await writeRandom(tables, new Map(), random, false).catch(
        (reason: unknown) => reason,
      );
      expect(again, `${failAt}`).to.equal(error);
      await tables.close();
      const opened = await open(location, false);
      const found = await readAll(opened, random);
      // The failed flush may already have taken effect.
      const possible = [flushed, model].map((content) => isSame(sorted(content), found));
      expect(possible, `${failAt}`).to.include(true);
      await opened.close();
    }
  });

  it("C6: detects a flipped bit or a truncation in a table, and names the file", async () => {
    const location = await makeDirectory();
    const random = new Random(7);
    await someTables(location, random);
    const [name = ""] = await tableNames(location);
    const path = join(location, name);
    const whole = await readFile(path);
    const expectDamage = async (bytes: Buffer, what: string): Promise<void> => {
      await writeFile(path, bytes);
      const read = async (): Promise<void> => {
        const tables = await open(location, false);
        try {
          await readAll(tables, random);
        } finally {
          await tables.close();
        }
      };
      const error: unknown = await read().catch((reason: unknown) => reason);
      expect(error, what).to.be.instanceOf(StoreCorruptError).with.property("file", path);
    };
    for (let i = 0; i < byTier(60, 400); i++) {
      const flipped = Buffer.from(whole);
      const bit = random.below(8 * whole.length);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      await expectDamage(flipped, `bit ${bit}`);
    }
    for (const length of [0, 1, 47, whole.length - 1])
      await expectDamage(whole.subarray(0, length), `${length} bytes`);
  });

  it("C6: rejects a manifest that is damaged, of an unknown format, or missing", async () => {
    const location = await makeDirectory();
    const random = new Random(8);
    await someTables(location, random);
    const path = join(location, "manifest");
    const whole = await readFile(path);
    // A step of 9 bits hits almost every byte, each at a different bit.
    for (let bit = 0; bit < 8 * whole.length; bit += 9) {
      const flipped = Buffer.from(whole);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      await writeFile(path, flipped);
      const error: unknown = await open(location, false).catch((reason: unknown) => reason);
      expect(error, `bit ${bit}`).to.have.property("code", "STORE_CORRUPT");
    }
    const other = whole.toString("latin1").replace("raftkv-tables 1 ", "raftkv-tables 3 ");
    await writeFile(path, other, "latin1");
    expect(await open(location, false).catch((reason: unknown) => reason)).to.be.instanceOf(
      StoreCorruptError,
    );
    await nodeFileSystem.remove(path);
    expect(await open(location, false).catch((reason: unknown) => reason)).to.be.instanceOf(
      StoreCorruptError,
    );
  });
});
