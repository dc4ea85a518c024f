import type { KeyRange } from "@raftkv/fsm";
import { expect } from "chai";
import { KeySet } from "../../dist/auth/key-set.js";

// A `KeySet` is a union of key ranges. The tests compare it with a plain list of the sample keys in those ranges.

const KEYS = ["a", "aa", "b", "c"].map((key) => Buffer.from(key));
/** Every range from one sample key to a later one, or to null, which is unbounded. */
const RANGES = KEYS.flatMap((start, at) => [...KEYS.slice(at + 1), null].map((end) => ({ start, end })));
const keysIn = ({ start, end }: KeyRange) =>
  KEYS.filter((key) => key.compare(start) >= 0 && (end === null || key.compare(end) < 0));

function unionsOfTwoRanges() {
  return RANGES.flatMap((one) =>
    RANGES.map((other) => ({ set: new KeySet([one, other]), members: [...keysIn(one), ...keysIn(other)] })),
  );
}

/** Returns the first unbroken stretch of `range` whose sample keys are all members. */
function firstStretch(range: KeyRange, members: readonly Buffer[]): KeyRange | null {
  const keys = keysIn(range);
  const start = keys.find((key) => members.includes(key));
  if (start === undefined) return null;
  const firstOutside = keys.find((key) => key.compare(start) > 0 && !members.includes(key));
  return { start, end: firstOutside ?? range.end };
}

describe("KeySet", () => {
  it("has exactly the keys of its ranges", () => {
    for (const { set, members } of unionsOfTwoRanges())
      for (const key of KEYS) {
        // `has` takes a buffer and the key's offsets in it.
        const padded = Buffer.from(`z${key.toString()}z`);
        expect(set.has(padded, 1, key.length + 1)).to.equal(members.includes(key));
      }
  });

  it("covers a range only if it has all keys of that range", () => {
    for (const { set, members } of unionsOfTwoRanges())
      for (const range of RANGES)
        expect(set.covers(range)).to.equal(keysIn(range).every((key) => members.includes(key)));
  });

  it("finds the first part of a range that lies in the set", () => {
    for (const { set, members } of unionsOfTwoRanges())
      for (const range of RANGES) expect(set.firstPartOf(range)).to.deep.equal(firstStretch(range, members));
  });
});
