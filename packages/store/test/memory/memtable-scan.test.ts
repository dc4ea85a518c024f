import { expect } from "chai";
import type { ChangeRef } from "../../dist/record/change-ref.js";
import type { Order } from "../../dist/memory/latest-scan.js";
import { MemtableScan } from "../../dist/memory/memtable-scan.js";
import { TestMemtable } from "../support/memtable.js";
import { withSeeds } from "../support/random.js";

const FIRST_KEY = Buffer.alloc(0);

/** A memtable that counts the calls to `changes.locate` in `taken`. */
class CountingMemtable extends TestMemtable {
  taken = 0;

  constructor() {
    super();
    const { changes } = this;
    const locate = changes.locate.bind(changes);
    changes.locate = (address, ref) => {
      this.taken += 1;
      locate(address, ref);
    };
  }
}

function nameAt({ bytes, keyFrom, headerFrom }: ChangeRef): string {
  return bytes.toString("latin1", keyFrom, headerFrom);
}

describe("MemtableScan", () => {
  it("S8: yields every initial key once and in order, never outdated, despite concurrent puts", async () => {
    await withSeeds(40, (random) => {
      const nameOf = (): string => `k${random.below(400)}`;
      const order: Order = random.pick(["ascending", "descending"]);
      const [active, immutable] = [new TestMemtable(), new TestMemtable()];
      let revision = 0;
      for (let i = random.below(random.pick([3, 300])); i > 0; i--) immutable.put(nameOf(), (revision += 1));
      for (let i = random.below(random.pick([3, 300])); i > 0; i--) active.put(nameOf(), (revision += 1));
      const flushed = Array.from({ length: 50 }, nameOf);
      const [start = "", end = null] = random.chance(0.5) ? [] : [nameOf(), nameOf()].sort();
      const isIn = (name: string): boolean => name >= start && (end === null || name < end);
      const expected = new Map<string, number>(flushed.filter(isIn).map((name) => [name, 0]));
      for (const { byName } of [immutable, active])
        for (const [name, { modRevision }] of byName) if (isIn(name)) expected.set(name, modRevision);
      const begun = revision;
      // These keys stand for the sorted tables, with which a real range merges the scan. They count as revision 0.
      const records = [...new Set(flushed.filter(isIn))].sort();
      if (order === "descending") records.reverse();

      const keys = {
        start: Buffer.from(start, "latin1"),
        end: end === null ? null : Buffer.from(end, "latin1"),
      };
      const scan = new MemtableScan([active, immutable], keys, order);
      const came: string[] = [];
      for (;;) {
        const ref = scan.head();
        const [record] = records;
        const inMemory = ref === null ? undefined : nameAt(ref);
        const name = [inMemory, record].filter((each) => each !== undefined).sort();
        const next = order === "ascending" ? name[0] : name.at(-1);
        if (next === undefined) break;
        if (record === next) records.shift();
        const found = inMemory === next && ref !== null ? ref.modRevision : 0;
        if (found > 0) scan.pass();
        const before = expected.get(next);
        // The version must be the one that the key had when the scan began, or one that was put since.
        expect(found, next).to.satisfy((at: number) => at === before || at > begun);
        came.push(next);
        for (let i = random.below(4); i > 0; i--) active.put(nameOf(), (revision += 1));
      }
      const sorted = [...new Set(came)].sort();
      if (order === "descending") sorted.reverse();
      expect(came).to.deep.equal(sorted);
      expect(came).to.include.members([...expected.keys()]);
    });
  });

  it("C5: looks up only a few more versions than the caller consumes", () => {
    for (const order of ["ascending", "descending"] as const) {
      const memtables = [new CountingMemtable(), new CountingMemtable()];
      for (const memtable of memtables) for (let i = 0; i < 20_000; i++) memtable.put(`k${i}`, i + 1);
      const scan = new MemtableScan(memtables, { start: FIRST_KEY, end: null }, order);
      for (let i = 0; i < 10; i++) scan.pass();
      for (const { taken } of memtables) expect(taken).to.be.within(10, 30);
    }
  });
});
