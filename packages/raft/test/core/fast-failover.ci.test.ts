// Fast failover: a follower whose connection to the leader drops campaigns after a few ticks, instead of waiting for
// the election timeout.
import { expect } from "chai";
import { PRIORITY_MAX, serverId } from "../../dist/core/index.js";
import { Cluster, ELECTION_TICKS, configurationOf } from "./support/cluster.js";
import { TICK_MICROS } from "./support/server.js";

/** An election timeout that leaves time for several quick campaigns. */
const TIMEOUT_TICKS = 50;

/** Reports to server `name` that its connection from `peer` has dropped. */
const loseConnection = (cluster: Cluster, name: string, peer = "a"): void =>
  cluster.get(name).step({ kind: "connectionLost", peer: serverId(peer) });

/** Makes b and c candidates of one term. If there are five servers, d votes for b and e votes for c. */
function splitVote(cluster: Cluster): void {
  // With their disks paused, both become candidates before either sends a vote request.
  for (const name of ["b", "c"]) {
    cluster.heldDisks.add(name);
    while (cluster.get(name).status.role === "follower") cluster.tick(name, 1);
  }
  cluster.settle();
  for (const candidate of [cluster.get("b"), cluster.get("c")]) {
    expect(candidate.status.role).to.equal("candidate");
    candidate.persist(candidate.pending.length);
  }
  cluster.deliver(({ from, to }) => from === serverId("b") && to === serverId("d"));
  cluster.deliver(({ from, to }) => from === serverId("c") && to === serverId("e"));
  cluster.heldDisks.clear();
  cluster.settle();
  expect(cluster.leader, "votes were split").to.equal(null);
}

/** For 20 seeds: crashes the leader a, splits the vote, and expects a leader before one timeout has passed. */
function expectSplitVoteToEnd(names: readonly string[], { seesDrop }: { seesDrop: boolean }): void {
  for (let seed = 1; seed <= 20; seed += 1) {
    const cluster = new Cluster(names, {
      options: { electionTimeoutTicks: TIMEOUT_TICKS },
      optionsOf: { b: { seed }, c: { seed: seed + 200 } },
    });
    cluster.elect("a");
    cluster.crash("a");
    if (seesDrop) for (const follower of names.slice(1)) loseConnection(cluster, follower);
    splitVote(cluster);
    cluster.round(TIMEOUT_TICKS - 1);
    expect(cluster.leader, `seed ${seed}`).not.to.equal(null);
  }
}

