// A linearizable read may skip a committed entry that no member has applied yet. To find that out, the reading member
// runs a survey: it asks the others how far they have applied the log (R29).
import { expect } from "chai";
import { decodeDataMessage, encodeSurveyMessage } from "@raftkv/protocol/peer";
import type { SurveyMessage } from "@raftkv/protocol/peer";
import { groupId, logIndex, serverId, term } from "raft-ts";
import type { Configuration, ServerId } from "raft-ts";
import { AppliedSurvey } from "../../dist/group/reads/applied-survey.js";
import { PendingReads } from "../../dist/group/reads/pending-reads.js";
import { UnappliedEntries } from "../../dist/group/reads/unapplied-entries.js";

const TERM = 3;
/** Every store has applied the log up to here. The next entry, `COMMITTED`, is slow to apply. */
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

/**
 * The `PendingReads` of one server process. The test sets its store's position (`applied`) and its Raft status
 * (`standing`).
 */
class Member {
  applied = { index: APPLIED, term: TERM };
  raftStatus = {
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
      raftStatus: () => this.raftStatus,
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

  /** Grants the read index that a server requests at startup, which bounds what it applied before a restart. */
  started(readIndex: number): this {
    this.reads.tick(0);
    for (const readId of this.ownReads.splice(0)) this.grant(readId, readIndex);
    return this;
  }

  grant(readId: number, index: number, grantTerm = TERM): void {
    const grant = { readId, index: logIndex(index), term: term(grantTerm), leaseEndMicros: null };
    this.reads.granted(grant, logIndex(this.applied.index));
  }

  /** Starts a read whose read index is the slow entry. It names no key, so only a survey lets it skip that entry. */
  read(grantTerm = TERM): { isGranted: boolean } {
    const read = { isGranted: false };
    this.reads.add({ granted: () => (read.isGranted = true), refused: () => expect.fail("it is refused") });
    this.grant(this.reads.takeTurn().readId ?? -1, COMMITTED, grantTerm);
    return read;
  }

  /** Ticks twice without progress of the store, which makes waiting reads start a survey. */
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

  /** Delivers messages by one hop, so a survey takes two calls: one for the requests and one for the responses. */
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

  /** Starts a read, delivers all survey messages, and returns whether the read was granted. */
  passes(grantTerm = TERM): boolean {
    const read = this.reader.read(grantTerm);
    this.reader.standStill();
    while (this.network.length > 0) this.deliver();
    return read.isGranted;
  }
}

describe("AppliedSurvey (R29)", () => {
  let cluster: Cluster;

  beforeEach(() => {
    cluster = new Cluster();
  });

  it("grants a read once all data members have responded, and surveys for the next read at once", () => {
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

  it("grants a read without asking anybody in a single-node cluster", () => {
    const configuration = { ...CONFIGURATION, voters: [READER], learners: [], witnesses: [] };
    Object.assign(cluster.reader.raftStatus, { configuration, leader: READER });
    expect(cluster.passes()).to.equal(true);
  });

  for (const name of ["leader", "learner"] as const) {
    it(`keeps a read waiting, and stops asking, once the ${name} has applied the entry`, () => {
      cluster[name].applied = { index: COMMITTED, term: TERM };
      expect(cluster.passes()).to.equal(false);
      cluster.reader.standStill();
      expect(cluster.network).to.have.length(0);
    });
  }

  it("does not grant a read on responses that were sent before the read arrived", () => {
    const early = cluster.reader.read();
    cluster.reader.standStill();
    cluster.deliver();
    const answers = cluster.network.splice(0);
    cluster.leader.applied = { index: COMMITTED, term: TERM };
    const late = cluster.reader.read();
    cluster.deliver(answers);
    expect([early.isGranted, late.isGranted]).to.deep.equal([true, false]);
  });

  it("ignores responses to a survey from before this server's restart", () => {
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

  it("asks nobody while a member is unreachable, and asks again if the requests are lost", () => {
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

  it("keeps a read waiting if another member may have applied the entry before a restart", () => {
    cluster.learner = new Member(LEARNER, cluster.network);
    expect(cluster.passes(), "before it has a read index").to.equal(false);
    cluster.learner.started(COMMITTED);
    expect(cluster.passes()).to.equal(false);
  });

  it("keeps a read waiting if this server may have applied the entry before a restart", () => {
    cluster.reader = new Member(READER, cluster.network).started(COMMITTED);
    expect(cluster.passes()).to.equal(false);
  });

  it("keeps a read waiting while the leader has a newer configuration, which may add a member", () => {
    cluster.leader.raftStatus.configurationIndex = logIndex(COMMITTED + 1);
    expect(cluster.passes()).to.equal(false);
  });

  it("keeps a read waiting until this store has applied an entry of the current term", () => {
    cluster.reader.applied = { index: APPLIED, term: TERM - 1 };
    expect(cluster.passes()).to.equal(false);
  });

  it("keeps a read waiting if its read index or a response is from another term", () => {
    expect(cluster.passes(TERM - 1)).to.equal(false);
    cluster.leader.raftStatus.currentTerm = term(TERM + 1);
    expect(cluster.passes()).to.equal(false);
  });

  it("keeps a read waiting while the leader is not in this server's configuration", () => {
    cluster.reader.raftStatus.leader = serverId("removed");
    expect(cluster.passes()).to.equal(false);
  });

  it("requests its first read index once a leader is known, and again only after a rejection", () => {
    const member = new Member(READER, []);
    member.raftStatus.leader = null;
    member.standStill();
    expect(member.ownReads).to.have.length(0);
    member.raftStatus.leader = LEADER;
    member.standStill();
    expect(member.ownReads).to.have.length(1);
    member.reads.rejected(member.ownReads[0] ?? -1);
    member.standStill();
    expect(member.ownReads).to.have.length(2);
    member.started(1).standStill();
    expect(member.ownReads).to.have.length(0);
  });

  it("cannot decode a message with a negative round number (C6)", () => {
    const bytes = encodeSurveyMessage({ kind: "surveyRequest", group: groupId(1), round: -1 });
    expect(() => decodeDataMessage(Buffer.from(bytes))).to.throw("the round");
  });
});
