import { expect } from "chai";
import { MEMBERS_MAX } from "@raftkv/protocol";
import type { LeaderHint } from "@raftkv/protocol";
import { logIndex, serverId, term } from "raft-ts";
import type { Configuration, MemberEntry, ProgressState, RaftEvent, ServerId } from "raft-ts";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import { Members } from "../../../dist/group/members/members.js";
import type { Answered } from "../../../dist/group/members/view.js";
import { progressAt, statusWith } from "../../support/core-values.js";
import { NO_PLACES } from "../../support/group-host.js";

const N1 = serverId("1111111111111111");
const N2 = serverId("2222222222222222");
const LEADER: LeaderHint = { name: "n1", address: "127.0.0.1:7401", term: 1 };

/** Returns a member's directory entry. `id` is null until the name is bound to the server that answers for it. */
const entry = (name: string, id: ServerId | null, more: Partial<MemberEntry> = {}): MemberEntry => ({
  name,
  id,
  peer: `127.0.0.1:750${name.slice(1)}`,
  client: null,
  witness: false,
  willVote: false,
  ...more,
});

/** A Raft core of n1 that only records its steps. `state` and `recentlyActive` apply to every other member. */
class FakeRaft {
  isLeader = true;
  commitIndex = logIndex(5);
  configurationIndex = logIndex(5);
  configuration: Configuration;
  state: ProgressState = "replicate";
  recentlyActive = true;
  lastIndex = 10;

  readonly steps: RaftEvent<LogProposal>[] = [];

  constructor(members: readonly MemberEntry[], { learners = [] }: { learners?: readonly ServerId[] } = {}) {
    const known = members.flatMap(({ id }) => (id === null ? [] : [id]));
    this.configuration = {
      voters: known.filter((id) => !learners.includes(id)),
      outgoing: [],
      learners,
      witnesses: [],
      autoLeave: false,
      directory: { members, removed: [] },
    };
  }

  status() {
    const { configuration, lastIndex, recentlyActive, state } = this;
    const others = [...configuration.voters, ...configuration.learners].filter((id) => id !== N1);
    return statusWith({
      configuration,
      id: N1,
      lastIndex: logIndex(lastIndex),
      role: this.isLeader ? "leader" : "follower",
      leader: N1,
      progress: others.map((id) => progressAt(id, lastIndex, { state, recentlyActive })),
    });
  }

  termAt() {
    return term(1);
  }
}

/** Returns n2's handshake, as received from this peer address. */
const n2At = (peer: string): Answered => ({ id: N2, peer, client: "127.0.0.1:7402" });

interface Surroundings {
  /** `inForce` is the current log format, or null while it may change. `ofPeers` is the newest that they support. */
  readonly formats?: { inForce: number | null; ofPeers: number };
  /** The server that answered at each member's address, by the member's name. */
  readonly answered?: ReadonlyMap<string, Answered>;
}

function membersOver(raft: FakeRaft, surroundings: Surroundings = {}): Members {
  const { answered, formats = { inForce: 1, ofPeers: 1 } } = surroundings;
  return new Members({
    successor: () => null,
    raft,
    step: (event) => raft.steps.push(event),
    leader: () => LEADER,
    logFormat: () => formats.inForce,
    places: {
      ...NO_PLACES,
      answered: (name) => answered?.get(name) ?? null,

      logFormatOf: () => formats.ofPeers,
    },
    reaches: () => true,
    replaceAfterTicks: null,
    onReplacing: () => undefined,
    onConfiguration: () => undefined,
  });
}

type Refusal = Parameters<Parameters<Members["change"]>[1]["refused"]>[0];

/** Records what a request is told. Its `outcome` is "nothing yet", "done" or an error code. */
function newRequester() {
  const requester = {
    outcome: "nothing yet",
    refusal: null as Refusal | null,
    expiresAtMs: Infinity,
    done(): void {
      requester.outcome = "done";
    },
    refused(refusal: Refusal): void {
      requester.outcome = refusal.code;
      requester.refusal = refusal;
    },
  };
  return requester;
}

/** Requests a change, and returns the requester with what it was told at once. */
function request(members: Members, change: Parameters<Members["change"]>[0]) {
  const requester = newRequester();
  members.change(change, requester);
  return requester;
}

const addOf = (name: string, { learnerOnly = true } = {}) =>
  ({ kind: "add", name, peer: `127.0.0.1:750${name.slice(1)}`, witness: false, learnerOnly }) as const;

/** Counts the proposals that bind a server to a member's name, which makes the server a learner. */
const bindCount = (raft: FakeRaft): number =>
  raft.steps.filter(
    (step) => step.kind === "changeMembership" && step.change.members[0]?.kind === "addLearner",
  ).length;

