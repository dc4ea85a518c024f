import { expect } from "chai";
import { logIndex, term } from "raft-ts";
import { PendingWrites } from "../../../dist/group/writes/pending-writes.js";
import { proposalOf, told } from "../../support/proposals.js";
import { standIn } from "../../support/stand-in.js";

// `PendingWrites` has the writes that are in the log but not yet answered. `applied` takes an entry's index, term and
// result, and a callback for a write whose place another entry took. `origin` is a fake client that records `answers`.

/** Appends the writes 1, 2 and 3 at those indexes in term 1. They expire at 100, 200 and 300 ms. */
function threeWrites() {
  const { answers, origin } = told();
  const pending = new PendingWrites();
  pending.add(
    standIn({
      firstIndex: 1,
      term: 1,
      proposals: [1, 2, 3].map((id) => proposalOf(origin, id, { expiresAtMs: 100 * id })),
    }),
  );
  return { answers, origin, pending };
}

describe("PendingWrites (C1)", () => {
  it("answers a write once, and only with the result of its own entry", () => {
    const { answers, pending } = threeWrites();
    const lost = () => answers.push("lost");
    pending.applied(logIndex(1), term(1), standIn({}), lost);
    pending.applied(logIndex(1), term(1), standIn({}), lost);
    pending.applied(logIndex(2), term(2), standIn({}), lost);
    pending.applied(logIndex(3), term(1), null, lost);
    expect(answers).to.deep.equal(["1 applied", "lost", "lost"]);
  });

  it("gives up a write whose index is used again or covered by a snapshot", () => {
    const { answers, origin, pending } = threeWrites();
    pending.add(standIn({ firstIndex: 3, term: 2, proposals: [proposalOf(origin, 4)] }));
    pending.covered(logIndex(1));
    expect(answers).to.deep.equal(["3 OUTCOME_UNKNOWN", "1 OUTCOME_UNKNOWN"]);
  });

  it("looks for expired writes every 50 ms, and gives up the rest when the node stops", () => {
    const { answers, pending } = threeWrites();
    // Write 2 expires at 200, but the check after the one at 199 is not due until 249.
    for (const [nowMs, left] of [
      [100, 2],
      [199, 2],
      [248, 2],
      [249, 1],
    ] as const) {
      pending.tick(nowMs);
      expect(pending.size).to.equal(left);
    }
    pending.abandon();
    expect(answers).to.deep.equal([1, 2, 3].map((id) => `${id} OUTCOME_UNKNOWN`));
  });

  it("keeps a write that takes over an index while the older writes are being given up", () => {
    const { answers, origin } = told();
    const pending = new PendingWrites();
    // A refusal frees budget, which lets the waiting write 3 into the log, at the index of write 2.
    const admitWaiting = () =>
      pending.add(standIn({ firstIndex: 2, term: 2, proposals: [proposalOf(origin, 3)] }));
    const proposals = [
      proposalOf({ ...origin, refused: admitWaiting }, 1, { expiresAtMs: 100 }),
      proposalOf(origin, 2, { expiresAtMs: 100 }),
    ];
    pending.add(standIn({ firstIndex: 1, term: 1, proposals }));
    pending.tick(100);
    pending.applied(logIndex(2), term(2), standIn({}), () => answers.push("lost"));
    expect(answers).to.deep.equal(["2 OUTCOME_UNKNOWN", "3 applied"]);
  });
});
