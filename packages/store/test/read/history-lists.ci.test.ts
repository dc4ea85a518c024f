// Lists of changes, and the two reads that are built on them: kept counts, and ranges at a past revision.
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import type { KeyRange } from "@raftkv/base";
import type { Change, Store } from "@raftkv/store";
import { REAL_DISK } from "../../dist/options.js";
import type { StoreDisk } from "../../dist/options.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, durableNow, modelOf, openWithGroup } from "../support/log.js";
import type { KeyOperation, Operation } from "../support/model.js";
import type { Random } from "../support/random.js";
import { withSeeds } from "../support/random.js";

const SMALL = { writeBufferBytes: 65_536, blockBytes: 1_024 };
const ALL = { start: Buffer.alloc(0), end: null };
const keyOf = (number: number): Buffer => Buffer.from(`k${String(number).padStart(5, "0")}`);
const put = (number: number, value = "v"): KeyOperation => ({
  kind: "put",
  key: keyOf(number),
  value: Buffer.from(value),
  lease: 0,
});

/** A real disk that counts the iterators of LevelDB, its lookups, and the scanned records of the sorted tables. */
function countingDisk(beforeTables?: (location: string) => void) {
  const counts = { iterators: 0, lookups: 0, scanned: 0 };
  const openDatabase: StoreDisk["openDatabase"] = async (location, options) => {
    const database = await REAL_DISK.openDatabase(location, options);
    const real = Object.getPrototypeOf(database) as Required<typeof database>;
    database.iterator = (range) => (counts.iterators++, real.iterator.call(database, range));
    database.getSync = (key) => (counts.lookups++, real.getSync.call(database, key));
    database.tableChanges = (range) => (beforeTables?.(location), real.tableChanges.call(database, range));
    database.latest = (range) => {
      const scan = real.latest.call(database, range);
      const advance = scan.advance.bind(scan);
      return Object.assign(scan, { advance: () => (counts.scanned++, advance()) });
    };
    return database;
  };
  return { counts, disk: { ...REAL_DISK, openDatabase } };
}

/** Stretches of single changes, which are packed, between transactions of up to 300 of the first `keys` keys. */
function mixedLog(random: Random, length: number, keys: number): Operation[] {
  const change = (number: number, at: number): KeyOperation =>
    random.chance(0.2)
      ? { kind: "delete", key: keyOf(number) }
      : put(number, `${at}`.padEnd(random.pick([1, 70, 300])));
  return Array.from({ length }, (_, at): Operation => {
    if (!random.chance(0.03)) return change(random.below(keys), at);
    const numbers = new Set(Array.from({ length: random.pick([2, 30, 300]) }, () => random.below(keys)));
    return { kind: "txn", operations: [...numbers].map((number) => change(number, at)) };
  });
}

async function listAll(store: Store, from: number, maxChanges: number, range?: KeyRange): Promise<Change[]> {
  const all: Change[] = [];
  for (let next = from; next <= store.revision;) {
    const list = await store.changes(next, { maxChanges, maxBytes: 100_000, range });
    expect(list.nextRevision).to.be.above(next);
    all.push(...list.changes);
    next = list.nextRevision;
  }
  return all;
}

/** Applies the log, and returns its changes as a live watch sees them. */
async function applyWatched(store: Store, log: readonly Operation[], to: number): Promise<Change[]> {
  const changes: Change[] = [];
  store.onChanges = (some) => void changes.push(...some);
  while (store.applied.index < to) await applyTo(store, log, Math.min(to, store.applied.index + 100));
  store.onChanges = null;
  return changes;
}

describe("Store.changes (S24)", () => {
  afterEach(removeDirectories);

  it("lists any keys from any revision without LevelDB's iterator, also after a restart", () =>
    withSeeds(2, async (random) => {
      const { counts, disk } = countingDisk();
      const directory = join(await makeDirectory(), "1");
      const log = mixedLog(random, 2_000, 500);
      let store = await openWithGroup(directory, SMALL, disk);
      const expected = await applyWatched(store, log, 1_500);
      await store.checkpoint(durableNow);
      // These changes are rolled back, and then made again with other values.
      await applyTo(store, [...log.slice(0, 1_500), ...mixedLog(random, 500, 500)], 2_000);
      await store.close();
      store = await openWithGroup(directory, SMALL, disk);
      expect(store.applied.index).to.equal(1_500);
      expected.push(...(await applyWatched(store, log, 1_700)));
      await store.checkpoint(durableNow);
      expected.push(...(await applyWatched(store, log, 2_000)));
      let direct = 0;
      for (let round = 0; round < 20; round++) {
        const [from, first] = [1 + random.below(store.revision), random.below(500)];
        const range = random.pick([ALL, { start: keyOf(first), end: keyOf(first + random.pick([1, 100])) }]);
        const isWanted = ({ key, revision }: Change): boolean =>
          revision >= from && range.start.compare(key) <= 0 && (range.end?.compare(key) ?? 1) > 0;
        counts.iterators = 0;
        expect(await listAll(store, from, random.pick([20, 1_024]), range)).to.deep.equal(
          expected.filter(isWanted),
        );
        if (counts.iterators === 0) direct += 1;
      }
      // A compaction may remove a table under a list.
      expect(direct).to.be.above(15);
      await store.close();
    }));

  it("asks LevelDB if a table has gone", () =>
    withSeeds(1, async (random) => {
      const { counts, disk } = countingDisk((location) => {
        // LevelDB has mapped the files by then.
        for (const name of readdirSync(location)) if (name.endsWith(".ldb")) rmSync(join(location, name));
      });
      const store = await openWithGroup(join(await makeDirectory(), "1"), {}, disk);
      const expected = await applyWatched(store, mixedLog(random, 300, 50), 300);
      await store.checkpoint(durableNow);
      counts.iterators = 0;
      expect(await listAll(store, 1, 100)).to.deep.equal(expected);
      expect(counts.iterators).to.be.above(0);
      await store.close();
    }));

  it("C5: pauses in a large revision, which a list for a scan leaves out", async () => {
    const store = await openWithGroup(join(await makeDirectory(), "1"));
    const operations = Array.from({ length: 10_000 }, (_, at) => put(at));
    await applyTo(store, [put(1), { kind: "txn", operations }], 2);
    const limit = { maxChanges: 5, maxBytes: Infinity };
    expect(await store.changes(1, { ...limit, isForScan: true }))
      .to.include({ nextRevision: 2 })
      .and.have.nested.property("changes.length", 1);
    let hasPaused = false;
    setImmediate(() => (hasPaused = true));
    expect([(await store.changes(1, limit)).changes.length, hasPaused]).to.deep.equal([10_001, true]);
    await store.close();
  });
});

