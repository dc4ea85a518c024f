import { expect } from "chai";
import { logIndex, serverId, term } from "raft-ts";
import type { LeaseSettings } from "raft-ts";
import { Members } from "../../../dist/group/members/members.js";
import type { MembersRequester } from "../../../dist/group/members/members.js";
import { progressAt, statusWith } from "../../support/core-values.js";
import { NO_PLACES } from "../../support/group-host.js";
import { viewWith } from "./views.js";
import type { Roles } from "./views.js";

// `Members` carries out membership changes and leadership transfers one at a time. The voters are a, b and c. In the
// expected strings, a camelCase word is a command to the Raft core, "done" or an error code is an answer to the
// requester, and "" means that nothing happened.

type CoreRefusal = Parameters<Members["refused"]>[0];

/** The leader "a" of term 1, whose core the test plays. Index 5 is committed, and requests expire at 1,000 ms. */
class Leader {
  readonly #actions: string[] = [];
  readonly reportedCommits: boolean[] = [];
  readonly raft = { isLeader: true, configurationIndex: 5, commitIndex: 5, termAt: (): number | null => 1 };
  readonly members: Members;
  readonly requester: MembersRequester = {
    expiresAtMs: 1_000,
    done: () => this.#actions.push("done"),
    refused: ({ code }) => this.#actions.push(code),
  };
  knowsLeader = true;
  logFormat = 8;

  constructor(roles: Roles = {}, lease: LeaseSettings | null = null) {
    const view = viewWith(roles);
    const configuration = { ...view.configuration, directory: view.directory, lease };
    const progress = ["B", "C"].map((id) => progressAt(id, 5));
    const { raft } = this;
    this.members = new Members({
      successor: () => null,
      raft: {
        configuration,
        get isLeader() {
          return raft.isLeader;
        },
        get commitIndex() {
          return logIndex(raft.commitIndex);
        },
        get configurationIndex() {
          return logIndex(raft.configurationIndex);
        },
        termAt: () => (raft.termAt() === null ? null : term(raft.termAt() ?? 0)),
        status: () =>
          statusWith({ id: view.own, role: "leader", lastIndex: logIndex(5), configuration, progress }),
      },
      step: ({ kind }) => this.#actions.push(kind),
      leader: () => (this.knowsLeader ? { name: "b", address: "", term: 1 } : null),
      places: {
        ...NO_PLACES,
        logFormatOf: () => 8,
        answered: () => ({ id: serverId("D"), peer: "d:1", client: "d:2" }),
      },
      reaches: () => true,
      replaceAfterTicks: null,
      onReplacing() {},
      logFormat: () => this.logFormat,
      onConfiguration: (_configuration, _index, isCommitted) => this.reportedCommits.push(isCommitted),
    });
  }

  /** Ends a turn in which the core's state changed like this. Returns the commands and answers since the last turn. */
  turn(change: Partial<Leader["raft"]> = {}): string {
    Object.assign(this.raft, change);
    this.members.observe();
    return this.#actions.splice(0).join(", ");
  }

  tick(nowMs: number): string {
    this.members.tick(nowMs);
    return this.turn();
  }

  remove(name: string): string {
    this.members.change({ kind: "remove", name, serverId: null, force: false }, this.requester);
    return this.turn();
  }

  transfer(to: string | null): string {
    this.members.transfer(to, this.requester);
    return this.turn();
  }

  list(): string {
    this.members.listCommitted(this.requester);
    return this.turn();
  }

  /** Lets the core refuse a command. Returns whether `Members` was waiting for that command. */
  refuse(command: CoreRefusal["command"], reason: CoreRefusal["reason"]): boolean {
    return this.members.refused({ command, reason });
  }
}

