// `ValueSlabs` caches values in large numbered buffers ("slabs"), and evicts the oldest beyond its size limit. A writer
// calls `reserve` for space and `take` to commit it, whereas `copy` caches a value that was read from disk.
import { expect } from "chai";
import { byTier } from "@raftkv/kit";
import { ValueSlabs } from "../../dist/memory/value-slabs.js";
import { withSeeds } from "../support/random.js";

/** Writes a value as a put does, after a header of 10 bytes. Returns its location. */
function write(slabs: ValueSlabs, value: Buffer): { slab: number; start: number } {
  const { slab, used } = slabs.reserve(10 + value.length);
  const start = used + 10;
  value.copy(slab.bytes, start);
  return { slab: slabs.take(slab, start + value.length), start };
}

describe("ValueSlabs", () => {
  it("S3: returns a value unchanged or not at all, and never overwrites a view that it gave out", async () => {
    await withSeeds(byTier(5, 20), (random) => {
      const bytesMax = random.pick([0, 100_000, 300_000, 2_000_000]);
      const slabs = new ValueSlabs(bytesMax);
      const put: { value: Buffer; slab: number; start: number }[] = [];
      const seen: { value: Buffer; view: Buffer }[] = [];
      for (let i = 0; i < 2_000; i++) {
        const bytes = random.chance(0.01)
          ? random.below(100_000)
          : random.below(random.pick([2, 300, 9_000]));
        const value = Buffer.alloc(bytes, i);
        put.push({ value, ...(random.chance(0.5) ? write(slabs, value) : slabs.copy(value, 0, bytes)) });
        const { value: expected, slab, start } = random.pick(put.slice(-200));
        if (random.chance(0.5)) continue;
        const view = slabs.get(slab)?.subarray(start, start + expected.length);
        if (view === undefined) continue;
        seen.push({ value: expected, view });
        if (!view.equals(expected)) expect.fail(`the value of ${expected.length} bytes is another one`);
        if (random.chance(0.9) && bytesMax === 2_000_000 && put.length > 5)
          expect(slabs.get(put.at(-1)?.slab ?? 0), "the last one").to.not.equal(undefined);
      }
      for (const { value, view } of seen)
        if (!view.equals(value)) expect.fail("what was seen of a value is another one later");
      // The limit may be exceeded by one slab: the largest value with its header, rounded up by at most an eighth.
      expect(slabs.bytes).to.be.at.most(bytesMax + (100_010 * 9) / 8);
    });
  });

  it("reuses evicted slabs, except for one that is still referenced", () => {
    const slabs = new ValueSlabs(1_000_000);
    const memory = new Set<Buffer>();
    const held = slabs.reserve(1_000).slab;
    slabs.hold(held);
    for (let i = 0; i < 100_000; i++) {
      const { slab, used } = slabs.reserve(1_000);
      if (i > 100) expect(slab).to.not.equal(held);
      memory.add(slab.bytes);
      slabs.take(slab, used + 1_000);
    }
    expect(memory.size).to.be.below(20);
  });

  it("reuses the slabs of large values too, even when their size changes", () => {
    const slabs = new ValueSlabs(1_000_000);
    for (const bytes of [26_000, 100_000, 9_000]) {
      const memory = new Set<Buffer>();
      for (let i = 0; i < 2_000; i++) {
        const { slab } = slabs.reserve(bytes + (i % 100));
        expect(slab.bytes.length).to.be.within(bytes + (i % 100), ((bytes + 100) * 9) / 8);
        memory.add(slab.bytes);
        slabs.take(slab, bytes);
      }
      expect(memory.size * bytes).to.be.below(1_500_000);
    }
  });

  it("isOld is true for the older half of the slabs, and never for the only slab", () => {
    const slabs = new ValueSlabs(300_000);
    const numbers = Array.from({ length: 4 }, () => slabs.copy(Buffer.alloc(70_000), 0, 70_000).slab);
    expect(numbers.map((number) => slabs.isOld(number))).to.deep.equal([true, true, false, false]);
    // Readers copy values out of old slabs. If the only slab counted as old, every read would copy.
    const single = new ValueSlabs(0);
    for (let i = 0; i < 3; i++)
      expect(single.isOld(single.copy(Buffer.alloc(70_000), 0, 70_000).slab)).to.equal(false);
  });

  it("C7: keeps written values in one slab, apart from the values read in between", () => {
    for (const bytesMax of [0, 1_000_000]) {
      const slabs = new ValueSlabs(bytesMax);
      const written = new Set<Buffer | undefined>();
      for (let i = 0; i < 300; i++) {
        const { slab } = write(slabs, Buffer.alloc(100));
        written.add(slabs.get(slab));
        for (let read = 0; read < 40; read++) slabs.copy(Buffer.alloc(1_000), 0, 1_000);
      }
      expect(written.size).to.equal(1);
    }
  });
});
