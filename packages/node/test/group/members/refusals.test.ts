import { expect } from "chai";
import { targetOf } from "../../../dist/group/members/refusals.js";
import { viewWith } from "./views.js";

// `targetOf` returns the server id of the member that is to take over leadership, or a refusal. Each letter is a
// member, whose id is that letter in upper case, and "a" leads.
describe("targetOf (R20)", () => {
  const view = viewWith({ voters: "abcw", witnesses: "aw", down: "c", learners: "l", unstarted: "u" });

  it("accepts the present leader, and a live voter with data", () => {
    expect([targetOf("a", view), targetOf("b", view)]).to.deep.equal(["A", "B"]);
  });

  it("refuses a silent voter, a witness, a learner, an unstarted member and a stranger", () => {
    for (const name of "cwlu") expect(targetOf(name, view), name).to.have.property("code", "TRANSFER_FAILED");
    expect(targetOf("x", view)).to.have.property("code", "MEMBER_NOT_FOUND");
  });

  it("tells a witness from a member without a vote", () => {
    expect(targetOf("w", view)).to.have.property("message", "w cannot lead: it is a witness");
    expect(targetOf("l", view)).to.have.property("message", "l cannot lead: it has no vote");
  });
});