describe("Members' requests (R20, R21, C1)", () => {
  for (const { when, change, outcome } of [
    { when: "it is committed", change: { commitIndex: 6 }, outcome: "done" },
    {
      when: "another entry took its place",
      change: { commitIndex: 6, termAt: () => 2 },
      outcome: "NOT_LEADER",
    },
    {
      when: "its place is compacted",
      change: { commitIndex: 6, termAt: () => null },
      outcome: "OUTCOME_UNKNOWN",
    },
    { when: "the leader is deposed", change: { isLeader: false }, outcome: "OUTCOME_UNKNOWN" },
  ])
    it(`answers an appended change with ${outcome} when ${when}`, () => {
      const leader = new Leader();
      expect(leader.remove("c")).to.equal("changeMembership");
      leader.members.appended(logIndex(6), term(1));
      expect(leader.turn()).to.equal("");
      expect(leader.turn(change)).to.equal(outcome);
    });

  it("redirects the changes that were not appended when it is deposed", () => {
    const leader = new Leader();
    leader.remove("c");
    expect(leader.remove("b")).to.equal("");
    expect(leader.turn({ isLeader: false, configurationIndex: 6 })).to.equal("NOT_LEADER, NOT_LEADER");
    expect(leader.list()).to.equal("NOT_LEADER");
  });

  for (const { reason, next } of [
    { reason: "changeInFlight", next: "changeMembership" },
    { reason: "termNotCommitted", next: "changeMembership" },
    { reason: "noDataVoter", next: "QUORUM_AT_RISK" },
    { reason: "notLeader", next: "NOT_LEADER" },
  ] as const)
    it(`follows the core's refusal ${reason} with ${next}`, () => {
      const leader = new Leader();
      leader.remove("c");
      expect(leader.refuse("transferLeadership", "expired"), "another command").to.equal(false);
      expect(leader.refuse("changeMembership", reason)).to.equal(true);
      expect(leader.refuse("changeMembership", reason), "a second time").to.equal(false);
      expect(leader.tick(0)).to.equal(next);
    });

  for (const { reason, ofTransfer, ofRemoval } of [
    { reason: "expired", ofTransfer: "TRANSFER_FAILED", ofRemoval: "changeMembership" },
    { reason: "notLeader", ofTransfer: "NOT_LEADER", ofRemoval: "NOT_LEADER" },
  ] as const) {
    it(`answers a transfer that ends as ${reason} with ${ofTransfer}`, () => {
      const leader = new Leader();
      leader.transfer(null);
      expect(leader.refuse("changeMembership", reason)).to.equal(false);
      leader.refuse("transferLeadership", reason);
      expect(leader.tick(0)).to.equal(ofTransfer);
    });

    it(`continues its own removal with ${ofRemoval} if the transfer ends as ${reason}`, () => {
      const leader = new Leader();
      expect(leader.remove("a")).to.equal("transferLeadership");
      leader.refuse("transferLeadership", reason);
      expect(leader.tick(0)).to.equal(ofRemoval);
    });
  }

  it("leaves its own removal to its successor", () => {
    const leader = new Leader();
    leader.remove("a");
    expect(leader.turn({ isLeader: false })).to.equal("NOT_LEADER");
  });

  it("answers a transfer once it knows the outcome and the leader", () => {
    const leader = new Leader();
    expect(leader.transfer("a")).to.equal("done");
    expect(leader.transfer("x")).to.equal("MEMBER_NOT_FOUND");
    expect(leader.transfer("b")).to.equal("transferLeadership");
    leader.knowsLeader = false;
    expect(leader.turn({ isLeader: false })).to.equal("");
    leader.knowsLeader = true;
    expect(leader.turn()).to.equal("done");
  });

  it("holds lists and changes back until the configuration is committed (C8)", () => {
    const leader = new Leader();
    leader.turn({ configurationIndex: 6 });
    expect(leader.list()).to.equal("");
    expect(leader.remove("c")).to.equal("");
    expect(leader.tick(0)).to.equal("");
    expect(leader.turn({ commitIndex: 6 })).to.equal("done");
    // A change that had to wait is tried again every 100 ms.

    expect(leader.tick(100)).to.equal("changeMembership");
    expect(leader.reportedCommits).to.deep.equal([false, true]);
  });

  it("refuses a transfer, a list and a queued change at their deadline", () => {
    const leader = new Leader();
    leader.turn({ configurationIndex: 6 });
    expect(leader.transfer("b")).to.equal("transferLeadership");
    expect(leader.list()).to.equal("");
    expect(leader.remove("c")).to.equal("");
    expect(leader.tick(999)).to.equal("");
    expect(leader.tick(1_000)).to.equal("UNAVAILABLE, UNAVAILABLE, UNAVAILABLE");
    expect(leader.tick(2_000)).to.equal("");
  });

  it("does not know the outcome of a begun change at its deadline", () => {
    const leader = new Leader();
    leader.remove("c");
    expect(leader.tick(1_000)).to.equal("OUTCOME_UNKNOWN");
  });

  it("knows at a stop that a change failed only if it was not appended", () => {
    const leader = new Leader();
    leader.remove("c");
    leader.members.abandon();
    expect(leader.turn()).to.equal("UNAVAILABLE");

    leader.remove("c");
    leader.remove("b");
    leader.members.appended(logIndex(6), term(1));
    leader.members.abandon();
    expect(leader.turn()).to.equal("UNAVAILABLE, OUTCOME_UNKNOWN");
  });

  it("binds an added member once, and without a deadline", () => {
    // To "bind" is to record the id of the server that answers at an added member's address.
    const leader = new Leader({ unstarted: "d" });
    leader.turn({ configurationIndex: 6 });
    expect(leader.tick(0)).to.equal("");
    expect(leader.tick(100)).to.equal("");
    expect(leader.turn({ commitIndex: 6 })).to.equal("");
    expect(leader.tick(200)).to.equal("changeMembership");
    expect(leader.tick(1e9)).to.equal("");
    leader.members.appended(logIndex(7), term(1));
    expect(leader.turn({ commitIndex: 7 })).to.equal("");
  });

  it("changes the leases only if they differ and the log's format allows them (R19)", () => {
    const leader = new Leader();
    const lease = { electionTimeoutMicros: 1, marginPercent: 10 };
    leader.logFormat = 2;
    leader.members.setLeases(null, leader.requester);
    leader.members.setLeases(lease, leader.requester);
    leader.logFormat = 3;
    leader.members.setLeases(lease, leader.requester);
    expect(leader.turn()).to.equal("done, UNAVAILABLE, changeLease");
  });

  it("turns the leases off whatever the log's format is (R19)", () => {
    const leader = new Leader({}, { electionTimeoutMicros: 1, marginPercent: 10 });
    leader.logFormat = 2;
    leader.members.setLeases(null, leader.requester);
    expect(leader.turn()).to.equal("changeLease");
  });
});
