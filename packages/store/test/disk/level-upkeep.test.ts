import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { itLong, until } from "@raftkv/kit";
import { expect } from "chai";
import { nextTurn } from "../../dist/bytes/turns.js";
import type { LevelTable } from "../../dist/leveldb/level-manifest.js";
import { openDatabase } from "../../dist/disk/database.js";
import { LevelTables } from "../../dist/leveldb/level-tables.js";
import type { KeySpan } from "../../dist/leveldb/level-tables.js";
import { planTableMerges } from "../../dist/disk/small-tables.js";
import { storeOptions } from "../../dist/options.js";
import { changeKey } from "../../dist/record/record-keys.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, durableNow, modelOf, openWithGroup } from "../support/log.js";
import type { Operation } from "../support/model.js";
import { withSeeds } from "../support/random.js";
import { RecordingDisk } from "../support/recording-disk.js";

const MIB = 1024 * 1024;
const filesIn = (location: string, kind: RegExp): string[] =>
  readdirSync(location).filter((name) => kind.test(name));

describe("LevelUpkeep", () => {
  afterEach(removeDirectories);

  itLong("S20: merges the small tables that checkpoints leave, including an earlier release's", async () => {
    const directory = await makeDirectory();
    const tables = (): number => filesIn(join(directory, "store-1"), /\.ldb$/).length;
    const puts = Array.from({ length: 800 }, (_, at): Operation => ({
      kind: "put",
      key: Buffer.from(`k${at}`),
      value: Buffer.alloc(100, at),
    }));
    // This disk has no upkeep, as earlier releases had none.
    let store = await openWithGroup(directory, {}, new RecordingDisk());
    for (let index = 5; index <= puts.length; index += 5) {
      await applyTo(store, puts, index);
      await store.checkpoint(durableNow);
      if (index !== puts.length / 2) continue;
      await store.close();
      expect(tables()).to.be.above(60);
      store = await openWithGroup(directory);
    }
    await until("the tables are merged", async () => (await store.checkpoint(durableNow), tables() < 48));
    await store.verify();
    expect((await store.hash()).hash).to.equal(modelOf(puts).hash(puts.length));
    await store.close();
  });

  it("S20: merges tables of one key each, of which none overlaps another", async () => {
    const location = join(await makeDirectory(), "db");
    const database = await openDatabase(location, { ...storeOptions({}), create: true });
    const keys = Array.from({ length: 20 }, (_, at) => changeKey(at + 1, Buffer.from("k")));
    for (const key of keys) {
      const batch = database.batch();
      batch.put(key, Buffer.from("v"));
      await batch.write({ sync: false });
      await database.flushChanges();
    }
    while (database.upkeep?.isDue === true) await database.upkeep.step(async () => Infinity);
    // LevelDB deletes the merged tables at its next flush.
    await database.flushChanges();
    const found = (await database.getMany(keys)).join("");
    await database.close();
    expect(found).to.equal("v".repeat(keys.length));
    expect(filesIn(location, /\.ldb$/).length).to.be.at.most(2);
  });

  it("S20: does not lengthen the boundary keys when it rewrites a span repeatedly", async () => {
    const location = join(await makeDirectory(), "db");
    const database = await openDatabase(location, { ...storeOptions({}), create: true });
    const tables = new LevelTables(location);
    let span: KeySpan = { smallest: changeKey(1, Buffer.alloc(0)), largest: changeKey(9, Buffer.alloc(0)) };
    for (let round = 0; round < 10; round++) {
      await database.upkeep?.rewrite(span);
      await tables.follow();
      span = tables.runs()[0]?.[0] as KeySpan;
    }
    await database.close();
    expect(Math.max(span.smallest.length, span.largest.length)).to.be.below(100);
  });

  for (const compression of [false, true])
    it(`S20: answers every get while it reopens a LevelDB ${compression ? "with" : "without"} compression`, () =>
      withSeeds(2, async (random) => {
        const location = join(await makeDirectory(), "db");
        const database = await openDatabase(location, { ...storeOptions({ compression }), create: true });
        const model = new Map<number, Buffer | undefined>();
        const keyOf = (revision: number): Buffer => changeKey(revision, Buffer.from("k"));
        for (let round = 0; round < 8; round++) {
          for (let count = random.below(4); count >= 0; count--) {
            await database.flushChanges();
            const batch = database.batch();
            for (let at = 0; at < 20; at++) {
              const text = Array.from({ length: 1 + random.below(9) }, () => random.fraction()).join();
              const [revision, value] = [
                random.below(100),
                random.chance(0.2) ? undefined : Buffer.from(text.repeat(9)),
              ];
              if (value === undefined) batch.del(keyOf(revision));
              else batch.put(keyOf(revision), value);
              model.set(revision, value);
            }
            await batch.write({ sync: false });
          }
          // A large text log makes the next step reopen LevelDB, which replaces the manifest.
          writeFileSync(join(location, "LOG"), Buffer.alloc(MIB));
          const [manifest = ""] = filesIn(location, /^MANIFEST/);
          const step = { isDone: false };
          const stepped = database.upkeep?.step(async () => Infinity).finally(() => (step.isDone = true));
          for (; !step.isDone; await nextTurn()) {
            const revision = random.below(100);
            expect(database.getSync(keyOf(revision))?.toString()).to.equal(model.get(revision)?.toString());
          }
          await stepped;
          expect([manifest].filter((name) => existsSync(join(location, name)))).to.deep.equal([]);
        }
        await database.close();
      }));
});

describe("planTableMerges", () => {
  const keyOf = (number: number): Buffer => Buffer.from(String(number).padStart(6, "0"));
  const run = (sizes: number[]): LevelTable[] =>
    sizes.map((bytes, at) => ({
      number: at,
      level: 2,
      bytes,
      smallest: keyOf(at),
      largest: keyOf(at),
      firstSequence: 0,
    }));
  const many = (count: number, bytes: number): number[] => Array.from({ length: count }, () => bytes);
  /** Takes the table sizes of each sorted run, and returns the first and last table index of each planned merge. */
  const planned = (...runs: number[][]): number[][] =>
    planTableMerges(runs.map(run)).map(({ largest, smallest }) => [
      Number(smallest.toString()),
      Number(largest.toString()),
    ]);

  it("S20: merges 16 adjacent small tables but not 15, and skips the large tables before them", () => {
    expect(planned([...many(20, 2 * MIB), ...many(15, 1_000)])).to.deep.equal([]);
    expect(planned([...many(20, 2 * MIB), ...many(16, 1_000)])).to.deep.equal([[20, 35]]);
  });

  it("S20: limits both the bytes and the number of tables in one merge", () => {
    expect(planned(many(64, MIB / 4))).to.deep.equal([
      [0, 31],
      [32, 63],
    ]);
    expect(planned(many(2_000, 100))).to.have.length(4);
  });

  it("S20: skips small tables that overlap a lot of data in a deeper level", () => {
    expect(planned(many(100, 1_000), many(100, 2 * MIB))).to.deep.equal([]);
  });
});
