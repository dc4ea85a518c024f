// `AppliedSurvey` asks the other members, in numbered rounds, how far they have applied the log. These tests cover the
// bookkeeping of one member. ../applied-survey.test.ts runs surveys between several.
import { expect } from "chai";
import { groupId, logIndex, serverId, term } from "raft-ts";
import { AppliedSurvey } from "../../../dist/group/reads/applied-survey.js";
import { configurationWith } from "../../support/core-values.js";

const [GROUP, TERM, APPLIED] = [groupId(1), term(3), logIndex(10)];
const [SELF, LEADER] = [serverId("self"), serverId("leader")];
const FIRST_GRANT = { readId: 1, index: APPLIED, term: TERM, leaseEndMicros: null };

/** Builds the survey of the only follower. `respond` delivers the leader's response to a round. */
function setUp() {
  const store = { isAvailable: true };
  const ownReads: number[] = [];
  const sent: string[] = [];
  const configuration = { ...configurationWith(""), voters: [SELF, LEADER] };
  const survey = new AppliedSurvey({
    group: GROUP,
    self: SELF,
    raftStatus: () => ({ configuration, configurationIndex: logIndex(1), currentTerm: TERM, leader: LEADER }),
    applied: () => (store.isAvailable ? { index: APPLIED, term: TERM } : null),
    mayAsk: () => true,
    send: (_member, { kind }) => sent.push(kind),
    read: (readId) => ownReads.push(readId),
  });
  const respond = (round: number): void =>
    survey.received(LEADER, { kind: "surveyResponse", group: GROUP, round, term: TERM, index: APPLIED });
  return { ownReads, respond, sent, store, survey };
}

describe("AppliedSurvey (R29)", () => {
  it("takes its first read index from a client's read, unless a lease confirmed that read (R19)", () => {
    const { ownReads, survey } = setUp();
    survey.granted({ ...FIRST_GRANT, leaseEndMicros: 1 });
    expect(survey.firstReadIndex).to.equal(null);
    survey.granted(FIRST_GRANT);
    survey.tick();
    expect(survey.firstReadIndex).to.equal(APPLIED);
    expect(ownReads).to.deep.equal([]);
  });

  it("does not repeat its own read when a client's is rejected", () => {
    const { ownReads, survey } = setUp();
    survey.tick();
    survey.rejected(1);
    survey.tick();
    expect(ownReads).to.have.length(1);
  });

  it("ignores a response to a round that it has not begun", () => {
    const { respond, survey } = setUp();
    survey.granted(FIRST_GRANT);
    respond(survey.nextRound - 1);
    respond(survey.nextRound);
    expect(survey.outcome()).to.equal(null);
  });

  it("keeps the response to the later round if two arrive out of order", () => {
    const { respond, survey } = setUp();
    survey.granted(FIRST_GRANT);
    const first = survey.nextRound;
    survey.ask();
    survey.ask();
    respond(first + 1);
    respond(first);
    expect(survey.outcome()).to.deep.equal({ round: first + 1, term: TERM });
  });

  it("gives no response and has no outcome while its store is unavailable", () => {
    const { sent, store, survey } = setUp();
    survey.granted(FIRST_GRANT);
    store.isAvailable = false;
    survey.received(LEADER, { kind: "surveyRequest", group: GROUP, round: 1 });
    expect(sent).to.deep.equal([]);
    expect(survey.outcome()).to.equal(null);
  });
});
