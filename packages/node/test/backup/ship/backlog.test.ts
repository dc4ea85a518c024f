// `Backlog` tracks the applied changes that the backup cannot restore yet. `applied` takes a log index, a count of the
// changes so far, and the time. `restorable` says up to which index the backup reaches.
import { expect } from "chai";
import { Backlog } from "../../../dist/backup/ship/backlog.js";

describe("Backlog of a backup (B6)", () => {
  it("dates the oldest missing change to within 250 ms, or a fiftieth of the backlog's age", () => {
    const backlog = new Backlog();
    [1_000, 1_249, 1_250, 50_000, 50_999, 51_000].forEach((ms, at) => backlog.applied(at + 1, at, ms));
    expect(backlog.lastIndex).to.equal(6);
    for (const [index, sinceMs] of [1_000, 1_000, 1_250, 50_000, 50_000, 51_000, null].entries()) {
      backlog.restorable(index);
      expect(backlog.sinceMs, `after ${index}`).to.equal(sinceMs);
    }
  });

  it("ignores entries that change nothing, unless the backup has lost objects", () => {
    const backlog = new Backlog();
    backlog.applied(1, 0, 10);
    backlog.restorable(1);
    backlog.applied(2, 0, 20);
    expect([backlog.sinceMs, backlog.lastIndex]).to.deep.equal([null, 0]);
    backlog.setBack();
    backlog.applied(2, 0, 30);
    expect([backlog.sinceMs, backlog.lastIndex]).to.deep.equal([30, 2]);
  });
});
