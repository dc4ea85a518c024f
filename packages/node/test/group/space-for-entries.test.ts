import { expect } from "chai";
import { entriesWithin, needsSpace } from "../../dist/group/space-for-entries.js";
import { ENTRY_BYTES, entriesOf } from "./encoded-entries.js";

// These functions limit a leader's append on a follower that is short of disk space. `entriesWithin` cuts it to the
// available bytes, and `needsSpace` says whether a full disk must drop it. Each entry here has `ENTRY_BYTES`.
describe("entriesWithin", () => {
  const countWithin = (bytes: number) =>
    entriesWithin(entriesOf("noop", "noop", "noop"), bytes).length / ENTRY_BYTES;

  it("ends with the entry that reaches the limit", () => {
    expect([1, ENTRY_BYTES, ENTRY_BYTES + 1, Infinity].map(countWithin)).to.deep.equal([1, 1, 2, 3]);
  });

  it("does not cut an append that a full disk accepts", () => {
    expect([0, -1].map(countWithin)).to.deep.equal([3, 3]);
  });
});

describe("needsSpace (W12)", () => {
  it("is true for an empty append and for one with a command, but not for a no-op", () => {
    expect([entriesOf(), entriesOf("noop", "command"), entriesOf("noop")].map(needsSpace)).to.deep.equal([
      true,
      true,
      false,
    ]);
  });
});