/** Returns a core in which n2 is a learner that is to become a voter. */
const withLearner = (): FakeRaft =>
  new FakeRaft([entry("n1", N1), entry("n2", N2, { willVote: true })], { learners: [N2] });

describe("Members", () => {
  it("binds a new member's server again if the first binding was truncated (R21)", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", null, { willVote: true })]);
    const members = membersOver(raft, { answered: new Map([["n2", n2At("127.0.0.1:7502")]]) });
    members.tick(1_000);
    expect(bindCount(raft)).to.equal(1);
    // The binding is appended, but n1 is deposed before it commits, and is then elected again.
    members.appended(logIndex(6), term(1));
    raft.isLeader = false;
    members.observe();
    raft.isLeader = true;
    members.tick(2_000);
    expect(bindCount(raft)).to.equal(2);
  });

  it("does not bind a server that answered at the member's former address (R25)", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", null, { peer: "127.0.0.1:7592" })]);
    const answered = new Map([["n2", n2At("127.0.0.1:7502")]]);
    const members = membersOver(raft, { answered });
    members.tick(1_000);
    expect(raft.steps).to.deep.equal([]);
    answered.set("n2", n2At("127.0.0.1:7592"));
    members.tick(2_000);
    expect(bindCount(raft)).to.equal(1);
  });

  it("binds no server that lacks the current log format, and none while the format may change", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", null)]);
    const formats: { inForce: number | null; ofPeers: number } = { inForce: 2, ofPeers: 1 };
    const members = membersOver(raft, { formats, answered: new Map([["n2", n2At("127.0.0.1:7502")]]) });
    members.tick(1_000);
    formats.ofPeers = 2;
    formats.inForce = null;
    members.tick(2_000);
    expect(raft.steps).to.deep.equal([]);
    formats.inForce = 2;
    members.tick(3_000);
    expect(bindCount(raft)).to.equal(1);
  });

  for (const state of ["probe", "snapshot"] as const)
    it(`does not promote a learner in the ${state} state, even with force (R22)`, () => {
      const raft = withLearner();
      raft.state = state;
      const members = membersOver(raft);
      for (let nowMs = 1_000; nowMs < 3_000; nowMs += 100) members.tick(nowMs);
      expect(raft.steps).to.deep.equal([]);
      expect(request(members, { kind: "promote", name: "n2", force: true }).outcome).to.equal("MEMBER_LAGS");
    });

  it("refuses a transfer to a silent member, which would block writes for an election timeout (R20)", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", N2)]);
    raft.recentlyActive = false;
    const requester = newRequester();
    membersOver(raft).transfer("n2", requester);
    expect(requester.outcome).to.equal("TRANSFER_FAILED");
    expect(raft.steps).to.deep.equal([]);
  });

  it("refuses a member beyond MEMBERS_MAX with TOO_LARGE, but accepts a repeated add (C7)", () => {
    const all = Array.from({ length: MEMBERS_MAX }, (_, at) => entry(`n${at + 1}`, at === 0 ? N1 : null));
    const add = (raft: FakeRaft, name: string) => {
      const { refusal } = request(membersOver(raft), addOf(name));
      return { refusal, steps: raft.steps.length };
    };
    const beyond = add(new FakeRaft(all), "n99");
    expect(beyond.refusal).to.include({ code: "TOO_LARGE", limit: MEMBERS_MAX });
    expect(beyond.steps).to.equal(0);
    expect(add(new FakeRaft(all), "n2"), "repeated").to.deep.equal({ refusal: null, steps: 0 });
    expect(add(new FakeRaft(all.slice(1)), "n99"), "the last place").to.deep.equal({
      refusal: null,
      steps: 1,
    });
  });

  it("refuses a repeated add with MEMBER_EXISTS if its learnerOnly differs", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", null), entry("n3", null, { willVote: true })]);
    const members = membersOver(raft);
    expect(request(members, addOf("n2", { learnerOnly: true })).outcome).to.equal("done");
    expect(request(members, addOf("n2", { learnerOnly: false })).outcome).to.equal("MEMBER_EXISTS");
    expect(request(members, addOf("n3", { learnerOnly: false })).outcome).to.equal("done");
    expect(request(members, addOf("n3", { learnerOnly: true })).outcome).to.equal("MEMBER_EXISTS");
  });

  it("queues a change behind an uncommitted one on the leader, but redirects it on a follower (R21)", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", N2)]);
    raft.configurationIndex = logIndex(raft.commitIndex + 1);
    expect(request(membersOver(raft), addOf("n3")).outcome).to.equal("nothing yet");
    raft.isLeader = false;
    expect(request(membersOver(raft), addOf("n3")).outcome).to.equal("NOT_LEADER");
  });
});
