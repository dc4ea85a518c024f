// The "model" is a Map of what the tables should hold. `writeRandom` writes one random batch to the tables and the
// model, and flushes it as a new table if its last argument is true. `expectSame` compares scans and lookups with it.

import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { byTier, codeOf, failure, until } from "@raftkv/kit";
import { StoreCorruptError } from "../../dist/bytes/errors.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import { EntryList, ListedEntries } from "../../dist/tables/entries.js";
import { SortedTables } from "../../dist/tables/sorted-tables.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { expectEqual } from "../support/equal.js";
import { FileLog, layOutFiles } from "../support/file-log.js";
import { withFlippedBit } from "../support/flipped-bit.js";
import { Random, withSeeds } from "../support/random.js";
import { ALL, expectSame, isSame, readAll, sorted, writeRandom } from "../support/tables.js";
import type { TablesModel } from "../support/tables.js";

const WRITE_BUFFER_BYTES = 64 * 1024;
const FOOTER_BYTES = 48;

function create(location: string, fileSystem = nodeFileSystem): Promise<SortedTables> {
  return SortedTables.open(location, { create: true, writeBufferBytes: WRITE_BUFFER_BYTES }, fileSystem);
}

function reopen(location: string): Promise<SortedTables> {
  return SortedTables.open(location, { create: false, writeBufferBytes: WRITE_BUFFER_BYTES }, nodeFileSystem);
}

async function tableNames(location: string): Promise<string[]> {
  return (await readdir(location)).filter((name) => name.endsWith(".table"));
}

/** Returns a new directory with five random tables, which are closed. */
async function directoryWithTables(random: Random): Promise<string> {
  const location = await makeDirectory();
  const tables = await create(location);
  for (let i = 0; i < 5; i++) await writeRandom(tables, new Map(), random, true);
  await tables.close();
  return location;
}

async function reopenAndReadAll(location: string, random: Random): Promise<[string, Buffer][]> {
  const tables = await reopen(location);
  try {
    return await readAll(tables, random);
  } finally {
    await tables.close();
  }
}

