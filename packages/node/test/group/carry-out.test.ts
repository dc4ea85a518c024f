// `carryOut` hands each part of a Ready, the Raft core's output, to the part of the group that deals with it.
import { expect } from "chai";
import { carryOut } from "../../dist/group/carry-out.js";
import { standIn } from "../support/stand-in.js";

const EMPTY_READY = { softState: null, write: null, apply: null, appended: [], reads: [], rejected: [] };

/** Carries out a Ready, and returns the ids of the rejected reads and the lines that were logged. */
function outcomeOf(ready: object, { isRequested = false } = {}) {
  const rejectedReads: number[] = [];
  const lines: string[] = [];
  const parts = {
    data: null,
    snapshotTasks: { prepare: () => () => {} },
    logWrites: { lastSeq: 0 },
    outgoing: { send() {} },
    reads: { rejected: (readId: number) => rejectedReads.push(readId) },
    members: { refused: () => isRequested },
  };
  const logger = { info: (_facts: object, line: string) => lines.push(line) };
  carryOut(standIn({ ...EMPTY_READY, refused: [], ...ready }), standIn(parts), standIn(logger));
  return { lines, rejectedReads };
}

describe("carryOut", () => {
  it("passes on a read that the core has rejected", () => {
    expect(outcomeOf({ rejected: [{ kind: "read", readId: 4 }] }).rejectedReads).to.deep.equal([4]);
  });

  it("logs a refused command only if no request is answered with the refusal", () => {
    const ready = { refused: [{ command: "transferLeadership", reason: "noTarget" }] };
    expect(outcomeOf(ready, { isRequested: true }).lines).to.deep.equal([]);
    expect(outcomeOf(ready).lines).to.deep.equal(["transferLeadership was not carried out: noTarget"]);
  });
});
