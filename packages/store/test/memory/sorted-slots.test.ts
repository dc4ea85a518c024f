// `SortedSlots` is the memtable's sorted index. Each key has a slot, which holds the address of its latest change.
// `TestMemtable` also notes each put in the Map `byName`, which is the reference here.

import { expect } from "chai";
import { byTier } from "@raftkv/kit";
import { expectEqual } from "../support/equal.js";
import { TestMemtable } from "../support/memtable.js";
import { withSeeds } from "../support/random.js";
import type { Random } from "../support/random.js";

const bytesOf = (name: string): Buffer => Buffer.from(name, "latin1");

/** Returns a generator of keys, which may share long prefixes or be prefixes of each other. */
function nameGenerator(random: Random): () => string {
  const letters = random.pick([[0, 1, 97, 255], [0], [97, 98]]);
  const prefix = "p".repeat(random.pick([0, 3, 300]));
  const lettersMax = random.pick([4, 12, 40]);
  const numbers = random.pick([0, 20, 5_000]);
  return () => {
    const some = Array.from({ length: random.below(lettersMax) }, () => random.pick(letters));
    return prefix + Buffer.from(some).toString("latin1") + (numbers > 0 ? `${random.below(numbers)}` : "");
  };
}

interface Listed {
  readonly name: string;
  readonly modRevision: number;
}

/** The keys [start, end), or all from `start` on if `end` is null. */
interface Range {
  readonly start: Buffer;
  readonly end: Buffer | null;
}

function changeAt({ changes }: TestMemtable, address: number): Listed {
  const { key, modRevision } = changes.version(address);
  return { name: key, modRevision };
}

function listAscending(memtable: TestMemtable, { start, end }: Range): Listed[] {
  return [...memtable.slots.in(start, end)].map((address) => changeAt(memtable, address));
}

function listDescending(memtable: TestMemtable, { start, end }: Range): Listed[] {
  const cursor = memtable.slots.descending(start, end);
  const listed: Listed[] = [];
  for (let slot = cursor.next(); slot >= 0; slot = cursor.next())
    listed.push(changeAt(memtable, memtable.slots.address(slot)));
  return listed;
}

function isIn(key: Buffer, { start, end }: Range): boolean {
  return key.compare(start) >= 0 && (end === null || key.compare(end) < 0);
}

describe("SortedSlots", () => {
  it("S7: lists each key's latest change in byte order, for any range and in both directions", async () => {
    await withSeeds(byTier(5, 20), (random) => {
      const memtable = new TestMemtable();
      const { byName, slots } = memtable;
      const randomName = nameGenerator(random);
      for (let revision = 1; revision <= 1_500; revision++) {
        memtable.put(randomName(), revision);
        if (random.chance(0.01)) {
          const asked = random.chance(0.5) ? randomName() : random.pick([...byName.keys()]);
          expect(slots.find(bytesOf(asked)), asked).to.equal(byName.get(asked)?.slot ?? null);
        }
      }

      const all = [...byName]
        .map(([name, { modRevision }]) => ({ name, modRevision }))
        .sort((a, b) => bytesOf(a.name).compare(bytesOf(b.name)));
      expect(slots.size).to.equal(byName.size);
      expectEqual(listAscending(memtable, { start: bytesOf(""), end: null }), all);

      for (let i = 0; i < 20; i++) {
        const start = randomName();
        const end = random.chance(0.2) ? null : randomName();
        const range = { start: bytesOf(start), end: end === null ? null : bytesOf(end) };
        const expected = all.filter(({ name }) => isIn(bytesOf(name), range));
        const what = JSON.stringify({ start, end });
        expectEqual(listAscending(memtable, range), expected, what);
        expectEqual(listDescending(memtable, range), expected.toReversed(), what);
      }
    });
  });
});
