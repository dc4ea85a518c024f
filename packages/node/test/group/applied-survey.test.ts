import { expect } from "chai";
import { decodeDataMessage, encodeSurveyMessage } from "@raftkv/protocol";
import type { SurveyMessage } from "@raftkv/protocol";
import { groupId, logIndex, serverId, term } from "raft-ts";
import type { Configuration, ServerId } from "raft-ts";
import { AppliedSurvey } from "../../dist/group/reads/applied-survey.js";
import { PendingReads } from "../../dist/group/reads/pending-reads.js";
import { UnappliedEntries } from "../../dist/group/reads/unapplied-entries.js";

const TERM = 3;
/** Every store stands here, before an entry that takes long. */
const APPLIED = 10;
const COMMITTED = 11;
const LEADER = serverId("leader");
const READER = serverId("reader");
const LEARNER = serverId("learner");
const WITNESS = serverId("witness");
const CONFIGURATION: Configuration = {
  voters: [LEADER, READER, WITNESS],
  outgoing: [],
  learners: [LEARNER],
  witnesses: [WITNESS],
  autoLeave: false,
  lease: null,
};

interface Sent {
  readonly from: ServerId;
  readonly to: ServerId;
  readonly bytes: Buffer;
}

/** The reads of one run of a server, beside a store and a core whose state the test sets. */
class Member {
  applied = { index: APPLIED, term: TERM };
  standing = {
    configuration: CONFIGURATION,
    configurationIndex: logIndex(1),
    currentTerm: term(TERM),
    leader: LEADER as ServerId | null,
  };
  readonly unreachable = new Set<ServerId>();
  readonly ownReads: number[] = [];
  readonly reads: PendingReads;

  constructor(self: ServerId, network: Sent[]) {
    const survey = new AppliedSurvey({
      group: groupId(1),
      self,
      standing: () => this.standing,
      applied: () => this.applied,
      mayAsk: (member) => !this.unreachable.has(member),
      send: (to, message) =>
        network.push({ from: self, to, bytes: Buffer.from(encodeSurveyMessage(message)) }),
      read: (readId) => this.ownReads.push(readId),
    });
    const unapplied = new UnappliedEntries({
      store: () => ({ applied: this.applied, revision: 1, get: () => null }),
      commitIndex: () => logIndex(COMMITTED),
      cached: () => null,
    });
    this.reads = new PendingReads({ leaseHolds: () => true, unapplied, survey });
  }

  /** Grants the read that the server makes at its start. */
  started(readIndex: number): this {
    this.reads.tick(0);
    for (const readId of this.ownReads.splice(0)) this.grant(readId, readIndex);
    return this;
  }

  grant(readId: number, index: number, grantTerm = TERM): void {
    const grant = { readId, index: logIndex(index), term: term(grantTerm), leaseEndMicros: null };
    this.reads.granted(grant, logIndex(this.applied.index));
  }

  /** A read of everything comes, and waits for the long entry. */
  read(grantTerm = TERM): { isGranted: boolean } {
    const read = { isGranted: false };
    this.reads.add({ granted: () => (read.isGranted = true), refused: () => expect.fail("it is refused") });
    this.grant(this.reads.takeTurn().readId ?? -1, COMMITTED, grantTerm);
    return read;
  }

  standStill(): void {
    this.reads.tick(0);
    this.reads.tick(0);
  }
}

class Cluster {
  readonly network: Sent[] = [];
  leader = new Member(LEADER, this.network).started(1);
  reader = new Member(READER, this.network).started(1);
  learner = new Member(LEARNER, this.network).started(1);

  deliver(messages = this.network.splice(0)): void {
    const members = new Map([
      [LEADER, this.leader],
      [READER, this.reader],
      [LEARNER, this.learner],
    ]);
    for (const { bytes, from, to } of messages) {
      expect(to).to.not.equal(WITNESS);
      members.get(to)?.reads.surveyed(from, decodeDataMessage(bytes) as SurveyMessage);
    }
  }

  /** Whether a new read is granted once every question has its answer. */
  passes(grantTerm = TERM): boolean {
    const read = this.reader.read(grantTerm);
    this.reader.standStill();
    while (this.network.length > 0) this.deliver();
    return read.isGranted;
  }
}

