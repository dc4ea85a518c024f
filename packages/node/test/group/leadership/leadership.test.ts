import { expect } from "chai";
import { serverId, term } from "raft-ts";
import type { SoftState } from "raft-ts";
import { Leadership } from "../../../dist/group/leadership/leadership.js";
import { SILENT } from "../../support/silent-logger.js";

// `Leadership` tracks the leader that the Raft core reports, and announces changes. "B1" is leader B in term 1.

/** Reports each [role, term, leader] in turn. */
function after(...states: [SoftState["role"], number, string | null][]) {
  const announced: unknown[] = [];
  const leadership = new Leadership({
    logger: SILENT,
    hintOf: (name, inTerm) => ({ name, address: "", term: inTerm }),
    onLeaderChanged: (hint) => announced.push(hint && `${hint.name}${hint.term}`),
  });
  for (const [role, currentTerm, leader] of states)
    leadership.changed({
      role,
      currentTerm: term(currentTerm),
      leader: leader === null ? null : serverId(leader),
    });
  return { announced, leadership };
}

describe("Leadership", () => {
  it("announces each change of leader once", () => {
    expect(
      after(
        ["follower", 1, "B"],
        ["follower", 1, "B"],
        ["follower", 1, null],
        ["preCandidate", 1, null],
        ["follower", 2, "C"],
      ).announced,
    ).to.deep.equal(["B1", null, "C2"]);
  });

  it("counts each election that it stands in or wins once", () => {
    const { leadership } = after(
      ["candidate", 1, null],
      ["candidate", 2, null],
      ["leader", 2, "A"],
      ["leader", 2, "A"],
      ["follower", 3, null],
      ["leader", 4, "A"],
    );
    // It stood in the terms 1, 2 and 4, and won the last two.
    expect(leadership.elections).to.deep.equal({ stood: 3, won: 2 });
  });
});
