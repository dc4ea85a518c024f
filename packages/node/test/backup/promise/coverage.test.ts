// `Coverage` collects the index ranges of a backup's log objects. `startFor(index)` is the last index up to `index`
// that no object covers.
import { expect } from "chai";
import { Coverage } from "../../../dist/backup/promise/coverage.js";

describe("Coverage", () => {
  it("agrees with a set of indexes, for any three objects in any order", () => {
    const objects = [
      [1, 2],
      [2, 4],
      [2, 3],
      [3, 4],
      [4, 4],
      [4, 6],
      [5, 6],
    ] as const;
    for (const one of objects)
      for (const two of objects)
        for (const three of objects) {
          const [coverage, added] = [new Coverage(), [one, two, three]];
          for (const [first, last] of added) coverage.add(first, last);
          for (let index = 1, lastMissing = 0; index <= 7; index += 1) {
            if (!added.some(([first, last]) => first <= index && index <= last)) lastMissing = index;
            expect(coverage.startFor(index), added.join(" ")).to.equal(lastMissing);
          }
        }
  });
});
