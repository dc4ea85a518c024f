// `ValueSlabs` caches values in large numbered buffers ("slabs"), and evicts the oldest beyond its size limit. A writer
// calls `reserve` for space and `take` to commit it, whereas `copy` caches a value that was read from disk.
import { expect } from "chai";
import { byTier } from "@raftkv/kit";
import { ValueSlabs } from "../../dist/memory/value-slabs.js";
import type { SlabPosition } from "../../dist/memory/value-slabs.js";
import { withSeeds } from "../support/random.js";
import type { Random } from "../support/random.js";

const HEADER_BYTES = 10;
const VALUE_BYTES_MAX = 100_000;
/** A slab that is made for one large value is rounded up by at most an eighth. */
const ROUNDING_MAX = 9 / 8;

/** Caches a value as a put does, after a header. */
function cacheWritten(slabs: ValueSlabs, value: Buffer): SlabPosition {
  const { slab, used } = slabs.reserve(HEADER_BYTES + value.length);
  const start = used + HEADER_BYTES;
  value.copy(slab.bytes, start);
  return { slab: slabs.take(slab, start + value.length), start };
}

function cacheRead(slabs: ValueSlabs, value: Buffer): SlabPosition {
  return slabs.copy(value, 0, value.length);
}

function randomLength(random: Random): number {
  return random.below(random.chance(0.01) ? VALUE_BYTES_MAX : random.pick([2, 300, 9_000]));
}

describe("ValueSlabs", () => {
  it("wants every value while it has room, and then only one large value in sixteen", () => {
    const slabs = new ValueSlabs(1024 * 1024);
    const wanted = (bytes: number) =>
      Array.from({ length: 32 }, () => slabs.wants(bytes)).filter(Boolean).length;
    expect(wanted(16_384)).to.equal(32);
    for (let count = 0; count < 64; count += 1) cacheRead(slabs, Buffer.alloc(16_384));
    expect([wanted(256), wanted(16_384)]).to.deep.equal([32, 2]);
  });

  it("S3: returns a value unchanged or not at all, and never overwrites a view that it gave out", async () => {
    await withSeeds(byTier(5, 20), (random) => {
      const roomyBytes = 2_000_000;
      const bytesMax = random.pick([0, 100_000, 300_000, roomyBytes]);
      const slabs = new ValueSlabs(bytesMax);
      const cached: (SlabPosition & { value: Buffer })[] = [];
      const givenOut: { value: Buffer; view: Buffer }[] = [];
      for (let i = 0; i < 2_000; i++) {
        const value = Buffer.alloc(randomLength(random), i);
        const position = random.chance(0.5) ? cacheWritten(slabs, value) : cacheRead(slabs, value);
        cached.push({ value, ...position });

        // Half of the rounds read a recent value back, unless its slab has been evicted.
        const recent = random.pick(cached.slice(-200));
        if (random.chance(0.5)) continue;
        const view = slabs.get(recent.slab)?.subarray(recent.start, recent.start + recent.value.length);
        if (view === undefined) continue;
        if (!view.equals(recent.value)) expect.fail(`a value of ${view.length} bytes came back changed`);
        givenOut.push({ value: recent.value, view });

        const mustHaveNewest = random.chance(0.9) && bytesMax === roomyBytes && cached.length > 5;
        if (mustHaveNewest) expect(slabs.get(position.slab), "the newest slab").to.not.equal(undefined);
      }
      for (const { value, view } of givenOut) if (!view.equals(value)) expect.fail("a view was overwritten");
      // The limit may be exceeded by one slab.
      expect(slabs.bytes).to.be.at.most(bytesMax + (HEADER_BYTES + VALUE_BYTES_MAX) * ROUNDING_MAX);
    });
  });

  it("reuses evicted slabs, except for one that is still referenced", () => {
    const slabs = new ValueSlabs(1_000_000);
    const buffersUsed = new Set<Buffer>();
    const held = slabs.reserve(1_000).slab;
    slabs.hold(held);
    for (let i = 0; i < 100_000; i++) {
      const { slab, used } = slabs.reserve(1_000);
      // The held slab takes the first values, until it is full.
      if (i > 100) expect(slab).to.not.equal(held);
      buffersUsed.add(slab.bytes);
      slabs.take(slab, used + 1_000);
    }
    expect(buffersUsed.size).to.be.below(20);
  });

  it("reuses the slabs of large values too, even when their size changes", () => {
    const slabs = new ValueSlabs(1_000_000);
    for (const bytes of [26_000, 100_000, 9_000]) {
      const buffersUsed = new Set<Buffer>();
      for (let i = 0; i < 2_000; i++) {
        const wanted = bytes + (i % 100);
        const { slab } = slabs.reserve(wanted);
        expect(slab.bytes.length).to.be.within(wanted, (bytes + 100) * ROUNDING_MAX);
        buffersUsed.add(slab.bytes);
        slabs.take(slab, bytes);
      }
      expect(buffersUsed.size * bytes).to.be.below(1_500_000);
    }
  });

  it("isOld is true for the older half of the slabs", () => {
    const slabs = new ValueSlabs(300_000);
    const numbers = Array.from({ length: 4 }, () => cacheRead(slabs, Buffer.alloc(70_000)).slab);
    expect(numbers.map((number) => slabs.isOld(number))).to.deep.equal([true, true, false, false]);
  });

  // Readers copy values out of old slabs. If the only slab counted as old, every read would copy.
  it("isOld is false for the only slab", () => {
    const slabs = new ValueSlabs(0);
    for (let i = 0; i < 3; i++) {
      const { slab } = cacheRead(slabs, Buffer.alloc(70_000));
      expect(slabs.isOld(slab)).to.equal(false);
    }
  });

  it("C7: keeps written values in one slab, apart from the values read in between", () => {
    for (const bytesMax of [0, 1_000_000]) {
      const slabs = new ValueSlabs(bytesMax);
      const written = new Set<Buffer | undefined>();
      for (let i = 0; i < 300; i++) {
        const { slab } = cacheWritten(slabs, Buffer.alloc(100));
        written.add(slabs.get(slab));
        for (let read = 0; read < 40; read++) cacheRead(slabs, Buffer.alloc(1_000));
      }
      expect(written.size).to.equal(1);
    }
  });
});
