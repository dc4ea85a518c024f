import type { KeyRange } from "@raftkv/fsm";
import { expect } from "chai";
import { KeySet } from "../../dist/auth/key-set.js";

// A `KeySet` is a union of key ranges. The test compares it with a plain list (`own`) of the sample keys in those
// ranges. A null `end` is unbounded, and `firstPartOf` returns the first stretch of a range that lies in the set.

const KEYS = ["a", "aa", "b", "c"].map((key) => Buffer.from(key));
const RANGES = KEYS.flatMap((start, at) => [...KEYS.slice(at + 1), null].map((end) => ({ start, end })));
const keysIn = ({ start, end }: KeyRange) =>
  KEYS.filter((key) => key.compare(start) >= 0 && (end === null || key.compare(end) < 0));

describe("KeySet", () => {
  it("agrees with a list of keys, for any two ranges", () => {
    for (const one of RANGES)
      for (const other of RANGES) {
        const [set, own] = [new KeySet([one, other]), [...keysIn(one), ...keysIn(other)]];
        // `has` takes a buffer and the key's offsets in it, so the key is padded on both sides.
        for (const key of KEYS)
          expect(set.has(Buffer.from(`z${key.toString()}z`), 1, key.length + 1)).to.equal(own.includes(key));
        for (const range of RANGES) {
          const keys = keysIn(range);
          const start = keys.find((key) => own.includes(key));
          const end =
            start && (keys.find((key) => key.compare(start) > 0 && !own.includes(key)) ?? range.end);
          expect([set.covers(range), set.firstPartOf(range)]).to.deep.equal([
            keys.every((key) => own.includes(key)),
            start === undefined ? null : { start, end },
          ]);
        }
      }
  });
});
