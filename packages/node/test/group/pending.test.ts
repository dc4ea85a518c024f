import { expect } from "chai";
import { logIndex, term } from "raft-ts";
import type { ClientProposal } from "../../dist/group/writes/client-proposal.js";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { PendingReads } from "../../dist/group/reads/pending-reads.js";
import type { ReadPermit } from "../../dist/group/reads/pending-reads.js";
import { PendingWrites } from "../../dist/group/writes/pending-writes.js";
import { notLeader } from "../../dist/base/refusals.js";
import { proposalOf, told as toldOf } from "../support/proposals.js";

/** Returns a factory of proposals, and the list of their outcomes, such as "1 applied" for request 1. */
function told() {
  const { answers, origin } = toldOf();
  const proposal = (requestId: number, expiresAtMs = 1_000): ClientProposal =>
    proposalOf(origin, requestId, { expiresAtMs });
  return { answers, proposal };
}

const RESULT = { kind: "put", revision: 9, previous: null } as const;

describe("PendingWrites (C1)", () => {
  const appended = (firstIndex: number, inTerm: number, proposals: ClientProposal[]) =>
    ({
      firstIndex: logIndex(firstIndex),
      term: term(inTerm),
      proposals,
      kind: "command",
      configuration: null,
    }) as const;

  it("answers a write once, when its entry is applied", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1), proposal(2)]));
    const lost = (): void => void answers.push("lost");
    writes.applied(logIndex(5), term(2), RESULT, lost);
    writes.applied(logIndex(5), term(2), RESULT, lost);
    expect(answers).to.deep.equal(["1 applied"]);
    expect(writes.size).to.equal(1);
  });

  it("reports a write as lost when an entry of another term is applied at its index", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1)]));
    writes.applied(logIndex(5), term(3), RESULT, (lost) => lost.refused(notLeader(null)));
    expect(answers).to.deep.equal(["1 UNAVAILABLE"]);
  });

  it("reports OUTCOME_UNKNOWN if this server reuses a write's index, as another may still commit it", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1)]));
    writes.add(appended(5, 4, [proposal(2)]));
    expect(answers).to.deep.equal(["1 OUTCOME_UNKNOWN"]);
    writes.applied(logIndex(5), term(4), RESULT, () => answers.push("lost"));
    expect(answers).to.deep.equal(["1 OUTCOME_UNKNOWN", "2 applied"]);
  });

  it("reports OUTCOME_UNKNOWN for exactly the writes that a snapshot covers", () => {
    for (const last of [9, 10, 11, 12, 13]) {
      const { answers, proposal } = told();
      const writes = new PendingWrites();
      writes.add(appended(10, 2, [proposal(10), proposal(11)]));
      writes.add(appended(12, 2, [proposal(12), proposal(13)]));
      writes.covered(logIndex(last));
      for (let index = last + 1; index <= 13; index += 1)
        writes.applied(logIndex(index), term(2), RESULT, () => answers.push("lost"));
      expect(answers, `a snapshot up to ${last}`).to.have.members(
        [10, 11, 12, 13].map((index) => `${index} ${index <= last ? "OUTCOME_UNKNOWN" : "applied"}`),
      );
      expect(writes.size).to.equal(0);
    }
  });

  it("answers each write of a batch separately if a new leader kept only the first", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1), proposal(2), proposal(3)]));
    const lost = (one: LogProposal): void => one.refused(notLeader(null));
    writes.applied(logIndex(5), term(2), RESULT, lost);
    writes.applied(logIndex(6), term(3), null, lost);
    writes.applied(logIndex(7), term(3), RESULT, lost);
    expect(answers).to.deep.equal(["1 applied", "2 UNAVAILABLE", "3 UNAVAILABLE"]);
  });

  it("reports OUTCOME_UNKNOWN at a write's deadline, and for all writes when the node stops", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1, 100), proposal(2, 200)]));
    writes.tick(150);
    expect(answers).to.deep.equal(["1 OUTCOME_UNKNOWN"]);
    writes.abandon();
    expect(answers).to.deep.equal(["1 OUTCOME_UNKNOWN", "2 OUTCOME_UNKNOWN"]);
    expect(writes.size).to.equal(0);
  });
});

