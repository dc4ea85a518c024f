import { expect } from "chai";
import { Renewals } from "../dist/base/renewals.js";

const DAY_MS = 86_400_000;

describe("the unanswered renewals of a lease (C15)", () => {
  /** The TTL is 10 days, and the lease has ended 20 days ago unless the renewals have reached the cluster. */
  function mayHaveSaved(...daysAgo: number[]): boolean {
    const renewals = new Renewals(10 * DAY_MS, () => {});
    for (const days of daysAgo) renewals.sent(-days * DAY_MS);
    return renewals.mayHaveSaved(-20 * DAY_MS, DAY_MS);
  }

  it("may have saved it if each was sent while the one before it held, up to the margin", () => {
    expect(mayHaveSaved(22, 14, 6)).to.equal(true);
    expect([mayHaveSaved(), mayHaveSaved(22, 6), mayHaveSaved(22, 14, 9.5)]).to.not.include(true);
  });
});
