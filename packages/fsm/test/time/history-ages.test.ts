import { expect } from "chai";
import { HistoryAges } from "../../dist/time/history-ages.js";

// `HistoryAges` maps past times to revisions, so that history can be compacted by age. `note(timeMs, revision)` adds a
// sample, and `revisionAt` returns 0 if it has none that is old enough.
describe("HistoryAges", () => {
  it("samples the last revision of each tenth of a second", () => {
    const ages = new HistoryAges();
    // The arguments are the old and the new time in milliseconds, and the revision.
    ages.advancing(0, 99, 1);
    ages.advancing(99, 100, 2);
    expect([ages.revisionAt(98), ages.revisionAt(99)]).to.deep.equal([0, 2]);
    ages.clear();
    expect(ages.revisionAt(99)).to.equal(0);
  });

  it("keeps few samples, is never ahead, and lags by at most a tenth of the age", () => {
    const ages = new HistoryAges();
    const revisions = Array.from({ length: 500 }, (_, at) => at + 1);
    for (const revision of revisions) ages.note(revision * 100, revision);
    for (const revision of revisions)
      expect(revision - ages.revisionAt(revision * 100)).to.be.within(0, (500 - revision) / 10);
    expect(new Set(revisions.map((revision) => ages.revisionAt(revision * 100))).size).to.be.below(100);
  });
});
