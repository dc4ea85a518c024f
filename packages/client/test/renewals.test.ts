import { expect } from "chai";
import { Renewals } from "../dist/base/renewals.js";

const DAY_MS = 86_400_000;

describe("Renewals.mayHaveSaved (C15)", () => {
  /**
   * Returns whether a lease may still be alive after unanswered renewals that were sent the given days ago. The TTL is
   * 10 days, and the safety margin 1 day. Without those renewals, the lease expired 20 days ago.
   */
  function mayHaveSaved(...daysAgo: number[]): boolean {
    const renewals = new Renewals(10 * DAY_MS, () => {});
    for (const days of daysAgo) renewals.sent(-days * DAY_MS, DAY_MS);
    return renewals.mayHaveSaved(-20 * DAY_MS, DAY_MS);
  }

  it("is true only if the renewals cover the time until now plus the margin without a gap", () => {
    expect(mayHaveSaved(22, 14, 6)).to.equal(true);
    // These have no renewal, a gap between two renewals, and a last renewal that ends within the margin.
    expect([mayHaveSaved(), mayHaveSaved(22, 6), mayHaveSaved(22, 14, 9.5)]).to.not.include(true);
  });
});
