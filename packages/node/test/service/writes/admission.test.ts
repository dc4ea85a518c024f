import { expect } from "chai";
import { WriteAdmission } from "../../../dist/service/writes/admission.js";
import { ROOM } from "../../../dist/base/room.js";
import type { Room } from "../../../dist/base/room.js";
import { WriteBudget } from "../../../dist/service/writes/write-budget.js";
import { proposalOf, told } from "../../support/proposals.js";
import { standIn } from "../../support/stand-in.js";

// `WriteAdmission` decides on the leader whether a write may enter the log. `room` is what the disk still takes: all
// `writes`, only `deletes` and upkeep, or only `upkeep` such as compactions. `origin` is a fake client, and "2
// OVERLOADED" in `answers` is its reply to request 2. Requests expire at 1,000 ms.
//
// A write that fits in the budget takes a permit and never finishes here, so later writes must wait.

/** Builds a leader whose budget holds one write. `admit` sends deletes of one key, of 40 bytes each. */
function leader(room: Room = ROOM.writes) {
  const { answers, origin } = told();
  const group = { leads: true, leader: { name: "b" }, propose: () => answers.push("proposed") };
  const space = {
    room,
    shortage: "full",
    bytesForDeletes: 1_000,
    spend(bytes: number) {
      space.bytesForDeletes -= bytes;
    },
  };
  const admission = new WriteAdmission({
    budget: new WriteBudget(40),
    group: () => standIn(group),
    serving: () => null,
    space,
  });
  const admit = (...ids: number[]) => ids.forEach((id) => admission.admit(proposalOf(origin, id)));
  return { admission, admit, answers, group, origin, space };
}

describe("WriteAdmission", () => {
  it("charges writes to the disk, and queues those beyond the budget until their deadline", () => {
    const { admission, admit, answers, space } = leader(ROOM.deletes);
    admit(1);
    expect(admission.isWaiting).to.equal(false);
    admit(2);
    expect(admission.isWaiting).to.equal(true);
    expect(space.bytesForDeletes).to.equal(920);
    admission.tick(1_000);
    expect(answers).to.deep.equal(["2 OVERLOADED"]);
  });

  it("proposes a forwarded write without a permit (C2)", () => {
    const { admission, admit, answers, origin } = leader();
    const { bytes, command, envelope } = proposalOf(origin, 2);
    admit(1);
    admission.admit(standIn({ bytes, command, envelope }));
    expect(answers).to.deep.equal(["proposed"]);
    expect(admission.proposed).to.equal(1);
  });

  it("refuses without space, on a follower, and once it is closed", () => {
    const { admission, admit, answers, group, origin } = leader(ROOM.upkeep);
    admit(1);
    group.leads = false;
    admit(2);
    admission.close();
    admit(3);
    admission.propose(proposalOf(origin, 4));
    expect(answers).to.deep.equal(["1 NO_SPACE", "2 NOT_LEADER", "3 UNAVAILABLE", "4 UNAVAILABLE"]);
  });

  it("refuses a waiting write only when its own room, connection or leader is lost", () => {
    const { admission, admit, answers, origin, space } = leader(ROOM.deletes);
    admit(1, 2);
    admission.spaceLost();
    admission.disconnected(told().origin);
    admission.leadershipLost(standIn({ name: "b" }));
    admit(3);
    admission.disconnected(origin);
    admit(4);
    space.room = ROOM.upkeep;
    admission.spaceLost();
    expect(answers).to.deep.equal(["2 NOT_LEADER", "3 UNAVAILABLE", "4 NO_SPACE"]);
  });

  it("refuses a write while the node has no group", () => {
    const { answers, origin, space } = leader();
    const admission = new WriteAdmission({
      budget: new WriteBudget(40),
      group: () => null,
      serving: () => null,
      space,
    });
    admission.admit(proposalOf(origin, 1));
    expect(answers).to.deep.equal(["1 UNAVAILABLE"]);
  });
});
