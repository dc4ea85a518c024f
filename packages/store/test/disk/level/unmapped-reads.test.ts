// The reader keeps a list of LevelDB's tables. `forget` drops the list, and the next miss renews it in the background,
// so the tests poll. A miss is harmless, because the store then asks LevelDB.
import { readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { CheckedLevel } from "../../../dist/check/checked-level.js";
import type { Records } from "../../../dist/disk/database.js";
import { openDatabase, openLevel } from "../../../dist/disk/open-database.js";
import { UnmappedReads } from "../../../dist/disk/level/unmapped-reads.js";
import { LevelTables } from "../../../dist/leveldb/level-tables.js";
import { storeOptions } from "../../../dist/options.js";
import { EMPTY_RANGE, changeKey } from "../../../dist/record/record-keys.js";
import { makeDirectory, removeDirectories } from "../../support/directory.js";
import type { Random } from "../../support/random.js";
import { withSeeds } from "../../support/random.js";

/** With `mappedBytesMax` 0, even the smallest history is read directly from the files. */
const SMALL = { writeBufferBytes: 65_536, blockBytes: 1_024, blockCacheBytes: 8_192, mappedBytesMax: 0 };
const OPTIONS = { ...storeOptions(SMALL), create: true, openTablesMax: 4 };
const REVISIONS = Array.from({ length: 3_000 }, (_, at) => at + 1);

const keyOf = (revision: number): Buffer =>
  changeKey(revision, Buffer.from("k".repeat(1 + (revision % 300))));

async function write(
  records: Records,
  changes: readonly (readonly [revision: number, value: string | null])[],
): Promise<void> {
  const batch = records.batch();
  for (const [revision, value] of changes) {
    if (value === null) batch.del(keyOf(revision));
    else batch.put(keyOf(revision), Buffer.from(value));
  }
  await batch.write({ sync: false });
}

/** Writes or deletes every revision in round 0, and a tenth of them in a later round, in batches of 100. */
async function writeRound(level: Records, round: number, random: Random): Promise<void> {
  const touched = REVISIONS.filter(() => round === 0 || random.chance(0.1));
  const drawValue = (revision: number): string | null =>
    random.chance(0.2) ? null : `${round} ${revision}`.padEnd(random.pick([9, 200, 3_000]));
  while (touched.length > 0) {
    const changes = touched.splice(0, 100).map((revision) => [revision, drawValue(revision)] as const);
    await write(level, changes);
  }
}

/** The value of each revision. A miss or a deletion is undefined. */
type Values = (string | undefined)[];

function readAll(read: (key: Buffer) => Buffer | undefined): Values {
  return REVISIONS.map((revision) => read(keyOf(revision))?.toString());
}

/** Polls until the reader misses nothing. It must not return a wrong value in the meantime. */
async function expectAllFound(reads: UnmappedReads, expected: Values): Promise<void> {
  await until("every change is found", async () => {
    const found = readAll((key) => reads.change(key));
    const wrong = found.filter((value, at) => value !== undefined && value !== expected[at]);
    expect(wrong).to.deep.equal([]);
    if (found.every((value, at) => value === expected[at])) return true;
    // LevelDB may have merged a table away in the background, so the list is renewed at once.
    await reads.forget();
    reads.change(keyOf(1));
    return false;
  });
}

describe("UnmappedReads, which reads single changes directly from LevelDB's table files", () => {
  afterEach(removeDirectories);

  it("S11: agrees with LevelDB after overwrites and deletions, and misses if a file is truncated @long", () =>
    withSeeds(1, async (random) => {
      const location = join(await makeDirectory(), "level");
      const level = new CheckedLevel(await openLevel(location, OPTIONS));
      const reads = new UnmappedReads(level.location, new LevelTables(level.location), OPTIONS);
      for (let round = 0; round < 5; round += 1) {
        await writeRound(level, round, random);
        await level.compactRange(EMPTY_RANGE.start, EMPTY_RANGE.end);
        const expected = readAll((key) => level.getSync(key));
        await reads.forget();
        await expectAllFound(reads, expected);
      }

      await level.close();
      for (const name of readdirSync(location))
        if (name.endsWith(".ldb")) truncateSync(join(location, name), 10);
      // A few changes may still be found in the block that was read last.
      expect(readAll((key) => reads.change(key)).filter(Boolean).length).to.be.below(10);
      await reads.forget();
    }));

  it("S3: does not return a change that a rollback has undone", async () => {
    const database = await openDatabase(join(await makeDirectory(), "level"), OPTIONS);
    // A rollback deletes changes and then calls `mergeChanges`. The log replay then writes the same keys again.
    const read = (): string | undefined => database.getSync(keyOf(1))?.toString();
    await write(database, [[1, "undone"]]);
    await database.flushChanges();
    await write(database, [[1, null]]);
    await until("the table is read in place of LevelDB", () => read() === "undone");
    await database.mergeChanges(keyOf(2), keyOf(3));
    await write(database, [[1, "written again"]]);
    expect(read()).to.equal("written again");
    await database.close();
  });
});
