import { readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import type { DatabaseIterator, LevelDatabase } from "../../dist/disk/database.js";
import { openLevel } from "../../dist/disk/open-database.js";
import { scanLevel } from "../../dist/leveldb/level-scan.js";
import { storeOptions } from "../../dist/options.js";
import { cursorOver } from "../../dist/record/record-cursor.js";
import type { RecordCursor } from "../../dist/record/record-cursor.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { withSeeds } from "../support/random.js";

const SMALL = { writeBufferBytes: 65_536, blockBytes: 1_024 };
const RANGE = { gte: Buffer.from("b"), lt: Buffer.from("y"), reverse: false, highWaterMarkBytes: 8_192 };

type Pair = readonly [key: string, value: string | null];

/** Opens a LevelDB that counts the reads of its own iterators. */
async function open(options = {}): Promise<LevelDatabase & { reads: number }> {
  const location = join(await makeDirectory(), "level");
  const opened = await openLevel(location, { ...storeOptions({ ...SMALL, ...options }), create: true });
  const native = opened.iterator.bind(opened);
  const level = Object.assign(opened, { reads: 0 });
  level.iterator = (range) => {
    const iterator = native(range);
    const nextv = iterator.nextv.bind(iterator);
    iterator.nextv = (count) => {
      level.reads += 1;
      return nextv(count);
    };
    return iterator;
  };
  return level;
}

async function write(level: LevelDatabase, pairs: readonly Pair[]): Promise<void> {
  for (let at = 0; at < pairs.length; at += 100) {
    const batch = level.batch();
    for (const [key, value] of pairs.slice(at, at + 100)) {
      if (value === null) batch.del(Buffer.from(key, "latin1"));
      else batch.put(Buffer.from(key, "latin1"), Buffer.from(value));
    }
    await batch.write({ sync: false });
  }
}

/** Reads to the end as `key=value` strings, and closes what it reads. */
async function readAll(source: DatabaseIterator | RecordCursor): Promise<string[]> {
  const cursor = "nextv" in source ? cursorOver(source, () => 50) : source;
  const all: string[] = [];
  try {
    while (await cursor.load())
      for (let one = cursor.next(); one !== null; one = cursor.next())
        all.push(
          `${one.key.toString("latin1", one.keyFrom, one.keyTo)}=${one.bytes.toString("utf8", one.from, one.to)}`,
        );
    return all;
  } finally {
    await cursor.close();
  }
}

const ascending = (count: number, padding = 300): Pair[] =>
  Array.from({ length: count }, (_, at) => [`k${String(at).padStart(6, "0")}`, String(at).padEnd(padding)]);

const tablesOf = ({ location }: LevelDatabase): string[] =>
  readdirSync(location)
    .filter((name) => name.endsWith(".ldb"))
    .sort()
    .map((name) => join(location, name));

describe("scanLevel, which reads LevelDB's table files directly", () => {
  afterEach(removeDirectories);

  it("S18: matches LevelDB's iterator after overwrites and deletions, and ignores later writes", () =>
    withSeeds(2, async (random) => {
      const level = await open();
      // Some keys are prefixes of others.
      const endings = ["", "\x00", "\xff", "-".repeat(300)];
      const keys = ["a", "b", "k", "x", "y", "z"].flatMap((letter) =>
        endings.flatMap((ending) => Array.from({ length: 40 }, (_, at) => `${letter}${at || ""}${ending}`)),
      );
      const changes = (round: number): Pair[] =>
        Array.from({ length: random.pick([1, 100, 2_000]) }, (_, at) => [
          random.pick(keys),
          random.chance(0.3) ? null : `${round} ${at}`.padEnd(random.pick([1, 200, 3_000])),
        ]);
      let direct = 0;
      for (let round = 0; round < 12; round += 1) {
        await write(level, changes(round));
        const expected = await readAll(level.iterator(RANGE));
        const scan = await scanLevel(level, RANGE);
        await write(level, changes(-round));
        level.reads = 0;
        expect(await readAll(scan)).to.deep.equal(expected);
        if (level.reads === 0) direct += 1;
      }
      // Most scans need no fallback. Some do, because the iterator does not pin a table that was made just before the
      // listing, and a later compaction may remove that table.
      expect(direct).to.be.above(6);
      await level.close();
    }));

  it("S18: gives a key's newest value if its entries span several tables of one level", async () => {
    const level = await open({ tableBytes: 1024 * 1024 });
    // An open iterator keeps LevelDB from dropping the entry that it sees.
    const keeping: DatabaseIterator[] = [];
    for (let version = 0; version < 6; version += 1) {
      await write(level, [["k", String(version).padEnd(1_100_000)]]);
      keeping.push(level.iterator(RANGE));
    }
    await level.compactRange(RANGE.gte, RANGE.lt);
    expect(tablesOf(level).length).to.be.above(5);
    const found = await readAll(await scanLevel(level, RANGE));
    expect([found.map((one) => one.trim()), level.reads]).to.deep.equal([["k=5"], 0]);
    await level.close();
    await Promise.all(keeping.map((iterator) => iterator.close()));
  });

  it("S18: falls back to LevelDB's iterator if the flush has not happened", async () => {
    const level = await open();
    await write(level, ascending(10));
    level.compactRange = () => Promise.resolve();
    expect(await readAll(await scanLevel(level, RANGE))).to.have.length(10);
    await level.close();
  });

  const cases: Record<string, { options?: object; large?: Pair; harm?: (level: LevelDatabase) => void }> = {
    "tables are compressed": { options: { compression: true } },
    "a block is very large": { large: ["k001500x", "v".repeat(5 * 1024 * 1024)] },
    // LevelDB has mapped the file by then.
    "a table is gone": { harm: (level) => rmSync(tablesOf(level).at(-1) ?? "") },
  };
  for (const [what, { harm, large, options }] of Object.entries(cases))
    it(`S18: continues with LevelDB's iterator if ${what}`, async () => {
      const level = await open(options);
      await write(level, [...ascending(3_000), ...(large === undefined ? [] : [large])]);
      const scan = await scanLevel(level, RANGE);
      const expected = await readAll(level.iterator(RANGE));
      harm?.(level);
      level.reads = 0;
      expect(await readAll(scan)).to.deep.equal(expected);
      expect(level.reads).to.be.above(0);
      await level.close();
    });

  it("S14: fails with LevelDB's error if a table is damaged", async () => {
    const level = await open();
    await write(level, ascending(3_000));
    const scan = await scanLevel(level, RANGE);
    const table = tablesOf(level).at(-2) ?? "";
    const bytes = readFileSync(table);
    // The first entry of a block shares no bytes with an earlier key.
    writeFileSync(table, bytes.fill(0xff, 0, 4), { flag: "r+" });
    const error = await readAll(scan).catch((thrown: unknown) => thrown);
    expect(error).to.have.property("code", "LEVEL_CORRUPTION");
    await level.close();
  });
});
