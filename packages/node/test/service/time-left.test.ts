import { expect } from "chai";
import { withTimeLeft } from "../../dist/service/time-left.js";

describe("withTimeLeft", () => {
  const request = { deadlineMs: 1_000, key: "k" };

  it("subtracts the time waited from the deadline, and leaves at least 1 ms", () => {
    expect(withTimeLeft(request, 400)).to.deep.equal({ deadlineMs: 600, key: "k" });
    expect(withTimeLeft(request, 5_000).deadlineMs).to.equal(1);
  });

  it("returns the same request after a short wait, or if it has no deadline", () => {
    expect(withTimeLeft(request, 99)).to.equal(request);
    const patient = { deadlineMs: 0 };
    expect(withTimeLeft(patient, 5_000)).to.equal(patient);
  });
});
