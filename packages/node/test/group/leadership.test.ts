import { expect } from "chai";
import { Leadership } from "../../dist/group/leadership.js";
import { standIn } from "../support/stand-in.js";

// `Leadership` tracks the leader that the Raft core reports, and announces changes. "B1" is leader B in term 1.

/** Reports each [role, term, leader] in turn. */
function after(...states: [string, number, string | null][]) {
  const announced: unknown[] = [];
  const leadership = new Leadership(
    standIn({
      logger: { info: () => undefined },
      hintOf: (id: string, term: number) => `${id}${term}`,
      onLeaderChanged: (hint: unknown) => announced.push(hint),
    }),
  );
  for (const [role, currentTerm, leader] of states)
    leadership.changed(standIn({ role, currentTerm, leader }));
  return { announced, leadership };
}

describe("Leadership", () => {
  it("knows no leader and no term at first", () => {
    expect(after().leadership).to.include({ leader: null, term: null });
  });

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