describe("PendingReads (R18)", () => {
  const grant = (readId: number, index: number, leaseEndMicros: number | null = null) => ({
    readId,
    index: logIndex(index),
    term: term(1),
    leaseEndMicros,
  });
  const pending = (leaseHolds = (): boolean => true): PendingReads => new PendingReads({ leaseHolds });

  function read(answers: string[], name: string) {
    return {
      granted: () => void answers.push(`${name} granted`),
      refused: () => void answers.push(`${name} refused`),
    };
  }

  it("gives the reads of one turn one id, and grants them once their read index is applied", () => {
    const answers: string[] = [];
    const reads = pending();
    expect(reads.takeTurn()).to.deep.equal({ readId: null, byMajorityId: null });
    reads.add(read(answers, "a"));
    reads.add(read(answers, "b"));
    expect(reads.takeTurn()).to.deep.equal({ readId: 1, byMajorityId: null });
    reads.add(read(answers, "c"));
    expect(reads.takeTurn()).to.deep.equal({ readId: 2, byMajorityId: null });
    reads.granted(grant(1, 7), logIndex(6));
    reads.granted(grant(2, 6), logIndex(6));
    expect(answers).to.deep.equal(["c granted"]);
    reads.applied(logIndex(7));
    expect(answers).to.deep.equal(["c granted", "a granted", "b granted"]);
    reads.applied(logIndex(8));
    expect(answers).to.have.length(3);
  });

  it("makes each read wait for its own read index, in whatever order the indexes arrive", () => {
    for (const indexes of [
      [4, 8],
      [8, 4],
      [6, 3, 9],
      [5, 5, 6, 2],
    ]) {
      const answers: string[] = [];
      const reads = pending();
      for (const [at, index] of indexes.entries()) {
        reads.add(read(answers, `${at}`));
        reads.takeTurn();
        reads.granted(grant(at + 1, index), logIndex(1));
      }
      for (let applied = 2; applied <= 9; applied += 1) {
        reads.applied(logIndex(applied));
        const due = indexes.flatMap((index, at) => (index <= applied ? [`${at} granted`] : []));
        expect(answers, `of ${indexes.join()} with ${applied} applied`).to.have.members(due);
        expect(reads.size).to.equal(indexes.length - due.length);
      }
    }
  });

  it("checks each read against its own leader lease, even if several are granted together (R19)", () => {
    const nowMicros = 1_500;
    const reads = new PendingReads({ leaseHolds: ({ leaseEndMicros }) => (leaseEndMicros ?? 0) > nowMicros });
    const held: boolean[] = [];
    for (const [at, leaseEndMicros] of [2_000, 1_000, null, 1_200, 3_000].entries()) {
      reads.add({ granted: (permit) => void held.push(permit.isValid()), refused: () => undefined });
      reads.takeTurn();
      reads.granted(grant(at + 1, 7, leaseEndMicros), logIndex(6));
    }
    reads.applied(logIndex(7));
    expect(held).to.deep.equal([true, false, true, false, true]);
  });

  it("refuses all reads of a rejected read id, and no others", () => {
    const answers: string[] = [];
    const reads = pending();
    for (const names of [["a"], ["b", "c"], ["d"]]) {
      for (const name of names) reads.add(read(answers, name));
      reads.takeTurn();
    }
    reads.rejected(2);
    for (const readId of [1, 2, 3]) reads.granted(grant(readId, 4), logIndex(4));
    expect(answers).to.deep.equal(["b refused", "c refused", "a granted", "d granted"]);
  });

  it("refuses a read at its deadline, with or without a read index, and keeps the others", () => {
    const answers: string[] = [];
    const reads = pending();
    const expiring = (name: string, expiresAtMs: number) => ({
      ...read(answers, name),
      expiresAtMs,
      refused: (isLate?: boolean) => void answers.push(`${name} ${isLate === true ? "late" : "refused"}`),
    });
    reads.add(expiring("a", 1_000));
    reads.add(expiring("b", 2_000));
    reads.takeTurn();
    reads.add(expiring("c", 1_000));
    reads.add(expiring("d", 2_000));
    reads.takeTurn();
    reads.granted(grant(2, 9), logIndex(1));
    reads.tick(900);
    expect(answers).to.deep.equal([]);
    reads.tick(1_000);
    expect(answers).to.deep.equal(["a late", "c late"]);
    expect(reads.size).to.equal(2);
    reads.granted(grant(1, 9), logIndex(1));
    reads.applied(logIndex(9));
    expect(answers.slice(2)).to.deep.equal(["d granted", "b granted"]);
  });

  it("refuses the reads at every stage when the node stops", () => {
    const answers: string[] = [];
    const reads = pending();
    reads.add(read(answers, "a"));
    reads.takeTurn();
    reads.rejected(1);
    reads.add(read(answers, "b"));
    reads.takeTurn();
    reads.granted(grant(2, 9), logIndex(1));
    reads.add(read(answers, "c"));
    reads.takeTurn();
    reads.add(read(answers, "d"));
    reads.abandon();
    expect(answers).to.deep.equal(["a refused", "d refused", "c refused", "b refused"]);
  });

  it("gives addByMajority reads their own id, and permits that outlast the leader lease (R19)", () => {
    const answers: string[] = [];
    let isLeaseValid = true;
    const permits: ReadPermit[] = [];
    const reads = pending(() => isLeaseValid);
    const asked = (name: string) => ({
      ...read(answers, name),
      granted: (permit: ReadPermit) => {
        answers.push(`${name} granted`);
        permits.push(permit);
      },
    });
    reads.add(asked("a"));
    reads.add(asked("b"));
    reads.addByMajority(asked("c"));
    expect(reads.size).to.equal(3);
    expect(reads.takeTurn()).to.deep.equal({ readId: 1, byMajorityId: 2 });
    reads.granted(grant(1, 7, 1_000), logIndex(6));
    reads.granted(grant(2, 6), logIndex(6));
    reads.applied(logIndex(7));
    expect(answers).to.deep.equal(["c granted", "a granted", "b granted"]);
    expect(permits.map((permit) => permit.isValid())).to.deep.equal([true, true, true]);
    expect(reads.leases).to.deep.equal({ granted: 2, ended: 0 });
    isLeaseValid = false;
    expect(permits.map((permit) => permit.isValid())).to.deep.equal([true, false, false]);
    expect(reads.leases).to.deep.equal({ granted: 2, ended: 2 });
    reads.addByMajority(asked("d"));
    reads.abandon();
    expect(answers.at(-1)).to.equal("d refused");
  });
});