describe("SortedTables", () => {
  afterEach(removeDirectories);

  it("S3, S7: returns each key's last write, across flushes, merges and restarts", async () => {
    await withSeeds(byTier(1, 5), async (random) => {
      const location = await makeDirectory();
      const model: TablesModel = new Map();
      let tables = await create(location);
      for (let i = 0; i < 60; i++) {
        const sync = random.chance(0.4);
        await writeRandom(tables, model, random, sync);
        if (!sync) {
          const staysInBuffer = !random.chance(0.2);
          if (staysInBuffer) continue;
          await tables.flush();
        }
        if (random.chance(0.3)) await expectSame(tables, model, random);
        if (random.chance(0.1)) {
          await tables.close();
          tables = await reopen(location);
          await expectSame(tables, model, random);
        }
      }
      await expectSame(tables, model, random);
      await tables.close();
    });
  });

  it("C5: add overrides earlier writes, and writes its table in pieces under 256 KiB", async () => {
    const random = new Random(1);
    const log = new FileLog();
    const tables = await create(await makeDirectory(), log.fileSystem);
    const model: TablesModel = new Map();
    for (const sync of [true, true, true, false, false]) await writeRandom(tables, model, random, sync);
    // Numbers of two digits ascend as keys too, and the random batches have used some of them.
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
      const tables = await create(await makeDirectory());
      for (let i = 0; i < 6; i++) await writeRandom(tables, model, random, random.chance(0.8));
      const atStart = sorted(model);
      const scan = tables.iterator({ ...ALL, highWaterMarkBytes: 64 });
      const lookup = tables.getMany(atStart.map(([hex]) => Buffer.from(hex, "hex")));
      const scanned = [...(await scan.nextv(3))];

      for (let i = 0; i < 30; i++) await writeRandom(tables, model, random, true);

      for (let some = await scan.nextv(50); some.length > 0; some = await scan.nextv(50))
        scanned.push(...some);
      const scannedByHex = scanned.map(([key, value]) => [key.toString("hex"), value]);
      expectEqual(scannedByHex, atStart);
      const valuesAtStart = atStart.map(([, value]) => value);
      expectEqual(await lookup, valuesAtStart);
      await scan.close();
      await tables.close();
    });
  });

  it("merges tables as they accumulate, and deletes the merged files", async () => {
    const location = await makeDirectory();
    const random = new Random(1);
    const model: TablesModel = new Map();
    const tables = await create(location);
    for (let i = 0; i < 100; i++) await writeRandom(tables, model, random, true);
    await until("tables are merged", async () => (await tableNames(location)).length <= 8);
    await expectSame(tables, model, random);
    await tables.close();
  });

  it("drops a removal in a merge that includes the oldest table", async () => {
    const location = await makeDirectory();
    const tables = await create(location);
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
      const tables = await create(await makeDirectory(), log.fileSystem);
      const flushes = [{ content: new Map(model), eventsSoFar: log.events.length }];
      for (let i = 0; i < 40; i++) {
        await writeRandom(tables, model, random, true);
        flushes.push({ content: new Map(model), eventsSoFar: log.events.length });
        // A pause lets a merge get ahead.
        if (random.chance(0.3)) await sleep(random.below(5));
      }
      await tables.close();

      const earliestCut = flushes[1]?.eventsSoFar ?? 0;
      for (let i = 0; i < 40; i++) {
        const cutAt = earliestCut + random.below(log.events.length - earliestCut + 1);
        const survivingFiles = log.powerLoss(cutAt, random);
        const location = await makeDirectory();
        await layOutFiles(survivingFiles, location);
        const opened = await reopen(location);
        const found = await readAll(opened, random);

        const lastCompleted = flushes.findLastIndex(({ eventsSoFar }) => eventsSoFar <= cutAt);
        const isAllowed = flushes.slice(lastCompleted).some(({ content }) => isSame(sorted(content), found));
        expect(isAllowed, `after ${cutAt} events`).to.equal(true);
        await writeRandom(opened, new Map(), random, true);
        await opened.close();
      }
    });
  });

  it("S9: rejects all writes after a disk error, and loses nothing that was flushed", async () => {
    const random = new Random(5);
    for (let goodOperations = 0; goodOperations < 40; goodOperations++) {
      const what = `the disk fails after ${goodOperations} operations`;
      const location = await makeDirectory();
      const log = new FileLog();
      const tables = await create(location, log.fileSystem);
      log.failAt = log.events.length + goodOperations;

      const attempted: TablesModel = new Map();
      let flushed: TablesModel = new Map();
      const flushTwentyTimes = async (): Promise<void> => {
        for (let i = 0; i < 20; i++) {
          await writeRandom(tables, attempted, random, true);
          flushed = new Map(attempted);
        }
      };
      const error = await failure(flushTwentyTimes());
      expect(log.events.length, what).to.equal(log.failAt);
      expect(await failure(writeRandom(tables, new Map(), random, false)), what).to.equal(error);
      await tables.close();

      // The failed flush may already have taken effect.
      const found = await reopenAndReadAll(location, random);
      expect(isSame(sorted(flushed), found) || isSame(sorted(attempted), found), what).to.equal(true);
    }
  });

  it("C6: detects a flipped bit or a truncation in a table, and names the file", async () => {
    const random = new Random(7);
    const location = await directoryWithTables(random);
    const [name = ""] = await tableNames(location);
    const path = join(location, name);
    const whole = await readFile(path);
    const expectDetected = async (damaged: Buffer, what: string): Promise<void> => {
      await writeFile(path, damaged);
      const outcome = await reopenAndReadAll(location, random).catch((error: unknown) => error);
      expect(outcome, what).to.be.instanceOf(StoreCorruptError).with.property("file", path);
    };
    for (let i = 0; i < byTier(60, 400); i++) {
      const bit = random.below(8 * whole.length);
      await expectDetected(withFlippedBit(whole, bit), `bit ${bit}`);
    }
    for (const length of [0, 1, FOOTER_BYTES - 1, whole.length - 1])
      await expectDetected(whole.subarray(0, length), `${length} bytes`);
  });

  it("C6: rejects a manifest that is damaged, of an unknown format, or missing", async () => {
    const location = await directoryWithTables(new Random(8));
    const path = join(location, "manifest");
    const whole = await readFile(path);
    // A step of 9 bits hits almost every byte, each at a different bit.
    for (let bit = 0; bit < 8 * whole.length; bit += 9) {
      await writeFile(path, withFlippedBit(whole, bit));
      expect(await codeOf(reopen(location)), `bit ${bit}`).to.equal("STORE_CORRUPT");
    }

    const ofUnknownFormat = whole.toString("latin1").replace("raftkv-tables 1 ", "raftkv-tables 3 ");
    await writeFile(path, ofUnknownFormat, "latin1");
    expect(await failure(reopen(location))).to.be.instanceOf(StoreCorruptError);

    await nodeFileSystem.remove(path);
    expect(await failure(reopen(location))).to.be.instanceOf(StoreCorruptError);
  });
});
