import { expect } from "chai";
import { logIndex, serverId, term } from "../../dist/core/index.js";
import type { Message } from "../../dist/core/index.js";
import { Cluster, ELECTION_TICKS, HEARTBEAT_TICKS, configurationOf } from "./support/cluster.js";
import { TICK_MICROS } from "./support/server.js";

const loseConnection = (cluster: Cluster, name: string, peer: string): void =>
  cluster.get(name).step({ kind: "connectionLost", peer: serverId(peer) });

const isSnapshot = ({ kind }: Message): boolean => kind === "installSnapshot";
const isNotSnapshot = (message: Message): boolean => !isSnapshot(message);

/** Returns a cluster whose witness w needs a snapshot, because the leader a has compacted entries that w missed. */
function withWitnessBehind(): Cluster {
  const cluster = new Cluster(["a", "b", "w"], {
    configuration: configurationOf(["a", "b", "w"], { witnesses: ["w"] }),
  });
  const a = cluster.elect("a");
  cluster.isolate("w");
  for (const body of ["x", "y", "z"]) cluster.propose("a", body);
  cluster.settle();
  a.compact(a.status.appliedIndex);
  cluster.mend();
  return cluster;
}

describe("Raft: regressions that the simulator found", () => {
  it("an election timeout that connectionLost shortened is restored under the next leader (R6)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    loseConnection(cluster, "b", "a");
    expect(cluster.get("b").status.electionTimeoutTicks).to.be.below(ELECTION_TICKS);
    cluster.get("b").step({
      kind: "receive",
      message: {
        kind: "heartbeatRequest",
        from: serverId("c"),
        to: serverId("b"),
        term: term(9),
        commitIndex: logIndex(0),
        readRound: 0,
        sentMicros: 0,
        dataDurableIndex: logIndex(0),
      },
    });
    expect(cluster.get("b").status.electionTimeoutTicks).to.be.at.least(ELECTION_TICKS);
  });

  it("followers that lose the leader's connection together campaign in turn, and split no vote (R4)", () => {
    for (let seed = 1; seed <= 50; seed += 1) {
      const cluster = new Cluster(["a", "b", "c", "d", "e"], { options: { seed } });
      cluster.elect("a");
      cluster.crash("a");
      for (const name of ["b", "c", "d", "e"]) loseConnection(cluster, name, "a");
      cluster.round(5);
      expect(cluster.leader?.id, `seed ${seed}`).to.equal("b");
    }
  });

  it("a lost installSnapshot to a witness is resent after the next heartbeat (R23, R24)", () => {
    const cluster = withWitnessBehind();
    // Time passes and messages arrive until the first snapshot is sent, which is lost.
    let dropped = 0;
    for (let rounds = 0; rounds < 4 * ELECTION_TICKS && dropped === 0; rounds += 1) {
      for (const name of ["a", "b", "w"]) cluster.tick(name);
      while (dropped === 0 && cluster.deliver(isNotSnapshot)) {
        dropped += cluster.drop(isSnapshot);
      }
    }
    expect(dropped, "snapshots lost").to.equal(1);
    const last = cluster.get("a").status.lastIndex;
    cluster.until("w has caught up", () => cluster.get("w").status.lastIndex === last, 200);
  });

  it("a lost installSnapshot to a witness is resent after each heartbeat response, even in one tick (R24)", () => {
    const cluster = withWitnessBehind();
    const a = cluster.get("a");
    // With b isolated, only the witness can confirm reads.
    cluster.isolate("b");
    /** Triggers heartbeats with a read, drops the snapshots that follow, and returns their number. */
    const lostAfterRead = (readId: number): number => {
      a.step({ kind: "read", readId });
      while (cluster.deliver(isNotSnapshot));
      return cluster.drop(isSnapshot);
    };
    // During the first read, the leader finds out that w needs a snapshot.
    for (let readId = 1; readId <= 8; readId += 1) {
      expect(lostAfterRead(readId), `read ${readId}`).to.equal(1);
    }
    a.step({ kind: "read", readId: 9 });
    cluster.settle();
    expect(cluster.get("w").status.lastIndex).to.equal(a.status.lastIndex);
  });

  it("a follower that has promised to honor a lease refuses its vote, even in a later term (R8, R19)", () => {
    const lease = { electionTimeoutMicros: ELECTION_TICKS * TICK_MICROS, marginPercent: 25 };
    const cluster = new Cluster(["a", "b", "c"], {
      configuration: { ...configurationOf(["a", "b", "c"]), lease },
    });
    cluster.outwaitPromises();
    cluster.elect("a");
    cluster.round(2 * HEARTBEAT_TICKS);
    const b = cluster.get("b");
    const later = term(b.status.currentTerm + 1);
    const fromCToB = { from: serverId("c"), to: serverId("b"), term: later } as const;
    // A late refusal of a pre-vote moves b to the later term, in which it has not voted.
    b.step({ kind: "receive", message: { kind: "preVoteResponse", ...fromCToB, granted: false } });
    expect(b.status.currentTerm).to.equal(later);
    const { lastIndex, lastTerm } = b.status;
    b.step({
      kind: "receive",
      message: {
        kind: "voteRequest",
        ...fromCToB,
        lastLogIndex: lastIndex,
        lastLogTerm: lastTerm,
        transfer: false,
      },
    });
    expect(b.status.votedFor).to.equal(null);
  });
});