describe("a linearizable read behind an entry that no member has applied (R29)", () => {
  let cluster: Cluster;

  beforeEach(() => {
    cluster = new Cluster();
  });

  it("goes when the last member with data has said so, and a later one asks without waiting for a tick", () => {
    const first = cluster.reader.read();
    expect(cluster.network, "nobody is asked while the store may still be moving").to.have.length(0);
    cluster.reader.standStill();
    cluster.deliver();
    cluster.deliver(cluster.network.splice(0, 1));
    expect(first.isGranted).to.equal(false);
    cluster.deliver();
    expect(first.isGranted).to.equal(true);

    const second = cluster.reader.read();
    cluster.deliver();
    cluster.deliver();
    expect([second.isGranted, cluster.reader.reads.size]).to.deep.equal([true, 0]);
  });

  it("goes at once in a cluster of one", () => {
    const configuration = { ...CONFIGURATION, voters: [READER], learners: [], witnesses: [] };
    Object.assign(cluster.reader.standing, { configuration, leader: READER });
    expect(cluster.passes()).to.equal(true);
  });

  for (const name of ["leader", "learner"] as const) {
    it(`waits, and stops asking, once the ${name} has applied the entry`, () => {
      cluster[name].applied = { index: COMMITTED, term: TERM };
      expect(cluster.passes()).to.equal(false);
      cluster.reader.standStill();
      expect(cluster.network).to.have.length(0);
    });
  }

  it("does not go by answers that were given before it came", () => {
    const early = cluster.reader.read();
    cluster.reader.standStill();
    cluster.deliver();
    const answers = cluster.network.splice(0);
    cluster.leader.applied = { index: COMMITTED, term: TERM };
    const late = cluster.reader.read();
    cluster.deliver(answers);
    expect([early.isGranted, late.isGranted]).to.deep.equal([true, false]);
  });

  it("does not go by answers to this server's last run", () => {
    cluster.reader.read();
    cluster.reader.standStill();
    cluster.deliver();
    const answers = cluster.network.splice(0);
    cluster.reader = new Member(READER, cluster.network).started(APPLIED);
    const read = cluster.reader.read();
    cluster.reader.standStill();
    cluster.deliver(answers);
    expect(read.isGranted).to.equal(false);
  });

  it("asks again when a question is lost, and nobody while a member is out of reach", () => {
    const read = cluster.reader.read();
    cluster.reader.unreachable.add(LEARNER);
    cluster.reader.standStill();
    expect(cluster.network).to.have.length(0);
    cluster.reader.unreachable.clear();
    cluster.reader.standStill();
    expect(cluster.network.splice(0)).to.not.have.length(0);
    cluster.reader.standStill();
    cluster.deliver();
    cluster.deliver();
    expect(read.isGranted).to.equal(true);
  });

  it("waits if a member may have applied the entry before a restart", () => {
    cluster.learner = new Member(LEARNER, cluster.network);
    expect(cluster.passes(), "before it has a read index").to.equal(false);
    cluster.learner.started(COMMITTED);
    expect(cluster.passes()).to.equal(false);
  });

  it("waits if this server may have applied the entry before a restart", () => {
    cluster.reader = new Member(READER, cluster.network).started(COMMITTED);
    expect(cluster.passes()).to.equal(false);
  });

  it("waits while the leader has a configuration that may name another member", () => {
    cluster.leader.standing.configurationIndex = logIndex(COMMITTED + 1);
    expect(cluster.passes()).to.equal(false);
  });

  it("waits for an entry that an earlier leader may have sent to servers that are no members", () => {
    cluster.reader.applied = { index: APPLIED, term: TERM - 1 };
    expect(cluster.passes()).to.equal(false);
  });

  it("waits if a member is in another term, or the read is of one", () => {
    expect(cluster.passes(TERM - 1)).to.equal(false);
    cluster.leader.standing.currentTerm = term(TERM + 1);
    expect(cluster.passes()).to.equal(false);
  });

  it("waits while the leader is not among those who are asked", () => {
    cluster.reader.standing.leader = serverId("removed");
    expect(cluster.passes()).to.equal(false);
  });

  it("has a server ask for its first read index when it knows a leader, and again only after a refusal", () => {
    const member = new Member(READER, []);
    member.standing.leader = null;
    member.standStill();
    expect(member.ownReads).to.have.length(0);
    member.standing.leader = LEADER;
    member.standStill();
    expect(member.ownReads).to.have.length(1);
    member.reads.rejected(member.ownReads[0] ?? -1);
    member.standStill();
    expect(member.ownReads).to.have.length(2);
    member.started(1).standStill();
    expect(member.ownReads).to.have.length(0);
  });

  it("C6: refuses a message of a survey whose fields are not counts", () => {
    const bytes = encodeSurveyMessage({ kind: "surveyRequest", group: groupId(1), round: -1 });
    expect(() => decodeDataMessage(Buffer.from(bytes))).to.throw("the round");
  });
});
