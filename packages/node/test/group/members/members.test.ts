import { expect } from "chai";
import { MEMBERS_MAX } from "@raftkv/protocol";
import type { LeaderHint } from "@raftkv/protocol";
import { logIndex, serverId, term } from "raft-ts";
import type { Configuration, MemberEntry, ProgressState, Raft, RaftEvent, ServerId } from "raft-ts";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import type { RequestRefusal } from "../../../dist/base/refusals.js";
import { Members } from "../../../dist/group/members/members.js";
import type { Answered } from "../../../dist/group/members/view.js";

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

/** A Raft core of n1 that only records its steps. `state`, `recentlyActive` and `lag` apply to every other member. */
class FakeRaft {
  isLeader = true;
  commitIndex = logIndex(5);
  configurationIndex = logIndex(5);
  configuration: Configuration;
  state: ProgressState = "replicate";
  recentlyActive = true;
  lastIndex = 10;
  /** The number of entries by which the other members lag. */
  lag = 0;
  readonly steps: RaftEvent<LogProposal>[] = [];

  constructor(members: readonly MemberEntry[], learners: readonly ServerId[] = []) {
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
    const { configuration, lag, lastIndex, recentlyActive, state } = this;
    const others = [...configuration.voters, ...configuration.learners].filter((id) => id !== N1);
    return {
      configuration,
      id: N1,
      lastIndex: logIndex(lastIndex),
      role: this.isLeader ? "leader" : "follower",
      leader: N1,
      progress: others.map((id) => ({ id, state, matchIndex: logIndex(lastIndex - lag), recentlyActive })),
    };
  }

  termAt() {
    return term(1);
  }
}

/** Returns n2's handshake, as received from this peer address. */
const n2At = (peer: string): Answered => ({ id: N2, peer, client: "127.0.0.1:7402" });

/**
 * Builds `Members` over a fake core.
 * @param formats `inForce` is the current log format, or null while it may change. `met` is the newest that the peers
 * support.
 * @param answered the server that answered at each member's address, by the member's name.
 */
function membersOver(
  raft: FakeRaft,
  formats: { inForce: number | null; met: number } = { inForce: 1, met: 1 },
  answered: ReadonlyMap<string, Answered> = new Map(),
  { isAuto = false, reaches = true } = {},
): Members {
  return new Members({
    raft: raft as unknown as Raft<LogProposal>,
    step: (event) => raft.steps.push(event),
    leader: () => LEADER,
    logFormat: () => formats.inForce,
    formatOfAll: () => formats.met,
    places: {
      entries: () => [],
      member: () => null,
      answered: (name) => answered.get(name) ?? null,
      successorOf: () => null,
      runsWithAuto: () => isAuto,
      runsAt: () => null,
      logFormatOf: () => formats.met,
    },
    reaches: () => reaches,
    replaceAfterTicks: null,
    onReplacing: () => undefined,
    onConfiguration: () => undefined,
  });
}

/** Makes a request, and returns its immediate outcome: "done", an error code, or "nothing yet". */
function outcomeOf(ask: (requester: Parameters<Members["change"]>[1]) => void): string {
  let said = "nothing yet";
  ask({
    expiresAtMs: Number.POSITIVE_INFINITY,
    done: () => (said = "done"),
    refused: ({ code }) => (said = code),
  });
  return said;
}

