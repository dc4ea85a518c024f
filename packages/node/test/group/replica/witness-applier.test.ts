import { expect } from "chai";
import { logIndex } from "raft-ts";
import { WitnessApplier } from "../../../dist/group/replica/witness-applier.js";

// A witness has no state machine, so its applier only counts. This one starts at index 2. `add` takes committed
// entries, excluding `to`, and `resume` takes the index of an installed snapshot.
describe("WitnessApplier (R24)", () => {
  it("counts committed entries as applied, and never goes back", () => {
    const reports: object[] = [];
    const applier = new WitnessApplier(logIndex(2), (index, entries) => reports.push({ index, entries }));
    applier.add({ from: logIndex(3), to: logIndex(6) });
    applier.resume(logIndex(4));
    expect(reports).to.deep.equal([{ index: 5, entries: 3 }]);
    expect(applier).to.include({ appliedIndex: 5, commitIndex: 5 });
  });
});
