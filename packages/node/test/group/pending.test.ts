import { expect } from "chai";
import { logIndex, term } from "raft-ts";
import type { ClientProposal } from "../../dist/group/writes/client-proposal.js";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { PendingReads } from "../../dist/group/reads/pending-reads.js";
import type { ReadPermit } from "../../dist/group/reads/pending-reads.js";
import { PendingWrites } from "../../dist/group/writes/pending-writes.js";
import { notLeader } from "../../dist/base/refusals.js";
import { proposalOf, told as toldOf } from "../support/proposals.js";

function told() {
  const { answers, origin } = toldOf();
  const proposal = (requestId: number, expiresAtMs = 1_000): ClientProposal =>
    proposalOf(origin, requestId, { expiresAtMs });
  return { answers, proposal };
}

const RESULT = { kind: "put", revision: 9, previous: null } as const;

describe("writes that wait (C1)", () => {
  const appended = (firstIndex: number, inTerm: number, proposals: ClientProposal[]) =>
    ({
      firstIndex: logIndex(firstIndex),
      term: term(inTerm),
      proposals,
      kind: "command",
      configuration: null,
    }) as const;

  it("are answered when their entry is applied, each once", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1), proposal(2)]));
    const lost = (): void => void answers.push("lost");
    writes.applied(logIndex(5), term(2), RESULT, lost);
    writes.applied(logIndex(5), term(2), RESULT, lost);
    expect(answers).to.deep.equal(["1 applied"]);
    expect(writes.size).to.equal(1);
  });

  it("never happened once an entry of another term is applied in their place", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1)]));
    writes.applied(logIndex(5), term(3), RESULT, (lost) => lost.refused(notLeader(null)));
    expect(answers).to.deep.equal(["1 UNAVAILABLE"]);
  });

  it("are unknown, not lost, when this server appends in their place again: another may yet commit them", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1)]));
    writes.add(appended(5, 4, [proposal(2)]));
    expect(answers).to.deep.equal(["1 OUTCOME_UNKNOWN"]);
    writes.applied(logIndex(5), term(4), RESULT, () => answers.push("lost"));
    expect(answers).to.deep.equal(["1 OUTCOME_UNKNOWN", "2 applied"]);
  });

  it("are unknown as far as a snapshot reaches, its last entry included, and those behind it are answered", () => {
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

  it("of one batch are judged one by one when another leader has kept only the first of them", () => {
    const { answers, proposal } = told();
    const writes = new PendingWrites();
    writes.add(appended(5, 2, [proposal(1), proposal(2), proposal(3)]));
    const lost = (one: LogProposal): void => one.refused(notLeader(null));
    writes.applied(logIndex(5), term(2), RESULT, lost);
    writes.applied(logIndex(6), term(3), null, lost);
    writes.applied(logIndex(7), term(3), RESULT, lost);
    expect(answers).to.deep.equal(["1 applied", "2 UNAVAILABLE", "3 UNAVAILABLE"]);
  });

  it("are unknown when nobody waits any more, and those that are waited for stay", () => {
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

describe("reads that wait (R18)", () => {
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

  it("share one id a turn, and are served once their index is applied, not before", () => {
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

  it("each wait for their own index, however many wait and in whatever order they were granted", () => {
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

  it("that go on together are each answered under the lease that granted them (R19)", () => {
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

  it("of a turn that is rejected are all refused, and those of other turns are not", () => {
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

  it("are refused when their time is over, whatever they wait for, and those beside them are not", () => {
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

  it("are refused with their turn, and all of them when the node stops", () => {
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

  it("those that no lease may grant have an id of their own; what is confirmed by a majority lasts (R19)", () => {
    const answers: string[] = [];
    let isHeld = true;
    const leaves: ReadPermit[] = [];
    const reads = pending(() => isHeld);
    const asked = (name: string) => ({
      ...read(answers, name),
      granted: (permit: ReadPermit) => {
        answers.push(`${name} granted`);
        leaves.push(permit);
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
    expect(leaves.map((permit) => permit.isValid())).to.deep.equal([true, true, true]);
    expect(reads.leases).to.deep.equal({ granted: 2, ended: 0 });
    isHeld = false;
    expect(leaves.map((permit) => permit.isValid())).to.deep.equal([true, false, false]);
    expect(reads.leases).to.deep.equal({ granted: 2, ended: 2 });
    reads.addByMajority(asked("d"));
    reads.abandon();
    expect(answers.at(-1)).to.equal("d refused");
  });
});
