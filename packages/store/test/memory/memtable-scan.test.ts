import { expect } from "chai";
import type { ChangeRef } from "../../dist/record/change-ref.js";
import { MemtableScan } from "../../dist/memory/memtable-scan.js";
import type { Order } from "../../dist/memory/memtable-scan.js";
import { TestMemtable } from "../support/memtable.js";
import type { Random } from "../support/random.js";
import { withSeeds } from "../support/random.js";

const FIRST_KEY = Buffer.alloc(0);
/** The revision that stands for a version in the sorted tables. */
const IN_TABLES = 0;

/** A memtable that counts the calls to `changes.locate` in `lookups`. */
class CountingMemtable extends TestMemtable {
  lookups = 0;

  constructor() {
    super();
    const { changes } = this;
    const locate = changes.locate.bind(changes);
    changes.locate = (address, ref) => {
      this.lookups += 1;
      locate(address, ref);
    };
  }
}

function nameAt({ bytes, keyFrom, headerFrom }: ChangeRef): string {
  return bytes.toString("latin1", keyFrom, headerFrom);
}

function inOrder(names: Iterable<string>, order: Order): string[] {
  const sorted = [...new Set(names)].sort();
  return order === "ascending" ? sorted : sorted.reverse();
}

/** Two memtables with random keys, and the keys of imaginary sorted tables, with which a real range merges a scan. */
class RandomStore {
  readonly active = new TestMemtable();
  readonly immutable = new TestMemtable();
  readonly tableNames: readonly string[];
  revision = 0;
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
    this.putRandomKeys(this.immutable, random.below(random.pick([3, 300])));
    this.putRandomKeys(this.active, random.below(random.pick([3, 300])));
    this.tableNames = Array.from({ length: 50 }, () => this.drawName());
  }

  drawName(): string {
    return `k${this.#random.below(400)}`;
  }

  putRandomKeys(memtable: TestMemtable, count: number): void {
    for (let i = 0; i < count; i++) {
      this.revision += 1;
      memtable.put(this.drawName(), this.revision);
    }
  }

  latestRevisions(): Map<string, number> {
    const latest = new Map<string, number>(this.tableNames.map((name) => [name, IN_TABLES]));
    for (const { byName } of [this.immutable, this.active])
      for (const [name, { modRevision }] of byName) latest.set(name, modRevision);
    return latest;
  }
}

/** Merges the scan with the tables' keys, one key at a time. If both have a key, the scan's version wins. */
function* merged(
  scan: MemtableScan,
  tableNames: readonly string[],
  order: Order,
): Generator<{ name: string; revision: number }> {
  const tables = inOrder(tableNames, order);
  for (;;) {
    const ref = scan.head();
    const heads = [...tables.slice(0, 1), ...(ref === null ? [] : [nameAt(ref)])];
    const [name] = inOrder(heads, order);
    if (name === undefined) return;
    if (tables[0] === name) tables.shift();
    const revision = ref !== null && nameAt(ref) === name ? ref.modRevision : IN_TABLES;
    if (revision !== IN_TABLES) scan.pass();
    yield { name, revision };
  }
}

describe("MemtableScan", () => {
  it("S8: yields every initial key once and in order, never outdated, despite concurrent puts", async () => {
    await withSeeds(40, (random) => {
      const order: Order = random.pick(["ascending", "descending"]);
      const store = new RandomStore(random);
      const [start = "", end = null] = random.chance(0.5) ? [] : [store.drawName(), store.drawName()].sort();
      const isInRange = (name: string): boolean => name >= start && (end === null || name < end);
      const initial = new Map([...store.latestRevisions()].filter(([name]) => isInRange(name)));
      const initialRevision = store.revision;

      const range = { start: Buffer.from(start), end: end === null ? null : Buffer.from(end) };
      const scan = new MemtableScan([store.active, store.immutable], range, order);
      const yielded: string[] = [];
      for (const { name, revision } of merged(scan, store.tableNames.filter(isInRange), order)) {
        const isPutDuringScan = revision > initialRevision;
        if (!isPutDuringScan) expect(revision, name).to.equal(initial.get(name));
        yielded.push(name);
        store.putRandomKeys(store.active, random.below(4));
      }
      expect(yielded).to.deep.equal(inOrder(yielded, order));
      expect(yielded).to.include.members([...initial.keys()]);
    });
  });

  it("C5: looks up only a few more versions than the caller consumes", () => {
    for (const order of ["ascending", "descending"] as const) {
      const memtables = [new CountingMemtable(), new CountingMemtable()];
      for (const memtable of memtables) for (let i = 0; i < 20_000; i++) memtable.put(`k${i}`, i + 1);
      const scan = new MemtableScan(memtables, { start: FIRST_KEY, end: null }, order);
      for (let i = 0; i < 10; i++) scan.pass();
      for (const { lookups } of memtables) expect(lookups).to.be.within(10, 30);
    }
  });
});
