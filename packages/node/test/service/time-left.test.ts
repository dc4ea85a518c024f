import { expect } from "chai";
import { withTimeLeft } from "../../dist/service/time-left.js";

describe("the time that a request has left", () => {
  const request = { deadlineMs: 1_000, key: "k" };

  it("is what its waits have left of its deadline, at least a millisecond", () => {
    expect(withTimeLeft(request, 400)).to.deep.equal({ deadlineMs: 600, key: "k" });
    expect(withTimeLeft(request, 5_000).deadlineMs).to.equal(1);
  });

  it("is its deadline behind a short wait, and where it has none", () => {
    expect(withTimeLeft(request, 99)).to.equal(request);
    const patient = { deadlineMs: 0 };
    expect(withTimeLeft(patient, 5_000)).to.equal(patient);
  });
});
