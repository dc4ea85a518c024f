import { expect } from "chai";
import { LeaseIds } from "../../dist/state/lease-ids.js";

// A client may choose a lease id that does not fit beside a key. Keys then store a substitute number.
// A handle maps a lease's number to its id, here the negated number. `ended` takes the lease, the revision at which it
// ended, and how many handles of ended leases to keep.
describe("LeaseIds", () => {
  const LEASES = [1, 2, 3];
  let ids: LeaseIds;
  const known = () => LEASES.map((lease) => ids.idOf(lease));
  beforeEach(() => {
    ids = new LeaseIds();
    for (const lease of LEASES) ids.granted(lease, BigInt(-lease));
  });

  it("keeps only the most recently ended handles", () => {
    for (const lease of [2, 1, 3, 99]) ids.ended(lease, 5, 2);
    expect(known()).to.deep.equal([-1n, null, -3n]);
  });

  it("forgets the handles that ended below the compaction floor", () => {
    ids.ended(1, 0, 9);
    ids.ended(2, 5, 9);
    ids.compacted(5);
    expect(known()).to.deep.equal([null, -2n, -3n]);
  });

  it("keeps a handle that was granted again", () => {
    ids.ended(1, 4, 9);
    ids.granted(1, -1n);
    ids.compacted(5);
    expect(ids.idOf(1)).to.equal(-1n);
  });
});
