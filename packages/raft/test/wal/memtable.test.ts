// The memtable caches a log's recent entries (frames). It may evict only stable entries, which are already on disk.
import { expect } from "chai";
import { groupId, logIndex, term } from "raft-ts";
import type { Frame } from "raft-ts";
import { byTier, seeds } from "@raftkv/kit";
import { FRAME_HEADER_BYTES, sealFrame } from "../../dist/frame.js";
import { GroupMemtable } from "../../dist/wal/memtable.js";
import { random } from "./support.js";

const SEEDS = seeds(byTier(40, 200), 1);
const BYTES_MAX = 2_000;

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

describe("GroupMemtable", () => {
  it("matches an array model under random add, evict and dropBefore, and never alters a returned frame", () => {
    for (const seed of SEEDS) {
      const below = random(seed);
      const memtable = new GroupMemtable(BYTES_MAX, 10);
      let model: Frame[] = [];
      let next = 10;
      const handedOut: { readonly frame: Frame; readonly name: string }[] = [];
      for (let step = 1; step <= 60; step += 1) {
        const choice = below(10);
        if (choice < 6) {
          const first = below(4) === 0 ? Math.max(1, next - below(30)) : next;
          const frames = framesFrom(first, 1 + below(20), step, below);
          const replacesAll = first < memtable.firstIndex;
          model = replacesAll ? frames : [...model.filter(({ index }) => index < first), ...frames];
          next = first + frames.length;
          memtable.add(frames);
        } else if (choice < 8) {
          const stable = next - below(15);
          memtable.evict(logIndex(Math.max(1, stable)));
          const kept = model.filter(({ index }) => index >= memtable.firstIndex);
          expect(
            model.slice(0, model.length - kept.length).every(({ index }) => index < stable),
            `RAFTKV_SEED=${seed}: nothing goes that is not stable`,
          ).to.equal(true);
          if (stable === next) expect(memtable.bytes).to.be.lessThanOrEqual(BYTES_MAX);
          model = kept;
        } else {
          const before = memtable.firstIndex + below(20);
          memtable.dropBefore(logIndex(before));
          model = model.filter(({ index }) => index >= before);
          next = Math.max(next, before);
        }
        const why = `RAFTKV_SEED=${seed} npx mocha packages/raft/dist-test/wal/memtable.test.js, step ${step}`;
        expect(memtable.nextIndex, why).to.equal(next);
        expect(memtable.bytes, why).to.equal(model.reduce((sum, { size }) => sum + size, 0));
        // Read a random range, first in full and then with a byte limit, which must give a non-empty prefix.
        const from = memtable.firstIndex + below(10);
        const to = from + 1 + below(10);
        const expected =
          to > next ? null : model.filter(({ index }) => index >= from && index < to).map(nameOf);
        expect(memtable.get(logIndex(from), logIndex(to), Infinity)?.map(nameOf) ?? null, why).to.deep.equal(
          expected,
        );
        const limited = memtable.get(logIndex(from), logIndex(to), 150);
        for (const frame of limited ?? []) handedOut.push({ frame, name: nameOf(frame) });
        const cut = limited?.map(nameOf) ?? null;
        if (expected !== null)
          expect(cut, why).to.deep.equal(expected.slice(0, cut?.length)).and.not.to.deep.equal([]);
      }
      for (const { frame, name } of handedOut)
        expect(nameOf(frame), `RAFTKV_SEED=${seed}: what was handed out stays as it was`).to.equal(name);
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
    for (const { source } of found)
      expect(source.length).to.equal(added.reduce((sum, { size }) => sum + size, 0));
  });
});
