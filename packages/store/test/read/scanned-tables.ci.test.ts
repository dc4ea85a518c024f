// The sorted tables normally omit values above 64 bytes, so a range must fetch those from LevelDB. After enough such
// wasted work, the store merges its tables into one and copies ("inlines") the scanned values into it.

import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import type { MutationBatch, RangeQuery, Store, StoreOptions } from "@raftkv/store";
import { until } from "@raftkv/kit";
import { ScanWaste } from "../../dist/tables/scan-waste.js";
import type { TableSize } from "../../dist/tables/table-writer.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { expectEqual } from "../support/equal.js";
import { durableNow, openWithGroup } from "../support/log.js";
import { locationOf } from "../support/raw-records.js";

const KEYS = 2_000;
const ALL = { start: Buffer.alloc(0), end: null };

const keyOf = (number: number): Buffer => Buffer.from(`key ${String(number).padStart(5, "0")}`);
/** A value has 100 to 149 bytes, except that every hundredth is too large to be inlined. */
const valueOf = (number: number, round: number): Buffer =>
  Buffer.alloc(number % 100 === 0 ? 2_000 : 100 + (number % 50), `<${number}/${round}>`);

/** A store that starts with all keys in one table, at their values of round 1, and what it should hold. */
class FilledStore {
  store: Store;
  readonly directory: string;
  readonly values = new Map<number, Buffer>();

  private constructor(directory: string, store: Store) {
    this.directory = directory;
    this.store = store;
  }

  static async open(): Promise<FilledStore> {
    const directory = await makeDirectory();
    const filled = new FilledStore(directory, await openWithGroup(directory));
    await filled.put(1, () => true);
    await filled.store.checkpoint(durableNow);
    return filled;
  }

  /** Puts this round's value for each chosen key. */
  put(round: number, isChosen: (number: number) => boolean): Promise<void> {
    return this.#applyToEach(isChosen, (batch, number) => {
      batch.put(keyOf(number), valueOf(number, round));
      this.values.set(number, valueOf(number, round));
    });
  }

  delete(isChosen: (number: number) => boolean): Promise<void> {
    return this.#applyToEach(isChosen, (batch, number) => {
      batch.delete(keyOf(number));
      this.values.delete(number);
    });
  }

  async #applyToEach(
    isChosen: (number: number) => boolean,
    change: (batch: MutationBatch, number: number) => void,
  ): Promise<void> {
    const batch = this.store.beginBatch();
    for (let number = 0; number < KEYS; number += 1) {
      if (!isChosen(number)) continue;
      batch.beginEntry(this.store.applied.index + 1, 1);
      change(batch, number);
    }
    await this.store.applyMutationsRaft(batch);
  }

  async reopen(options: Partial<StoreOptions> = {}): Promise<void> {
    await this.store.close({ checkpoint: durableNow });
    this.store = await openWithGroup(this.directory, options);
  }

  expected(): [Buffer, Buffer][] {
    return [...this.values].sort(([a], [b]) => a - b).map(([number, value]) => [keyOf(number), value]);
  }

  async found(query: Partial<RangeQuery> = {}): Promise<Uint8Array[][]> {
    const { entries } = await this.store.range({ range: ALL, ...query });
    return entries.map(({ key, value }) => [key, value]);
  }

  /** The bytes of each table. One that a merge removes meanwhile is empty. */
  async tables(): Promise<Buffer[]> {
    const folder = join(await locationOf(this.directory), "tables");
    const names = (await readdir(folder)).filter((name) => name.endsWith(".table"));
    return Promise.all(names.map((name) => readFile(join(folder, name)).catch(() => Buffer.alloc(0))));
  }

  /** Reads a range again and again, until one table is left that has `value`. */
  async scanUntilInlined(query: Partial<RangeQuery>, value: Buffer): Promise<Buffer> {
    let tables: Buffer[] = [];
    await until("the tables are one, with the values", async () => {
      for (let scan = 0; scan < 10; scan += 1) await this.store.rangeList({ range: ALL, ...query });
      tables = await this.tables();
      return tables.length === 1 && tables[0]?.includes(value) === true;
    });
    return tables[0] ?? Buffer.alloc(0);
  }
}

