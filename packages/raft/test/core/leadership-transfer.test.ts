import { expect } from "chai";
import { logIndex, serverId, term } from "../../dist/core/index.js";
import { Cluster, ELECTION_TICKS, HEARTBEAT_TICKS, configurationOf } from "./support/cluster.js";

/** Asks server `from` to transfer leadership. If `to` is null, the core picks the target. */
const transfer = (cluster: Cluster, from: string, to: string | null): void =>
  cluster.get(from).step({ kind: "transferLeadership", to: to === null ? null : serverId(to) });

describe("leadership transfer (thesis §3.10, R20)", () => {
  it("an up-to-date target takes over at once, although the voters still hear the leader (R4)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    transfer(cluster, "a", "b");
    cluster.settle();
    expect(cluster.leader?.id).to.equal("b");
    expect(cluster.get("b").status.currentTerm).to.equal(2);
    expect(cluster.get("a").refused).to.deep.equal([]);
  });

  it("repeated transfers without a target reach every voter, instead of alternating between two (W12)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.settle();
    for (const next of ["b", "c", "a"]) {
      transfer(cluster, cluster.leader?.id ?? "", null);
      cluster.settle();
      expect(cluster.leader?.id).to.equal(next);
    }
  });

  it("a target that lags is brought up to date first", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.heldDisks.add("b");
    cluster.propose("a", "x");
    cluster.settle();
    transfer(cluster, "a", "b");
    cluster.settle();
    expect(cluster.leader?.id).to.equal("a");
    cluster.heldDisks.clear();
    cluster.settle();
    expect(cluster.leader?.id).to.equal("b");
    expect(cluster.get("b").applied).to.deep.equal(["", "x", ""]);
  });

  it("proposals are refused during a transfer", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    transfer(cluster, "a", "b");
    cluster.propose("a", "x");
    expect(a.rejected.map(({ reason }) => reason)).to.deep.equal(["transferring"]);
    expect(a.status.lastIndex).to.equal(1);
  });

  it("membership changes are refused during a transfer, so the log does not grow", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.settle();
    transfer(cluster, "a", "b");
    const { lastIndex } = a.status;
    const change = { members: [{ kind: "demote", id: serverId("c") }], joint: "auto" } as const;
    a.step({ kind: "changeMembership", change });
    expect(a.refused.map(({ reason }) => reason)).to.deep.equal(["changeInFlight"]);
    expect(a.status.lastIndex).to.equal(lastIndex);
    cluster.settle();
    expect(cluster.leader?.id).to.equal("b");
  });

  it("a transfer expires after one election timeout, and the leader accepts proposals again", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.cut("a", "b");
    transfer(cluster, "a", "b");
    cluster.round(ELECTION_TICKS - 1);
    expect(a.status.transfer?.to).to.equal("b");
    cluster.round();
    expect(a.status.transfer).to.equal(null);
    expect(a.refused).to.deep.equal([{ command: "transferLeadership", reason: "expired", leader: "a" }]);
    cluster.propose("a", "x");
    cluster.settle();
    expect(a.applied.at(-1)).to.equal("x");
  });

  it("TimeoutNow is ignored if its term is old, its last index differs, or its sender is not the leader", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.cut("a", "b");
    transfer(cluster, "a", "b");
    const stale = cluster.network.map(({ message }) => message).find(({ kind }) => kind === "timeoutNow");
    expect(stale).to.deep.equal({ kind: "timeoutNow", from: "a", to: "b", term: 1, lastLogIndex: 1 });
    cluster.network = [];
    cluster.mend();
    cluster.round(ELECTION_TICKS);
    cluster.propose("a", "x");
    cluster.settle();
    const b = cluster.get("b");
    if (stale?.kind === "timeoutNow") {
      b.step({ kind: "receive", message: stale });
      expect(b.status.role, "the log went on").to.equal("follower");
      b.step({ kind: "receive", message: { ...stale, lastLogIndex: logIndex(2), from: serverId("c") } });
      expect(b.status.role, "not from the leader").to.equal("follower");
      b.step({ kind: "receive", message: { ...stale, lastLogIndex: logIndex(2), term: term(0) } });
      expect(b.status.role, "of an earlier term").to.equal("follower");
      b.step({ kind: "receive", message: { ...stale, lastLogIndex: logIndex(2) } });
      expect(b.status.role).to.equal("candidate");
    }
  });

  it("a transfer ends when the leader steps down for another reason (hashicorp/raft #696)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.isolate("a");
    transfer(cluster, "a", "b");
    cluster.until("c or b leads", () => cluster.leader !== null && cluster.leader.id !== a.id);
    expect(a.status.transfer).to.equal(null);
    cluster.mend();
    cluster.round(HEARTBEAT_TICKS);
    expect(a.status.leader).to.equal(cluster.leader?.id);
  });

  it("a transfer to another target is refused while one is under way", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.isolate("b");
    for (const target of ["b", "b", "c"]) transfer(cluster, "a", target);
    expect(a.refused.map(({ reason }) => reason)).to.deep.equal(["inProgress"]);
  });

  it("a transfer is refused on a follower, or if the target is not another voter with data", () => {
    const cluster = new Cluster(["a", "b", "w", "l"], {
      configuration: configurationOf(["a", "b", "w"], { learners: ["l"], witnesses: ["w"] }),
    });
    const a = cluster.elect("a");
    for (const target of ["l", "w", "a", "nobody"]) transfer(cluster, "a", target);
    expect(a.refused.map(({ reason }) => reason)).to.deep.equal([
      "noTarget",
      "noTarget",
      "noTarget",
      "noTarget",
    ]);
    transfer(cluster, "b", "a");
    expect(cluster.get("b").refused).to.deep.equal([
      { command: "transferLeadership", reason: "notLeader", leader: "a" },
    ]);
    transfer(cluster, "a", null);
    expect(a.status.transfer?.to).to.equal("b");
  });

  it("a transfer without a target picks the most up-to-date voter", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.cut("a", "b");
    cluster.propose("a", "x");
    cluster.settle();
    transfer(cluster, "a", null);
    cluster.settle();
    expect(cluster.leader?.id).to.equal("c");
  });
});
