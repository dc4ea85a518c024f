import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import type { Store } from "@raftkv/store";
import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import type { LevelTable } from "../../../dist/leveldb/level-manifest.js";
import type { Database } from "../../../dist/disk/database.js";
import { openDatabase } from "../../../dist/disk/open-database.js";
import { LevelTables } from "../../../dist/leveldb/level-tables.js";
import type { KeySpan } from "../../../dist/leveldb/level-tables.js";
import { planTableMerges } from "../../../dist/disk/level/small-tables.js";
import { storeOptions } from "../../../dist/options.js";
import { changeKey } from "../../../dist/record/record-keys.js";
import { makeDirectory, removeDirectories } from "../../support/directory.js";
import { applyTo, durableNow, modelOf, openWithGroup } from "../../support/log.js";
import type { Operation } from "../../support/model.js";
import type { Random } from "../../support/random.js";
import { withSeeds } from "../../support/random.js";
import { RecordingDisk } from "../../support/recording-disk.js";

const MIB = 1024 * 1024;
const filesIn = (location: string, kind: RegExp): string[] =>
  readdirSync(location).filter((name) => kind.test(name));

/** `upkeep.step` asks for the disk's free bytes. */
const plentyOfRoom = (): Promise<number> => Promise.resolve(Infinity);
const keyAt = (revision: number): Buffer => changeKey(revision, Buffer.from("k"));

/** The value of each of 100 revisions, as text. */
type Model = Map<number, string>;

/** Writes one batch of 20 random puts and deletions to the database and to the model. */
async function writeRandomBatch(database: Database, model: Model, random: Random): Promise<void> {
  const batch = database.batch();
  for (let at = 0; at < 20; at++) {
    const text = Array.from({ length: 1 + random.below(9) }, () => random.fraction()).join();
    const compressible = text.repeat(9);
    const revision = random.below(100);
    if (random.chance(0.2)) {
      batch.del(keyAt(revision));
      model.delete(revision);
    } else {
      batch.put(keyAt(revision), Buffer.from(compressible));
      model.set(revision, compressible);
    }
  }
  await batch.write({ sync: false });
}

/** Runs one step of upkeep, and compares a random get with the model in each turn of the event loop until it ends. */
async function expectGetsDuringStep(database: Database, model: Model, random: Random): Promise<void> {
  const step = { isDone: false };
  const stepped = database.upkeep?.step(plentyOfRoom).finally(() => (step.isDone = true));
  while (!step.isDone) {
    const revision = random.below(100);
    expect(database.getSync(keyAt(revision))?.toString()).to.equal(model.get(revision));
    await nextTurn();
  }
  await stepped;
}

describe("LevelUpkeep", () => {
  afterEach(removeDirectories);

  it("S20: merges the small tables that checkpoints leave, including an earlier release's", async () => {
    const directory = await makeDirectory();
    const tables = (): number => filesIn(join(directory, "store-1"), /\.ldb$/).length;
    const puts = Array.from({ length: 800 }, (_, at): Operation => ({
      kind: "put",
      key: Buffer.from(`k${at}`),
      value: Buffer.alloc(100, at),
    }));
    const checkpointEveryFive = async (store: Store, to: number): Promise<void> => {
      for (let index = store.applied.index + 5; index <= to; index += 5) {
        await applyTo(store, puts, index);
        await store.checkpoint(durableNow);
      }
    };
    // This disk has no upkeep, as earlier releases had none.
    const earlier = await openWithGroup(directory, {}, new RecordingDisk());
    await checkpointEveryFive(earlier, 400);
    await earlier.close();
    expect(tables()).to.be.above(60);

    const store = await openWithGroup(directory);
    await checkpointEveryFive(store, 800);
    await until("the tables are merged", async () => {
      await store.checkpoint(durableNow);
      return tables() < 48;
    });
    await store.verify();
    expect((await store.hash()).hash).to.equal(modelOf(puts).hash(puts.length));
    await store.close();
  });

  it("S20: merges tables of one key each, of which none overlaps another", async () => {
    const location = join(await makeDirectory(), "db");
    const database = await openDatabase(location, { ...storeOptions({}), create: true });
    const keys = Array.from({ length: 20 }, (_, at) => keyAt(at + 1));
    for (const key of keys) {
      const batch = database.batch();
      batch.put(key, Buffer.from("v"));
      await batch.write({ sync: false });
      await database.flushChanges();
    }
    while (database.upkeep?.isDue === true) await database.upkeep.step(plentyOfRoom);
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
        const model: Model = new Map();
        for (let round = 0; round < 8; round++) {
          const batches = 1 + random.below(4);
          for (let i = 0; i < batches; i++) {
            await database.flushChanges();
            await writeRandomBatch(database, model, random);
          }
          // A large text log makes the next step reopen LevelDB, which replaces the manifest.
          writeFileSync(join(location, "LOG"), Buffer.alloc(MIB));
          const [manifest = ""] = filesIn(location, /^MANIFEST/);
          await expectGetsDuringStep(database, model, random);
          expect(existsSync(join(location, manifest)), manifest).to.equal(false);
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
