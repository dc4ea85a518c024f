import { expect } from "chai";
import { byTier } from "@raftkv/kit";
import { TestMemtable } from "../support/memtable.js";
import { withSeeds } from "../support/random.js";
import type { Random } from "../support/random.js";

const bytesOf = (name: string): Buffer => Buffer.from(name, "latin1");

/** Returns a generator of keys, which may share long prefixes or be prefixes of each other. */
function namesOf(random: Random): () => string {
  const letters = random.pick([[0, 1, 97, 255], [0], [97, 98]]);
  const prefix = "p".repeat(random.pick([0, 3, 300]));
  const lettersMax = random.pick([4, 12, 40]);
  const numbers = random.pick([0, 20, 5_000]);
  return () => {
    const some = Array.from({ length: random.below(lettersMax) }, () => random.pick(letters));
    return prefix + Buffer.from(some).toString("latin1") + (numbers > 0 ? `${random.below(numbers)}` : "");
  };
}

describe("SortedSlots", () => {
  it("S7: lists each key's latest change in byte order, for any range and in both directions", async () => {
    await withSeeds(byTier(5, 20), (random) => {
      const memtable = new TestMemtable();
      const { byName, changes, slots } = memtable;
      const nameOf = namesOf(random);
      const read = (addresses: Iterable<number>): [string, number][] =>
        [...addresses].map((address) => {
          const { key, modRevision } = changes.version(address);
          return [key, modRevision];
        });
      for (let i = 1; i <= 1_500; i++) {
        memtable.put(nameOf(), i);
        if (!random.chance(0.01)) continue;
        const asked = random.chance(0.5) ? nameOf() : random.pick([...byName.keys()]);
        expect(slots.find(bytesOf(asked)), asked).to.equal(byName.get(asked)?.slot ?? null);
      }
      expect(slots.size).to.equal(byName.size);
      const sorted = [...byName]
        .map(([name, { modRevision }]): [string, number] => [name, modRevision])
        .sort(([a], [b]) => bytesOf(a).compare(bytesOf(b)));
      expect(read(slots.in(bytesOf(""), null))).to.deep.equal(sorted);
      for (let i = 0; i < 20; i++) {
        const [start, end] = [nameOf(), random.chance(0.2) ? null : nameOf()];
        const expected = sorted.filter(
          ([name]) =>
            bytesOf(name).compare(bytesOf(start)) >= 0 &&
            (end === null || bytesOf(name).compare(bytesOf(end)) < 0),
        );
        const range = [bytesOf(start), end === null ? null : bytesOf(end)] as const;
        expect(read(slots.in(...range)), JSON.stringify([start, end])).to.deep.equal(expected);
        const cursor = slots.descending(...range);
        const back: number[] = [];
        for (let slot = cursor.next(); slot >= 0; slot = cursor.next()) back.push(slots.address(slot));
        expect(read(back).reverse(), JSON.stringify([start, end])).to.deep.equal(expected);
      }
    });
  });
});
