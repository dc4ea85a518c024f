import { crc32 } from "node:zlib";
import { expect } from "chai";
import { BloomFilter } from "../../dist/tables/bloom-filter.js";
import { EntryList, EntryOffsets, findEntry } from "../../dist/tables/entries.js";
import { crcInTurns } from "../../dist/tables/in-turns.js";
import { compareKeys, hashKey } from "../../dist/tables/key-order.js";
import { planMerge } from "../../dist/tables/merge-plan.js";
import { Random, withSeeds } from "../support/random.js";
import { randomKey, randomValue } from "../support/tables.js";

const MIB = 1024 * 1024;

function hashOf(text: string): number {
  const key = Buffer.from(text);
  return hashKey(key, 0, key.length);
}

/** Awaits `work`, and counts the event-loop turns that pass meanwhile. */
async function countingTurns<Result>(
  work: () => Promise<Result>,
): Promise<{ result: Result; turns: number }> {
  let turns = 0;
  const count = (): void => {
    turns += 1;
    next = setImmediate(count);
  };
  let next = setImmediate(count);
  try {
    const result = await work();
    return { result, turns };
  } finally {
    clearImmediate(next);
  }
}

/** Plays 5,000 flushes, and after each one all merges that `planMerge` asks for. */
function playFlushes(mebibytesOf: (flush: number) => number): { tablesMax: number; rewritesPerByte: number } {
  let tables: { bytes: number; entries: number }[] = [];
  let tablesMax = 0;
  let flushedBytes = 0;
  let mergedBytes = 0;
  for (let flush = 0; flush < 5_000; flush++) {
    const bytes = Math.round(mebibytesOf(flush) * MIB);
    flushedBytes += bytes;
    tables = [{ bytes, entries: 1 }, ...tables];
    for (let plan = planMerge(tables); plan !== null; plan = planMerge(tables)) {
      const { from, to } = plan;
      const merged = tables.slice(from, to).reduce((sum, table) => sum + table.bytes, 0);
      mergedBytes += merged;
      tables = tables.toSpliced(from, to - from, { bytes: merged, entries: 1 });
    }
    tablesMax = Math.max(tablesMax, tables.length);
  }
  return { tablesMax, rewritesPerByte: mergedBytes / flushedBytes };
}

