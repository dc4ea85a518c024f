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

  for (const [names, seesDrop] of [
    [["a", "b", "c"], true],
    [["a", "b", "c", "d", "e"], true],
    [["a", "b", "c"], false],
  ] as const)
    it(`a split vote among ${names.length} ends within one timeout, after ${seesDrop ? "a drop" : "silence"}`, () => {
      for (let seed = 1; seed <= 20; seed += 1) {
        const cluster = new Cluster(names, {
          options: { electionTimeoutTicks: TIMEOUT_TICKS },
          optionsOf: { b: { seed }, c: { seed: seed + 200 } },
        });
        cluster.elect("a");
        cluster.crash("a");
        if (seesDrop) for (const name of names.slice(1)) loseConnection(cluster, name);
        // With their disks paused, b and c both become candidates before either sends a vote request.
        for (const name of ["b", "c"]) {
          cluster.heldDisks.add(name);
          while (cluster.get(name).status.role === "follower") cluster.tick(name, 1);
        }
        cluster.settle();
        for (const name of ["b", "c"]) {
          expect(cluster.get(name).status.role).to.equal("candidate");
          cluster.get(name).persist(cluster.get(name).pending.length);
        }
        // With five servers, d votes for b and e votes for c.
        cluster.deliver(({ from, to }) => from === serverId("b") && to === serverId("d"));
        cluster.deliver(({ from, to }) => from === serverId("c") && to === serverId("e"));
        cluster.heldDisks.clear();
        cluster.settle();
        expect(cluster.leader, "votes were split").to.equal(null);
        cluster.round(TIMEOUT_TICKS - 1);
        expect(cluster.leader, `seed ${seed}`).not.to.equal(null);
      }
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
