// The memtable caches a log's recent entries (frames). It may evict only stable entries, which are already on disk.
import { expect } from "chai";
import { groupId, logIndex, term } from "raft-ts";
import type { Frame } from "raft-ts";
import { byTier, seeds } from "@raftkv/kit";
import { FRAME_HEADER_BYTES, sealFrame } from "../../dist/frame.js";
import { GroupMemtable } from "../../dist/wal/memtable.js";
import { MemtableBlocks } from "../../dist/wal/memtable-blocks.js";
import type { Block } from "../../dist/wal/memtable-blocks.js";
import { random } from "./support.js";

const SEEDS = seeds(byTier(40, 200));
const BYTES_MAX = 2_000;
const FIRST_INDEX = 10;

/** Returns consecutive frames with random bodies. Several share each buffer, as the frames of one message do. */
function framesFrom(first: number, count: number, ofTerm: number, below: (max: number) => number): Frame[] {
  const frames: Frame[] = [];
  let slab = Buffer.alloc(0);
  let at = 0;
  for (let index = first; index < first + count; index += 1) {
    const bodyBytes = below(100);
    if (at + FRAME_HEADER_BYTES + bodyBytes > slab.length) {
      slab = Buffer.alloc(500);
      at = 0;
    }
    for (let byte = 0; byte < bodyBytes; byte += 1) slab[at + FRAME_HEADER_BYTES + byte] = below(256);
    const header = {
      group: groupId(1),
      term: term(ofTerm),
      index: logIndex(index),
      kind: "command",
    } as const;
    const frame = sealFrame(slab, at, bodyBytes, header);
    frames.push(frame);
    at = frame.end;
  }
  return frames;
}

const nameOf = ({ bytes, index, term: ofTerm }: Frame): string =>
  `${ofTerm}/${index}/${bytes.toString("hex")}`;

const bytesOf = (frames: readonly Frame[]): number => frames.reduce((sum, { size }) => sum + size, 0);

/** Makes random changes to a memtable and to its model, which is a plain array. */
class Run {
  readonly #below: (max: number) => number;
  readonly #memtable = new GroupMemtable(BYTES_MAX, FIRST_INDEX);
  #model: Frame[] = [];
  #nextIndex = FIRST_INDEX;
  readonly #returned: { readonly frame: Frame; readonly nameWhenReturned: string }[] = [];

  constructor(seed: number) {
    this.#below = random(seed);
  }

  step(ofTerm: number): void {
    const choice = this.#below(10);
    if (choice < 6) this.#add(ofTerm);
    else if (choice < 8) this.#evict();
    else this.#dropBefore();
    expect(this.#memtable.nextIndex).to.equal(this.#nextIndex);
    expect(this.#memtable.bytes).to.equal(bytesOf(this.#model));
    this.#compareRange();
  }

  expectReturnedFramesUnchanged(): void {
    for (const { frame, nameWhenReturned } of this.#returned)
      expect(nameOf(frame), "a frame that get returned").to.equal(nameWhenReturned);
  }

  #add(ofTerm: number): void {
    const overwrites = this.#below(4) === 0;
    const first = overwrites ? Math.max(1, this.#nextIndex - this.#below(30)) : this.#nextIndex;
    const frames = framesFrom(first, 1 + this.#below(20), ofTerm, this.#below);
    this.#model = [...this.#model.filter(({ index }) => index < first), ...frames];
    this.#nextIndex = first + frames.length;
    this.#memtable.add(frames);
  }

  /** The memtable chooses how much to evict, so the model follows it. */
  #evict(): void {
    const firstUnstable = this.#nextIndex - this.#below(15);
    this.#memtable.evict(logIndex(Math.max(1, firstUnstable)));
    const { firstIndex, bytes } = this.#memtable;
    const evicted = this.#model.filter(({ index }) => index < firstIndex);
    for (const { index } of evicted) expect(index, "an evicted entry is stable").to.be.below(firstUnstable);
    if (firstUnstable === this.#nextIndex) expect(bytes).to.be.at.most(BYTES_MAX);
    this.#model = this.#model.slice(evicted.length);
  }

  #dropBefore(): void {
    const before = this.#memtable.firstIndex + this.#below(20);
    this.#memtable.dropBefore(logIndex(before));
    this.#model = this.#model.filter(({ index }) => index >= before);
    this.#nextIndex = Math.max(this.#nextIndex, before);
  }

  /** Reads a random range in full, and then with a byte limit, which must give a non-empty prefix. */
  #compareRange(): void {
    const from = logIndex(this.#memtable.firstIndex + this.#below(10));
    const to = logIndex(from + 1 + this.#below(10));
    const whole = this.#memtable.get(from, to, Infinity);
    const prefix = this.#memtable.get(from, to, 150) ?? [];
    for (const frame of prefix) this.#returned.push({ frame, nameWhenReturned: nameOf(frame) });
    if (to > this.#nextIndex) {
      expect(whole).to.equal(null);
      return;
    }
    const expected = this.#model.filter(({ index }) => index >= from && index < to).map(nameOf);
    expect(whole?.map(nameOf)).to.deep.equal(expected);
    expect(prefix.length).to.be.above(0);
    expect(prefix.map(nameOf)).to.deep.equal(expected.slice(0, prefix.length));
  }
}

describe("GroupMemtable", () => {
  it("matches an array model under random add, evict and dropBefore, and never alters a returned frame", () => {
    for (const seed of SEEDS) {
      const run = new Run(seed);
      let step = 1;
      try {
        // Each step adds in a term of its own, so an overwritten frame differs from its replacement.
        for (; step <= 60; step += 1) run.step(step);
        run.expectReturnedFramesUnchanged();
      } catch (error) {
        throw new Error(`seed ${seed} failed at step ${step}`, { cause: error });
      }
    }
  });

  it("returns frames of an earlier add in a buffer of their exact size, not in their original buffer", () => {
    const memtable = new GroupMemtable(1_000_000, 1);
    const below = random(1);
    const added = framesFrom(1, 3, 1, below);
    memtable.add(added);
    memtable.add(framesFrom(4, 1, 1, below));
    const found = memtable.get(logIndex(1), logIndex(4), Infinity) ?? [];
    expect(found.map(nameOf)).to.deep.equal(added.map(nameOf));
    for (const { source } of found) expect(source.length).to.equal(bytesOf(added));
  });
});

describe("The memtable's blocks", () => {
  it("are reused although each entry fills only half of one", () => {
    const bytesMax = 8 * 1024 * 1024;
    const entry = Buffer.alloc(256 * 1024 + 100);
    const blocks = new MemtableBlocks(bytesMax);
    const held: Block[] = [];
    const seen = new Set<Block>();
    for (let batch = 0; batch < 100; batch += 1) {
      for (let count = 0; count < 8; count += 1) {
        blocks.ensureCapacity(entry.length);
        const block = blocks.copy(entry, 0, entry.length);
        block.runs += 1;
        held.push(block);
        seen.add(block);
      }
      while (held.length * entry.length > bytesMax) blocks.release(held.shift() as Block);
    }
    expect(seen.size).to.be.at.most(40);
  });
});