describe("fast failover (R4)", () => {
  it("followers that see the leader's connection drop elect another within a few ticks", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.crash("a");
    loseConnection(cluster, "b");
    loseConnection(cluster, "c");
    cluster.round(4);
    expect(cluster.leader).not.to.equal(null);
    expect(cluster.leader?.id).not.to.equal("a");
  });

  it("a follower soon retries a pre-vote that failed because the other had not seen the drop yet", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    // c misses an entry, so only b can win.
    cluster.cut("a", "c");
    cluster.propose("a", "x");
    cluster.settle();
    cluster.crash("a");
    cluster.mend();
    loseConnection(cluster, "b");
    for (let ticks = 0; cluster.get("b").status.role === "follower" && ticks < 10; ticks += 1) {
      cluster.tick("b", 1);
      cluster.settle();
    }
    expect(cluster.get("b").status.role, "c still hears its leader").to.equal("preCandidate");
    loseConnection(cluster, "c");
    cluster.round(ELECTION_TICKS - 1);
    expect(cluster.leader?.id).to.equal("b");
  });

  it("a split vote among 3 ends within one timeout, after a drop", () => {
    expectSplitVoteToEnd(["a", "b", "c"], { seesDrop: true });
  });

  it("a split vote among 5 ends within one timeout, after a drop", () => {
    expectSplitVoteToEnd(["a", "b", "c", "d", "e"], { seesDrop: true });
  });

  it("a split vote among 3 ends within one timeout, after silence", () => {
    expectSplitVoteToEnd(["a", "b", "c"], { seesDrop: false });
  });

  it("a false connectionLost changes neither the leader nor the term", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    loseConnection(cluster, "b");
    cluster.tick("b", 4);
    expect(cluster.get("b").status.role).to.equal("preCandidate");
    cluster.round(3 * ELECTION_TICKS);
    expect(cluster.leader?.id).to.equal("a");
    expect(cluster.get("a").status.currentTerm).to.equal(1);
  });

  it("the leader's next message restores the normal election timeout", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    loseConnection(cluster, "b");
    expect(cluster.get("b").status.electionTimeoutTicks).to.be.below(ELECTION_TICKS);
    cluster.round(2);
    expect(cluster.get("b").status.electionTimeoutTicks).to.be.at.least(ELECTION_TICKS);
    expect(cluster.get("b").status.role).to.equal("follower");
  });

  for (const isAsked of [true, false])
    it(`the longest log wins soon after a hopeless candidate's ${isAsked ? "request" : "rejection"} has raised its term`, () => {
      const cluster = new Cluster(["a", "b", "c"], { options: { electionTimeoutTicks: TIMEOUT_TICKS } });
      cluster.elect("a");
      for (const follower of ["b", "c"]) loseConnection(cluster, follower);
      cluster.partition(["a"], ["b"]);
      // b wins its pre-vote, and the leader's last entry reaches c before b's request for a vote.
      cluster.heldDisks.add("b");
      cluster.timeout("b");
      cluster.settle();
      expect(cluster.get("b").status.role).to.equal("candidate");
      cluster.propose("a", "last");
      cluster.settle();
      cluster.crash("a");
      if (isAsked) loseConnection(cluster, "c");
      cluster.heldDisks.clear();
      cluster.settle();
      if (!isAsked) loseConnection(cluster, "c");
      cluster.round(TIMEOUT_TICKS - 1);
      expect(cluster.leader?.id).to.equal("c");
    });

  it("a follower ignores a lost connection to another follower", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    const before = cluster.get("b").status;
    loseConnection(cluster, "b", "c");
    expect(cluster.get("b").status).to.deep.equal(before);
  });

  it("is off while leases are on (R19)", () => {
    const lease = { electionTimeoutMicros: ELECTION_TICKS * TICK_MICROS, marginPercent: 25 };
    const cluster = new Cluster(["a", "b", "c"], {
      configuration: { ...configurationOf(["a", "b", "c"]), lease },
    });
    cluster.outwaitPromises();
    cluster.elect("a");
    cluster.crash("a");
    const before = cluster.get("b").status;
    loseConnection(cluster, "b");
    loseConnection(cluster, "c");
    expect(cluster.get("b").status, "the notice is not looked at").to.deep.equal(before);
    cluster.round(5);
    expect(cluster.get("b").status.role).to.equal("follower");
    expect(cluster.get("c").status.role).to.equal("follower");
  });

  it("is off when fastFailoverTicks is 0", () => {
    const cluster = new Cluster(["a", "b", "c"], { options: { fastFailoverTicks: 0 } });
    cluster.elect("a");
    loseConnection(cluster, "b");
    expect(cluster.get("b").status.electionTimeoutTicks).to.be.at.least(ELECTION_TICKS);
  });
});

describe("leader priority", () => {
  it("the follower with the higher priority wins after the leader's connection drops", () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      // c has the default priority, which is the highest.
      const cluster = new Cluster(["a", "b", "c"], {
        optionsOf: { b: { priority: PRIORITY_MAX - 1, seed }, c: { seed: seed + 200 } },
      });
      cluster.elect("a");
      cluster.crash("a");
      loseConnection(cluster, "b");
      loseConnection(cluster, "c");
      cluster.until("another", () => cluster.leader !== null);
      expect(cluster.leader?.id).to.equal("c");
    }
  });

  it("the server with the highest priority is elected, and the next highest after it crashes", () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const cluster = new Cluster(["a", "b", "c"], {
        options: { priority: PRIORITY_MAX - 1, seed },
        optionsOf: {
          b: { priority: PRIORITY_MAX, seed: seed + 100 },
          c: { priority: PRIORITY_MAX - 2, seed: seed + 200 },
        },
      });
      cluster.until("a leader", () => cluster.leader !== null);
      expect(cluster.leader?.id).to.equal("b");
      cluster.crash("b");
      cluster.until("another", () => cluster.leader !== null && cluster.leader.id !== serverId("b"));
      expect(cluster.leader?.id).to.equal("a");
    }
  });
});
