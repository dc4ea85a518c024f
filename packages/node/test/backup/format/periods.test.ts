import { expect } from "chai";
import { periodsOf, reach } from "../../../dist/backup/format/periods.js";

/**
 * Describes a backup's object with the entries from `first` to `index`. A snapshot has 0 as `first`. `reach` returns
 * the last point that a snapshot and some log objects can restore.
 */
const stored = (first: number, index: number, revision = index) => ({
  first,
  index,
  revision,
  timeMs: index * 10,
  name: "",
  id: "",
  bytes: 1,
});

describe("the periods that a backup can restore", () => {
  it("reach over adjacent and overlapping objects in any order, but not over a gap", () => {
    expect(
      reach(stored(0, 2), [stored(10, 12), stored(5, 8), stored(6, 7), stored(3, 5), stored(7, 8, 9)]),
    ).to.deep.equal({ index: 8, revision: 8, timeMs: 80 });
  });

  it("take their time only from objects that record a revision", () => {
    expect(reach(stored(0, 2), [stored(2, 5, 0)])).to.deep.equal({ index: 5, revision: 2, timeMs: 20 });
    expect(reach(stored(0, 2), [stored(2, 5, 2)])).to.deep.equal({ index: 5, revision: 2, timeMs: 50 });
  });

  it("begin at each snapshot that the previous period does not reach", () => {
    const periods = periodsOf([stored(0, 0), stored(0, 5), stored(0, 6)], [stored(1, 5), stored(7, 9)]);
    expect(periods.map(({ from, to }) => `${from.index}-${to.index}`)).to.deep.equal(["0-5", "6-9"]);
  });
});
