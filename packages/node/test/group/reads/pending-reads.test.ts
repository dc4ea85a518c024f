import { expect } from "chai";
import { logIndex, serverId } from "raft-ts";
import { PendingReads } from "../../../dist/group/reads/pending-reads.js";
import type { ReadPermit, ReadRequest } from "../../../dist/group/reads/pending-reads.js";
import { standIn } from "../../support/stand-in.js";

// `PendingReads` keeps linearizable reads until the store has applied their read index. A granted read gets a "permit",
// which must still be valid when it replies. A read may skip the wait if the unapplied entries do not affect its
// `subject` (what it reads), or if a "survey" of the other members shows that none has applied more.

/** Builds a member that has applied index 5. While its store is stalled, reads with a subject may pass. */
function member() {
  const answers: string[] = [];
  const permits: ReadPermit[] = [];
  const state = { leaseHolds: true, isStalled: false, surveys: 0, outcome: null as object | null };
  const reads = new PendingReads(
    standIn({
      leaseHolds: () => state.leaseHolds,
      unapplied: {
        tick: () => state.isStalled,
        passing: () => (state.isStalled ? (subject: unknown) => subject !== null : null),
      },
      survey: {
        nextRound: 2,
        ask: () => (state.surveys += 1),
        outcome: () => state.outcome,
        granted() {},
        received() {},
        tick() {},
      },
    }),
  );
  const request = (name: string, fields = {}): ReadRequest => ({
    granted(permit) {
      answers.push(name);
      permits.push(permit);
    },
    refused: (isLate) => answers.push(`${name} ${isLate === true ? "late" : "refused"}`),
    ...fields,
  });
  // Adds a read, to which the Raft core gives the read index `index`. With `leaseEndMicros`, a leader lease confirmed
  // it.
  function read(name: string, index: number, fields = {}, leaseEndMicros: number | null = null): void {
    reads.add(request(name, fields));
    reads.granted(standIn({ readId: reads.takeTurn().readId, index, term: 1, leaseEndMicros }), logIndex(5));
  }
  return { answers, permits, read, reads, request, state };
}

describe("PendingReads (R18)", () => {
  it("grants each read once, when its index is applied", () => {
    const { answers, read, reads } = member();
    for (const index of [5, 6, 7]) read(`at ${index}`, index);
    expect(answers).to.deep.equal(["at 5"]);
    reads.applied(logIndex(6));
    expect([answers, reads.size]).to.deep.equal([["at 5", "at 6"], 1]);
  });

  it("withdraws only a lease's permit when the lease ends (R19)", () => {
    const { permits, read, reads, state } = member();
    read("by majority", 5);
    read("by lease", 5, {}, 1);
    expect(permits.map((permit) => permit.isValid())).to.deep.equal([true, true]);
    state.leaseHolds = false;
    expect(permits.map((permit) => permit.isValid())).to.deep.equal([true, false]);
    expect(reads.leases).to.deep.equal({ granted: 1, ended: 1 });
  });

  it("refuses reads at their deadline, and keeps the rest of their batch", () => {
    const { answers, read, reads, request } = member();
    read("a", 6, { expiresAtMs: 50 });
    reads.addByMajority(request("b", { expiresAtMs: 50 }));
    reads.addByMajority(request("c", { expiresAtMs: 51 }));
    expect(reads.takeTurn()).to.deep.equal({ readId: null, byMajorityId: 2 });
    reads.tick(50);
    reads.abandon();
    expect(answers).to.have.members(["a late", "b late", "c refused"]);
  });

  it("starts surveys only for the reads that a stalled store holds up (R28, R29)", () => {
    const { answers, read, reads, state } = member();
    read("a", 6, { subject: {} });
    reads.tick(0);
    state.isStalled = true;
    reads.tick(0);
    read("b", 6, { subject: {} });
    expect([answers, state.surveys]).to.deep.equal([["a", "b"], 0]);
    read("c", 6);
    reads.tick(0);
    expect([reads.size, state.surveys]).to.deep.equal([1, 2]);
  });

  it("trusts only a survey of the read's term that began after the read (R29)", () => {
    const { answers, read, reads, state } = member();
    read("a", 6);
    // Each row has a survey's round and term, and the number of grants so far. The read is of term 1, and round 2 is
    // the first after it.
    for (const [round, term, granted] of [
      [1, 1, 0],
      [2, 2, 0],
      [2, 1, 1],
      [3, 1, 1],
    ] as const) {
      state.outcome = { round, term };
      reads.surveyed(serverId("b"), standIn({ kind: "surveyResponse" }));
      expect(answers).to.have.length(granted);
    }
  });

  it("does not take an idle store for a stalled one", () => {
    const { read, reads, state } = member();
    state.isStalled = true;
    reads.tick(0);
    read("a", 6);
    expect(state.surveys).to.equal(0);
  });
});