describe("The parts of sorted tables", () => {
  it("S7: compareKeys orders keys as Buffer.compare does", async () => {
    await withSeeds(8, (random) => {
      for (let i = 0; i < 500; i++) {
        // Keys with a long common prefix take a different comparison path.
        const head = Buffer.alloc(random.pick([0, 0, 120, 127, 128, 129, 300]), 0x61);
        const a = Buffer.concat([head, randomKey(random)]);
        const b = Buffer.concat([head, randomKey(random)]);
        const order = compareKeys(a, 0, a.length, b, 0, b.length);
        expect(Math.sign(order)).to.equal(a.compare(b));
      }
    });
  });

  it("a folded BloomFilter has every added key, and few false positives", async () => {
    // Folding shrinks a filter that was sized for more keys than it got.
    const filter = BloomFilter.for(100_000);
    for (let i = 0; i < 10_000; i++) filter.add(hashOf(`key-${i}`));
    const folded = await filter.folded(10_000);
    expect(folded.bytes.length).to.equal(16_384);
    let falsePositives = 0;
    for (let i = 0; i < 10_000; i++) {
      expect(folded.mayHave(hashOf(`key-${i}`)), `${i}`).to.equal(true);
      if (folded.mayHave(hashOf(`other-${i}`))) falsePositives += 1;
    }
    expect(falsePositives).to.be.below(300);
  });

  it("C5: checksumming and folding a large filter yield to the event loop", async () => {
    const filter = BloomFilter.for(20_000_000);
    filter.add(hashOf("key"));
    expect(filter.bytes.length).to.equal(32 * MIB);

    const checksum = await countingTurns(() => crcInTurns(filter.bytes));
    expect(checksum.result).to.equal(crc32(filter.bytes));
    expect(checksum.turns).to.be.above(30);

    const folding = await countingTurns(() => filter.folded(10));
    expect(folding.turns).to.be.above(20);
    expect(folding.result.bytes.length).to.equal(64);
    expect(folding.result.mayHave(hashOf("key"))).to.equal(true);
  });

  it("EntryList keeps each key's last entry, and addAll does not extend an earlier view", async () => {
    await withSeeds(8, (random) => {
      const model = new Map<string, Buffer | null>();
      const all = new EntryList();
      for (let i = 0; i < 20; i++) {
        const list = new EntryList();
        for (let k = random.below(20); k >= 0; k--) {
          const key = randomKey(random);
          const value = random.chance(0.2) ? null : randomValue(random);
          list.put(key, value);
          model.set(key.toString("hex"), value);
        }
        list.sort();
        const earlierView = all.view();
        const earlierCount = earlierView.count;
        all.addAll(list);
        expect(earlierView.count).to.equal(earlierCount);
        for (const [key, value] of model)
          expect(findEntry(all.view(), Buffer.from(key, "hex"))).to.deep.equal(value);
      }
      expect(all.count).to.equal(model.size);
    });
  });

  it("EntryOffsets decodes lengths of every size, and detects a truncated entry", () => {
    for (const bytes of [0, 1, 126, 127, 128, 16_383, 16_384, 3_000_000]) {
      const list = new EntryList();
      list.put(Buffer.alloc(bytes, 1), Buffer.alloc(bytes, 2));
      const view = list.view();
      const offsets = new EntryOffsets();
      expect(offsets.read(view.bytes, 0, list.byteLength)).to.equal(true);
      expect(offsets.keyTo - offsets.keyFrom, "the key's length").to.equal(bytes);
      expect(offsets.to - offsets.keyTo, "the value's length").to.equal(bytes);
      expect(offsets.to).to.equal(list.byteLength);
      expect(offsets.read(view.bytes, 0, list.byteLength - 1)).to.equal(false);
    }
  });

  // Tables are listed newest first. The tiers end at 4, 32, 256 MiB and so on. A plan is the indexes [from, to).
  describe("planMerge", () => {
    const planFor = (...mebibytes: number[]) =>
      planMerge(mebibytes.map((size) => ({ bytes: size * MIB, entries: 1 })));

    it("picks nothing while no tier has eight tables", () => {
      expect(planFor()).to.equal(null);
      expect(planFor(1, 1, 1, 1, 1, 1, 1, 30, 30, 200)).to.equal(null);
    });

    it("picks eight or more tables of one tier, with any smaller ones between them", () => {
      expect(planFor(1, 1, 1, 1, 1, 1, 1, 1, 30)).to.deep.equal({ from: 0, to: 8 });
      expect(planFor(1, 30, 30, 30, 1, 30, 30, 30, 30, 30, 200)).to.deep.equal({ from: 1, to: 10 });
      expect(planFor(...Array<number>(9).fill(3_000))).to.deep.equal({ from: 0, to: 9 });
    });

    it("picks adjacent small tables that are older than a larger one, but not a single one", () => {
      expect(planFor(1, 1, 30, 1, 1, 30, 1)).to.deep.equal({ from: 3, to: 5 });
      expect(planFor(1, 1, 200, 30, 1, 200)).to.deep.equal({ from: 3, to: 5 });
      expect(planFor(1, 1, 30, 1, 30)).to.equal(null);
    });

    it("keeps under 64 tables and rewrites data under ten times, for various flush sizes", () => {
      const random = new Random(1);
      const outcomes = {
        "all small": playFlushes(() => 0.05),
        "all large": playFlushes(() => 8),
        "every eighth large": playFlushes((flush) => (flush % 8 === 7 ? 8 : 0.01)),
        "a random fifth large": playFlushes(() => (random.chance(0.8) ? 0.01 : 8)),
      };
      for (const [sizes, { tablesMax, rewritesPerByte }] of Object.entries(outcomes)) {
        expect(tablesMax, sizes).to.be.below(64);
        expect(rewritesPerByte, sizes).to.be.below(10);
      }
    });
  });
});
