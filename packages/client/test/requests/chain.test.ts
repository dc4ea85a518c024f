import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { Chain } from "../../dist/requests/chain.js";
import type { PendingRequest } from "../../dist/requests/pending-request.js";

// `Chain` orders an appender's batches: each names its predecessor in `after`. `ended(batch, error)` returns the
// batches that may now be reported to the cluster as answered. The cluster takes such a report for a success, and would
// then apply the successors of a failed batch.
describe("Chain (F3)", () => {
  const error = new RaftKvError("TOO_LARGE", "");

  it("reports failed batches only when all others have settled", () => {
    for (const lastFails of [false, true]) {
      const chain = new Chain();
      const batches = [1, 2, 3, 4].map((id) => ({ id }) as PendingRequest);
      for (const batch of batches) chain.add(batch);
      expect(batches.map(({ after }) => after?.id)).to.deep.equal([undefined, 1, 2, 3]);
      const outcomes = [null, error, null, lastFails ? new RaftKvError("CLOSED", "") : null];
      const reported = batches.map((batch, at) =>
        chain
          .ended(batch, outcomes[at] ?? null)
          .map(({ id }) => id)
          .sort((a, b) => a - b),
      );
      // Batch 2 has failed, so it is reported only when the last batch ends.
      expect(reported).to.deep.equal([[1], [], [3], [2, 4]]);
      expect(chain.failure).to.equal(error);
    }
  });

  it("fails every batch after an invalid one", () => {
    const chain = new Chain();
    // `faultOf` takes a new batch's own validation error, and returns the error that the batch must fail with.
    expect([null, error, null, error].map((own) => chain.faultOf(own)?.code)).to.deep.equal([
      undefined,
      "TOO_LARGE",
      "CLOSED",
      "CLOSED",
    ]);
  });
});