describe("Kept counts (S25)", () => {
  afterEach(removeDirectories);
  const KEYS = 6_000;
  const FILL: Operation = { kind: "txn", operations: Array.from({ length: KEYS }, (_, at) => put(at)) };

  it("agree with the model at any revision, beside writes, flushes and compactions", () =>
    withSeeds(2, async (random) => {
      const store = await openWithGroup(join(await makeDirectory(), "1"), SMALL);
      const log = [FILL, ...mixedLog(random, 1_000, KEYS + 500)];
      for (let at = 100; at < log.length; at += 200) log[at] = { kind: "compact", behind: random.below(30) };
      const model = modelOf([]);
      for (let index = 1; index <= log.length; index += 1 + random.below(20)) {
        for (const operation of log.slice(store.applied.index, index)) model.apply(operation);
        await applyTo(store, log, index);
        if (random.chance(0.1)) await store.checkpoint(durableNow);
        const revision = Math.max(1, store.compactionFloor, store.revision - random.pick([0, 0, 3, 40]));
        const range = {
          start: keyOf(random.pick([0, 0, 500, 3_000])),
          end: random.pick([null, keyOf(5_000)]),
        };
        const { count } = await store.range({ range, revision, countOnly: true });
        expect(count, `at ${revision}`).to.equal(model.range({ range, revision }).length);
      }
      await store.close();
    }));

  it("spare a count the keys that an earlier one has visited, unless it has a budget (F1)", async () => {
    const { counts, disk } = countingDisk();
    const store = await openWithGroup(join(await makeDirectory(), "1"), {}, disk);
    const log = [FILL, put(KEYS), put(7), { kind: "delete", key: keyOf(200) }, put(KEYS + 1)] as const;
    await applyTo(store, log, 1);
    await store.checkpoint(durableNow);
    const count = async (first: number, more = {}) => {
      counts.scanned = 0;
      const found = await store.range({
        range: { start: keyOf(first), end: null },
        countOnly: true,
        ...more,
      });
      return [found.count, counts.scanned];
    };
    expect(await count(100)).to.deep.equal([KEYS - 100, KEYS - 100]);
    await applyTo(store, log, log.length);
    expect(await count(100)).to.deep.equal([KEYS - 99, 0]);
    expect(await count(90, { revision: 2 })).to.deep.equal([KEYS - 89, 10]);
    expect(await count(100, { skips: { left: Infinity } })).to.deep.equal([KEYS - 99, KEYS - 100]);
    await store.close();
  });

  it("are not corrected through large values, which take longer to read than the keys", async () => {
    const { counts, disk } = countingDisk();
    const store = await openWithGroup(join(await makeDirectory(), "1"), {}, disk);
    const log = [FILL, ...Array.from({ length: 40 }, () => put(KEYS, "v".repeat(200_000)))];
    const query = { range: { start: keyOf(0), end: keyOf(KEYS) }, countOnly: true };
    for (const index of [1, log.length]) {
      await applyTo(store, log, index);
      await store.checkpoint(durableNow);
      counts.scanned = 0;
      expect([(await store.range(query)).count, counts.scanned]).to.deep.equal([KEYS, KEYS]);
    }
    await store.close();
  });
});

describe("A range at a past revision", () => {
  afterEach(removeDirectories);

  it("agrees with the model, and takes few lookups for a key with many versions", () =>
    withSeeds(2, async (random) => {
      const { counts, disk } = countingDisk();
      const store = await openWithGroup(join(await makeDirectory(), "1"), SMALL, disk);
      const log = mixedLog(random, 4_000, 100);
      const model = modelOf(log);
      await applyTo(store, log, 3_000);
      await store.checkpoint(durableNow);
      await applyTo(store, log, log.length);
      counts.lookups = 0;
      for (let round = 0; round < 40; round++) {
        const query = { range: ALL, revision: 1 + random.below(store.revision) };
        expect((await store.range(query)).entries).to.deep.equal(model.range(query));
      }
      // Walking back takes about eight.
      expect(counts.lookups / 40 / 100).to.be.below(3);
      await store.close();
    }));
});