describe("Ranges over the sorted tables", () => {
  let filled: FilledStore;
  beforeEach(async () => {
    filled = await FilledStore.open();
  });
  afterEach(async () => {
    await filled.store.close();
    await removeDirectories();
  });

  it("S8: repeated ranges trigger a merge that inlines their small values and changes no read", async () => {
    const before = { revision: filled.store.revision, entries: filled.expected() };
    await filled.put(2, (number) => number % 2 === 0);
    await filled.delete((number) => number % 7 === 0);
    await filled.reopen();
    const { hash } = await filled.store.hash();
    const scanned = { range: { start: keyOf(0), end: keyOf(1_500) } };
    const inScanned = filled.expected().filter(([key]) => key.compare(scanned.range.end) < 0);
    expectEqual(await filled.found(scanned), inScanned);
    expect(await filled.tables(), "one range is no reason to merge").to.have.length(2);

    const table = await filled.scanUntilInlined(scanned, valueOf(1_499, 1));
    expect(table.includes(valueOf(2, 2)), "a newer value").to.equal(true);
    expect(table.includes(valueOf(100, 2)), "a large value").to.equal(false);
    expect(table.includes(valueOf(1_501, 1)), "a key that nobody scanned").to.equal(false);

    // A value that is fetched from LevelDB would enter the cache.
    await filled.reopen();
    const { cachedBytes } = filled.store;
    await filled.found({ range: { start: keyOf(1), end: keyOf(100) } });
    expect(filled.store.cachedBytes, "no value is looked up").to.equal(cachedBytes);

    // Every kind of read gives what it gave before the merge.
    await filled.store.verify();
    expect((await filled.store.hash()).hash).to.equal(hash);
    await filled.put(3, (number) => number % 5 === 0);
    expectEqual(await filled.found(), filled.expected());
    expectEqual(await filled.found({ order: "descending" }), filled.expected().reverse());
    expectEqual(await filled.found({ revision: before.revision }), before.entries);
    expectEqual(filled.store.get(keyOf(2))?.value, valueOf(2, 2));
  });

  it("the merge inlines values only up to scanValueBytesMax", async () => {
    // The value of key 20 has 120 bytes, and that of key 21 has 121.
    await filled.reopen({ scanValueBytesMax: 120 });
    const table = await filled.scanUntilInlined({}, valueOf(20, 1));
    expect(table.includes(valueOf(21, 1))).to.equal(false);
  });

  it("ScanWaste asks for the merge after scanStepsPerEntry wasted steps per entry", () => {
    const stepsPerEntry = 5;
    const waste = new ScanWaste(stepsPerEntry);
    const tables = [{ entries: 50_000 }, { entries: 50_000 }] as TableSize[];
    waste.passed(stepsPerEntry * 100_000 - 1);
    expect(waste.isWorthMerging(tables)).to.equal(false);
    waste.passed(1);
    expect(waste.isWorthMerging(tables)).to.equal(true);
  });

  it("C7: a keysOnly range does not keep the blocks with inlined values in memory", async () => {
    await filled.scanUntilInlined({}, valueOf(1_999, 1));
    const { entries } = await filled.store.rangeList({ range: ALL, keysOnly: true });
    const kept = [...new Set(entries.sources)].reduce((sum, source) => sum + source.length, 0);
    expect(kept).to.be.below(3 * KEYS * keyOf(0).length);
  });

  it("a range ends before the entry that exceeds maxBytes, at any position in a lookup group", async () => {
    const expected = filled.expected();
    let maxBytes = 0;
    for (const [at, [key, value]] of expected.slice(0, 70).entries()) {
      maxBytes += key.length + value.length;
      expectEqual(await filled.found({ maxBytes }), expected.slice(0, at + 1), `${maxBytes} bytes`);
      const short = await filled.store.rangeList({ range: ALL, maxBytes: maxBytes - 1 });
      // A range returns at least one entry, however small the limit.
      expect(short.entries.length).to.equal(Math.max(1, at));
      expect(short.more).to.equal(true);
    }
  });

  it("S8: after a restart, a range caches its values, except those replaced meanwhile", async () => {
    await filled.reopen();
    const expected = filled.expected();
    const reading = filled.found();
    await filled.put(2, (number) => number % 2 === 0);
    expectEqual(await reading, expected);
    await filled.store.checkpoint(durableNow);
    for (const [number, value] of filled.values) expectEqual(filled.store.get(keyOf(number))?.value, value);

    await filled.reopen();
    const { cachedBytes } = filled.store;
    await filled.found();
    expect(filled.store.cachedBytes - cachedBytes).to.be.above(100 * KEYS);
  });
});
