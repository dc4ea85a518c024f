// A leader's lease rests on promises: a follower that answers a heartbeat promises not to elect another leader for one
// election timeout. The lease settings are part of the configuration, and so are replicated through the log.
import { expect } from "chai";
import { serverId } from "../../dist/core/index.js";
import { Cluster, ELECTION_TICKS, HEARTBEAT_TICKS, configurationOf } from "./support/cluster.js";
import { TICK_MICROS } from "./support/server.js";

const TIMEOUT_MICROS = ELECTION_TICKS * TICK_MICROS;
const LEASE = { electionTimeoutMicros: TIMEOUT_MICROS, marginPercent: 25 };

/** Returns a cluster of a, b and c, in which a leads and holds a lease. */
function withLease(): Cluster {
  const cluster = new Cluster(["a", "b", "c"], {
    configuration: { ...configurationOf(["a", "b", "c"]), lease: LEASE },
  });
  cluster.outwaitPromises();
  cluster.elect("a");
  cluster.round(2 * HEARTBEAT_TICKS);
  return cluster;
}

describe("leases (thesis §6.4.1, R19)", () => {
  it("a leader answers reads without asking anyone, until its lease ends", () => {
    const cluster = withLease();
    const a = cluster.get("a");
    cluster.network = [];
    a.step({ kind: "read", readId: 1 });
    expect(cluster.network).to.deep.equal([]);
    const [grant] = a.grants;
    expect(grant?.leaseEndMicros).to.equal(a.status.leaseEndMicros);
    if (grant === undefined) return;
    expect(a.raft.leaseHolds(grant, (grant.leaseEndMicros ?? 0) - 1)).to.equal(true);
    expect(
      a.raft.leaseHolds(grant, grant.leaseEndMicros ?? 0),
      "the reply is checked against the end",
    ).to.equal(false);
  });

  it("readByMajority waits for a majority even under a valid lease, and is rejected without one", () => {
    const cluster = withLease();
    const a = cluster.get("a");
    a.step({ kind: "read", readId: 1 });
    a.grants.length = 0;
    expect(a.status.leaseEndMicros).to.be.above(a.nowMicros);
    a.step({ kind: "readByMajority", readId: 1 }, { kind: "read", readId: 2 });
    expect(a.grants.map(({ readId }) => readId)).to.deep.equal([2]);
    cluster.settle();
    expect(a.grants.map(({ readId, leaseEndMicros }) => [readId, leaseEndMicros]).at(-1)).to.deep.equal([
      1,
      null,
    ]);
    a.step({ kind: "readByMajority", readId: 3 });
    cluster.isolate("a");
    cluster.round(2 * ELECTION_TICKS);
    expect(a.rejected).to.deep.equal([{ kind: "read", readId: 3, reason: "leadershipLost", leader: null }]);
    a.step({ kind: "readByMajority", readId: 4 });
    expect(a.rejected.at(-1)).to.include({ readId: 4, reason: "noLeader" });
  });

  it("leaseHolds is false once leases are disabled or shortened, and during a membership change (R8)", () => {
    const changes = [
      { kind: "changeLease", lease: null },
      { kind: "changeLease", lease: { ...LEASE, electionTimeoutMicros: 1 } },
      {
        kind: "changeMembership",
        change: { joint: "auto", members: [{ kind: "remove", id: serverId("c") }] },
      },
    ] as const;
    for (const change of changes) {
      const cluster = withLease();
      const a = cluster.get("a");
      a.step({ kind: "read", readId: 1 });
      const [grant] = a.grants;
      if (grant === undefined) throw new Error("the lease granted nothing");
      expect(a.raft.leaseHolds(grant, a.nowMicros)).to.equal(true);
      a.step(change);
      expect(a.raft.leaseHolds(grant, a.nowMicros), JSON.stringify(change)).to.equal(false);
      cluster.settle();
      const isMembers = change.kind === "changeMembership";
      expect(a.raft.leaseHolds(grant, a.nowMicros), `${JSON.stringify(change)} committed`).to.equal(
        isMembers,
      );
    }
  });

  it("a lease starts when the heartbeat was sent, not when it was answered, and ends a margin early", () => {
    const cluster = withLease();
    const a = cluster.get("a");
    while (cluster.network.length === 0) cluster.tick("a");
    const sentMicros = a.nowMicros;
    while (cluster.deliver(({ kind }) => kind === "heartbeatRequest"));
    a.nowMicros += 3 * TICK_MICROS;
    cluster.settle();
    expect(a.status.leaseEndMicros).to.equal(sentMicros + (TIMEOUT_MICROS * 75) / 100);
  });

  it("reads go back to a confirmation round once the lease has ended", () => {
    const cluster = withLease();
    const a = cluster.get("a");
    a.nowMicros += TIMEOUT_MICROS;
    a.step({ kind: "read", readId: 1 });
    expect(a.grants).to.deep.equal([]);
    cluster.settle();
    expect(a.grants.map(({ readId }) => readId)).to.deep.equal([1]);
  });

  it("an idle leader keeps renewing its lease, even if its whole log is compacted", () => {
    const cluster = withLease();
    const a = cluster.get("a");
    a.compact(a.status.lastIndex);
    cluster.round(2 * ELECTION_TICKS);
    expect(a.status.leaseEndMicros).to.be.above(a.nowMicros);
  });

  it("a follower that heard the leader neither votes for another nor campaigns while its promise lasts", () => {
    const cluster = withLease();
    const b = cluster.get("b");
    const until = b.status.promisedUntilMicros;
    cluster.isolate("a");
    for (const name of ["b", "c"]) {
      // Ticks that come too fast: a broken timer must not break the promise.
      for (let count = 0; count < 5 * ELECTION_TICKS; count += 1) {
        const server = cluster.get(name);
        server.step({ kind: "tick" });
        server.nowMicros -= TICK_MICROS;
      }
      expect(cluster.get(name).status.role, name).to.equal("follower");
    }
    expect(b.status.promisedUntilMicros).to.equal(until);
    cluster.until("b or c leads", () => cluster.leader !== null && cluster.leader.id !== serverId("a"));
    expect(b.nowMicros).to.be.at.least(until);
  });

  it("the lease ends when a leadership transfer starts, and is not renewed in that term", () => {
    const cluster = withLease();
    const a = cluster.get("a");
    a.step({ kind: "read", readId: 1 });
    const [grant] = a.grants;
    cluster.cut("a", "b");
    a.step({ kind: "transferLeadership", to: serverId("b") });
    expect(a.status.leaseEndMicros).to.equal(null);
    if (grant !== undefined) expect(a.raft.leaseHolds(grant, a.nowMicros)).to.equal(false);
    cluster.round(ELECTION_TICKS);
    expect(a.status.transfer).to.equal(null);
    expect(a.status.role).to.equal("leader");
    cluster.mend();
    cluster.round(2 * HEARTBEAT_TICKS);
    expect(a.status.leaseEndMicros, "still the same term").to.equal(null);
  });

  it("a restarted server refuses to vote for one election timeout, as it may have made a promise (R8)", () => {
    const cluster = withLease();
    cluster.crash("b");
    const b = cluster.restart("b");
    b.nowMicros = 5_000_000;
    cluster.cut("a", "b");
    cluster.cut("a", "c");
    b.step({ kind: "tick" });
    expect(b.status.promisedUntilMicros).to.equal(b.nowMicros + TIMEOUT_MICROS);
    cluster.timeout("c");
    cluster.settle();
    expect(cluster.get("c").status.role).not.to.equal("leader");
    cluster.tick("b", ELECTION_TICKS - 1);
    expect(b.status.role).to.equal("follower");
  });

  it("changeLease enables the lease once committed, disables it at once, and refuses bad settings", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.cut("a", "c");
    a.step({ kind: "changeLease", lease: LEASE });
    expect(a.status.leaseEndMicros, "the entry is not committed").to.equal(null);
    cluster.settle();
    cluster.round(2 * HEARTBEAT_TICKS);
    expect(a.status.leaseEndMicros, "b has it").to.be.a("number");
    a.step({ kind: "changeLease", lease: null });
    expect(a.status.leaseEndMicros).to.equal(null);
    cluster.settle();
    a.step({ kind: "changeLease", lease: { electionTimeoutMicros: 0, marginPercent: 10 } });
    expect(a.refused.map(({ reason }) => reason)).to.deep.equal(["badLease"]);
  });

  it("a follower's answers do not extend the lease until it has the lease settings on disk (R8)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.heldDisks.add("c");
    a.step({ kind: "changeLease", lease: LEASE });
    cluster.settle();
    expect(cluster.get("c").status.configuration.lease).to.deep.equal(LEASE);
    cluster.round(2 * HEARTBEAT_TICKS);
    const end = a.status.leaseEndMicros;
    expect(end).to.be.a("number");
    cluster.cut("b", "a");
    cluster.round(2 * HEARTBEAT_TICKS);
    expect(a.status.leaseEndMicros, "c answers, and does not prolong it").to.equal(end);
    cluster.heldDisks.clear();
    cluster.round(2 * HEARTBEAT_TICKS);
    expect(a.status.leaseEndMicros).to.be.above(end ?? Infinity);
  });

  it("a promise made under a shorter lease duration does not count after the duration is raised", () => {
    const cluster = withLease();
    const a = cluster.get("a");
    while (cluster.network.length === 0) cluster.tick("a");
    const sentMicros = a.nowMicros;
    // Both followers promise under the old settings. Their answers are delayed until the new settings are committed.
    while (cluster.deliver(({ kind }) => kind === "heartbeatRequest"));
    const answers = cluster.network;
    expect(answers.map(({ message }) => message.kind)).to.deep.equal([
      "heartbeatResponse",
      "heartbeatResponse",
    ]);
    cluster.network = [];
    a.step({ kind: "changeLease", lease: { ...LEASE, electionTimeoutMicros: 10 * TIMEOUT_MICROS } });
    cluster.settle();
    cluster.network = answers;
    cluster.settle();
    expect(a.status.commitIndex).to.equal(a.status.lastIndex);
    expect(a.status.leaseEndMicros).to.equal(null);
    cluster.settle();
    cluster.round(2 * HEARTBEAT_TICKS);
    expect(a.status.leaseEndMicros).to.be.above(sentMicros + 7 * TIMEOUT_MICROS);
    expect(cluster.get("b").status.promisedUntilMicros).to.be.above(a.status.leaseEndMicros ?? Infinity);
  });

  it("a heartbeat asks for no promise (sentMicros is 0) until the follower has synced the lease settings", () => {
    const cluster = withLease();
    const a = cluster.get("a");
    cluster.heldDisks.add("c");
    a.step({ kind: "changeLease", lease: { ...LEASE, electionTimeoutMicros: 2 * TIMEOUT_MICROS } });
    cluster.settle();
    cluster.network = [];
    while (cluster.network.length === 0) cluster.tick("a");
    const asked = cluster.network.flatMap(({ message }) =>
      message.kind === "heartbeatRequest" ? [[message.to, message.sentMicros > 0]] : [],
    );
    expect(asked).to.have.deep.members([
      [serverId("b"), true],
      [serverId("c"), false],
    ]);
  });

  it("a follower keeps its promise when the lease is shortened or disabled", () => {
    const cluster = withLease();
    const b = cluster.get("b");
    const until = b.status.promisedUntilMicros;
    cluster.get("a").step({ kind: "changeLease", lease: { electionTimeoutMicros: 1000, marginPercent: 25 } });
    cluster.settle();
    cluster.get("a").step({ kind: "changeLease", lease: null });
    cluster.settle();
    expect(b.status.promisedUntilMicros).to.be.at.least(until);
  });

  it("a server that is stepped without a clock makes no promise", () => {
    const cluster = withLease();
    const b = cluster.get("b");
    cluster.crash("b");
    const restarted = cluster.restart("b");
    restarted.raft.step({
      kind: "receive",
      message: {
        kind: "heartbeatRequest",
        from: serverId("a"),
        to: b.id,
        term: b.status.currentTerm,
        commitIndex: b.status.commitIndex,
        readRound: 0,
        sentMicros: 77,
        dataDurableIndex: b.status.commitIndex,
      },
    });
    expect(restarted.raft.ready()?.sendNow).to.deep.equal([
      { kind: "heartbeatResponse", from: "b", to: "a", term: 1, readRound: 0, sentMicros: 0 },
    ]);
  });
});