describe("Members", () => {
  const bindCount = (raft: FakeRaft): number =>
    raft.steps.filter(
      (step) => step.kind === "changeMembership" && step.change.members[0]?.kind === "addLearner",
    ).length;

  it("binds a new member's server again if the first binding was truncated (R21)", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", null, { willVote: true })]);
    const members = membersOver(raft, undefined, new Map([["n2", n2At("127.0.0.1:7502")]]));
    members.tick(1_000);
    expect(bindCount(raft)).to.equal(1);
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
    const members = membersOver(raft, undefined, answered);
    members.tick(1_000);
    expect(raft.steps).to.deep.equal([]);
    answered.set("n2", n2At("127.0.0.1:7592"));
    members.tick(2_000);
    expect(bindCount(raft)).to.equal(1);
  });

  it("binds no server that lacks the current log format, and none while the format may change", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", null)]);
    const formats: { inForce: number | null; met: number } = { inForce: 2, met: 1 };
    const members = membersOver(raft, formats, new Map([["n2", n2At("127.0.0.1:7502")]]));
    members.tick(1_000);
    formats.met = 2;
    formats.inForce = null;
    members.tick(2_000);
    expect(raft.steps).to.deep.equal([]);
    formats.inForce = 2;
    members.tick(3_000);
    expect(bindCount(raft)).to.equal(1);
  });

  it("does not promote a learner in the probe or snapshot state, even with force (R22)", () => {
    for (const state of ["probe", "snapshot", "replicate"] as const) {
      const raft = new FakeRaft([entry("n1", N1), entry("n2", N2, { willVote: true })], [N2]);
      raft.state = state;
      const members = membersOver(raft);
      for (let nowMs = 1_000; nowMs < 3_000 && raft.steps.length === 0; nowMs += 100) members.tick(nowMs);
      expect(raft.steps.length, `by itself, ${state}`).to.equal(state === "replicate" ? 1 : 0);
      if (state === "replicate") continue;
      const promote = { kind: "promote", name: "n2", force: true } as const;
      expect(outcomeOf((requester) => members.change(promote, requester))).to.equal("MEMBER_LAGS");
    }
  });

  // The leader checks every 100 ms, or 10 entries. A learner is promoted after 5 checks at which it has the entries of
  // the check before, or after 50 at which it is merely near.
  it("promotes a learner with a constant small lag, though later than one that keeps up (R22)", () => {
    const votesAfterMs = (lag: number): number => {
      const raft = new FakeRaft([entry("n1", N1), entry("n2", N2, { willVote: true })], [N2]);
      raft.lag = lag;
      const members = membersOver(raft);
      let nowMs = 0;
      // The log grows by one entry every 10 ms.
      for (; nowMs < 60_000 && raft.steps.length === 0; nowMs += 10) {
        raft.lastIndex += 1;
        members.tick(nowMs);
      }
      return nowMs;
    };
    expect(votesAfterMs(5)).to.be.below(1_000);
    expect(votesAfterMs(20)).to.be.within(4_000, 10_000);
    expect(votesAfterMs(2_000), "it lacks too much").to.equal(60_000);
  });

  it("refuses a transfer to a silent member, which would block writes for an election timeout (R20)", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", N2)]);
    raft.recentlyActive = false;
    const members = membersOver(raft);
    expect(outcomeOf((requester) => members.transfer("n2", requester))).to.equal("TRANSFER_FAILED");
    expect(raft.steps).to.deep.equal([]);
  });

  it("refuses a member beyond MEMBERS_MAX with TOO_LARGE, but accepts a repeated add (C7)", () => {
    const all = Array.from({ length: MEMBERS_MAX }, (_, at) => entry(`n${at + 1}`, at === 0 ? N1 : null));
    const add = (raft: FakeRaft, name: string) => {
      let said: Partial<RequestRefusal> | null = null;
      membersOver(raft).change(
        { kind: "add", name, peer: `127.0.0.1:750${name.slice(1)}`, witness: false, learnerOnly: true },
        {
          expiresAtMs: Number.POSITIVE_INFINITY,
          done: () => undefined,
          refused: (refusal) => (said = refusal),
        },
      );
      return { said, steps: raft.steps.length };
    };
    const full = add(new FakeRaft(all), "n99");
    expect(full.said).to.include({ code: "TOO_LARGE", limit: MEMBERS_MAX });
    expect(full.steps).to.equal(0);
    expect(add(new FakeRaft(all), "n2")).to.deep.equal({ said: null, steps: 0 });
    expect(add(new FakeRaft(all.slice(1)), "n99")).to.deep.equal({ said: null, steps: 1 });
  });

  it("refuses a repeated add with MEMBER_EXISTS if its learnerOnly differs", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", null), entry("n3", null, { willVote: true })]);
    const members = membersOver(raft);
    const add = (name: string, learnerOnly: boolean): string =>
      outcomeOf((requester) =>
        members.change(
          { kind: "add", name, peer: `127.0.0.1:750${name.slice(1)}`, witness: false, learnerOnly },
          requester,
        ),
      );
    expect(add("n2", true)).to.equal("done");
    expect(add("n2", false)).to.equal("MEMBER_EXISTS");
    expect(add("n3", false)).to.equal("done");
    expect(add("n3", true)).to.equal("MEMBER_EXISTS");
  });

  const ADD_N3 = {
    kind: "add",
    name: "n3",
    peer: "127.0.0.1:7503",
    witness: false,
    learnerOnly: true,
  } as const;

  it("reports OUTCOME_UNKNOWN at a stop only for the change that is in the log (C1)", () => {
    const outcomesAtStop = (isAppended: boolean): string[] => {
      const members = membersOver(new FakeRaft([entry("n1", N1), entry("n2", N2)]));
      const outcomes: string[] = [];
      for (const name of ["active", "queued"]) {
        members.change(ADD_N3, {
          expiresAtMs: Infinity,
          done: () => outcomes.push(`${name} done`),
          refused: ({ code }) => outcomes.push(`${name} ${code}`),
        });
      }
      if (isAppended) members.appended(logIndex(6), term(1));
      members.abandon();
      return outcomes;
    };
    expect(outcomesAtStop(false)).to.deep.equal(["queued UNAVAILABLE", "active UNAVAILABLE"]);
    expect(outcomesAtStop(true)).to.deep.equal(["queued UNAVAILABLE", "active OUTCOME_UNKNOWN"]);
  });

  it("queues a change behind an uncommitted one on the leader, but redirects it on a follower (R21)", () => {
    const said = [true, false].map((isLeader) => {
      const raft = new FakeRaft([entry("n1", N1), entry("n2", N2)]);
      [raft.isLeader, raft.configurationIndex] = [isLeader, logIndex(6)];
      return outcomeOf((requester) => membersOver(raft).change(ADD_N3, requester));
    });
    expect(said).to.deep.equal(["nothing yet", "NOT_LEADER"]);
  });

  it("lists a member's liveness and lag only on the leader", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", N2)]);
    expect(membersOver(raft).list()[1]).to.include({ alive: true, lag: 0 });
    raft.isLeader = false;
    expect(membersOver(raft).list()[1]).to.include({ alive: null, lag: null });
  });

  it("recommends `member replace` to an empty server only if the leader lacks --auto (R30)", () => {
    const raft = new FakeRaft([entry("n1", N1), entry("n2", N2)], [N2]);
    const why = (isAuto: boolean) =>
      membersOver(raft, undefined, undefined, { isAuto, reaches: false }).whyNotReplaced("n2", false);
    expect(why(true)).to.equal(null);
    expect(why(false)).to.contain("`raftkv member replace n2`");
  });
});
