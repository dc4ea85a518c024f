// `Coverage` collects the index ranges of a backup's log objects. `startFor(index)` is the last index up to `index`
// that no object covers.
import { expect } from "chai";
import { Coverage } from "../../../dist/backup/promise/coverage.js";

/** The indexes in one log object, including both ends. */
interface Range {
  readonly first: number;
  readonly last: number;
}

/** Among these, ranges overlap, touch, contain each other and leave gaps. None covers index 7. */
const RANGES: Range[] = [
  { first: 1, last: 2 },
  { first: 2, last: 4 },
  { first: 2, last: 3 },
  { first: 3, last: 4 },
  { first: 4, last: 4 },
  { first: 4, last: 6 },
  { first: 5, last: 6 },
];

/** Steps back from `index` to the nearest index that no range covers, which is 0 at the latest. */
function lastUncovered(ranges: Range[], index: number): number {
  const isCovered = ranges.some(({ first, last }) => first <= index && index <= last);
  return isCovered ? lastUncovered(ranges, index - 1) : index;
}

function expectSameAsSearch(ranges: Range[]): void {
  const coverage = new Coverage();
  for (const { first, last } of ranges) coverage.add(first, last);
  for (let index = 1; index <= 7; index += 1)
    expect(coverage.startFor(index), JSON.stringify(ranges)).to.equal(lastUncovered(ranges, index));
}

describe("Coverage", () => {
  it("agrees with a search index by index, for any three objects in any order", () => {
    for (const one of RANGES)
      for (const two of RANGES) for (const three of RANGES) expectSameAsSearch([one, two, three]);
  });
});
