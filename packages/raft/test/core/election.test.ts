import { expect } from "chai";
import { logIndex, serverId, term } from "../../dist/core/index.js";
import type { Message } from "../../dist/core/index.js";
import { Cluster, ELECTION_TICKS, HEARTBEAT_TICKS, configurationOf } from "./support/cluster.js";

const kindsInFlight = (cluster: Cluster): string[] => cluster.network.map(({ message }) => message.kind);
const hasKind = (kind: Message["kind"]) => (message: Message) => message.kind === kind;

/** Lets `name` win the pre-vote and sync its own vote. Its vote requests are then sent but not yet delivered. */
function startCandidacy(cluster: Cluster, name: string): void {
  cluster.timeout(name);
  while (cluster.deliver((message) => message.kind.startsWith("preVote")));
  cluster.get(name).persist(1);
}

describe("elections (thesis §3.4, §9.6)", () => {
  it("three servers elect one leader, whose empty entry is committed (§6.4)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    for (const { status } of cluster.servers.values()) {
      expect(status.leader).to.equal("a");
      expect(status.currentTerm).to.equal(1);
      expect(status.commitIndex).to.equal(1);
    }
  });

  it("a single server becomes leader once its own vote is on disk (R1)", () => {
    const cluster = new Cluster(["a"]);
    cluster.timeout("a");
    expect(cluster.get("a").status.role).to.equal("candidate");
    cluster.settle();
    expect(cluster.get("a").status.role).to.equal("leader");
    expect(cluster.get("a").status.commitIndex).to.equal(1);
  });

  it("vote requests are sent only after the candidate's term and vote are on disk (R1)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.timeout("a");
    while (cluster.deliver());
    expect(cluster.get("a").status.role).to.equal("candidate");
    expect(kindsInFlight(cluster)).to.deep.equal([]);
    cluster.get("a").persist(1);
    expect(kindsInFlight(cluster)).to.deep.equal(["voteRequest", "voteRequest"]);
  });

  it("a vote is not sent before it is on disk, so a crash may forget it (R1)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    startCandidacy(cluster, "a");
    cluster.deliver((message) => message.to === "b");
    expect(cluster.get("b").status.votedFor).to.equal("a");
    expect(kindsInFlight(cluster)).to.deep.equal(["voteRequest"]);
    cluster.crash("b");
    cluster.restart("b");
    expect(cluster.get("b").status.votedFor).to.equal(null);
    expect(cluster.get("b").status.currentTerm).to.equal(0);
  });

  it("a vote that was sent survives a crash, so a second candidate of that term is refused (§3.8, R5)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    startCandidacy(cluster, "a");
    cluster.deliver((message) => message.to === "b");
    cluster.get("b").persist(1);
    cluster.network = [];
    cluster.crash("b");
    const b = cluster.restart("b");
    expect(b.status.votedFor).to.equal("a");
    b.step({
      kind: "receive",
      message: {
        kind: "voteRequest",
        from: serverId("c"),
        to: b.id,
        term: term(1),
        lastLogIndex: logIndex(9),
        lastLogTerm: term(1),
        transfer: false,
      },
    });
    expect(cluster.network.map(({ message }) => message)).to.deep.equal([
      { kind: "voteResponse", from: "b", to: "c", term: 1, granted: false },
    ]);
  });

  it("a vote or an acknowledgement from an earlier term does not count (R16)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.get("a");
    for (let terms = 0; terms < 2; terms += 1) {
      startCandidacy(cluster, "a");
      cluster.network = [];
    }
    const answer = (message: Message, inTerm: number) => {
      a.step({ kind: "receive", message: { ...message, term: term(inTerm) } });
      return a.status;
    };
    const fromB = { from: serverId("b"), to: a.id, term: term(0) };
    const vote: Message = { ...fromB, kind: "voteResponse", granted: true };
    expect([1, 2].map((inTerm) => answer(vote, inTerm).role)).to.deep.equal(["candidate", "leader"]);
    a.persist(1);
    const stored: Message = {
      ...fromB,
      kind: "appendResponse",
      success: true,
      prevLogIndex: logIndex(0),
      matchIndex: logIndex(1),
      hintIndex: logIndex(0),
      hintTerm: term(0),
    };
    expect([1, 2].map((inTerm) => answer(stored, inTerm).commitIndex)).to.deep.equal([0, 1]);
  });

  it("a pre-vote request does not change the receiver's term, vote or timer (R2)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.tick("b", 4);
    const before = cluster.get("b").status;
    cluster.timeout("a");
    while (cluster.deliver((message) => message.to === "b"));
    expect(cluster.get("b").status).to.deep.equal(before);
    expect(cluster.get("a").status.currentTerm).to.equal(0);
  });

  it("an isolated server does not raise its term, and does not depose the leader when it rejoins (R2, R4)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.isolate("c");
    cluster.round(10 * ELECTION_TICKS);
    expect(cluster.get("c").status.currentTerm).to.equal(1);
    cluster.mend();
    cluster.round(2 * ELECTION_TICKS);
    expect(cluster.leader?.id).to.equal("a");
    expect(cluster.get("a").status.currentTerm).to.equal(1);
  });

  it("a pre-candidate adopts the later term of a server that rejects its pre-vote (R2)", () => {
    const cluster = new Cluster(["a", "b", "c"], { terms: { b: 7 } });
    cluster.cut("a", "c");
    cluster.timeout("a");
    cluster.settle();
    expect(cluster.get("a").status.currentTerm).to.equal(7);
    expect(cluster.get("b").status.votedFor).to.equal(null);
  });

  it("a follower that hears its leader ignores vote requests and rejects pre-votes (R4)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    const b = cluster.get("b");
    const ask = {
      from: serverId("c"),
      to: b.id,
      term: term(9),
      lastLogIndex: logIndex(9),
      lastLogTerm: term(9),
    };
    b.step({ kind: "receive", message: { kind: "voteRequest", ...ask, transfer: false } });
    expect(b.status.currentTerm).to.equal(1);
    expect(cluster.network).to.deep.equal([]);
    b.step({ kind: "receive", message: { kind: "preVoteRequest", ...ask } });
    expect(cluster.network[0]?.message).to.deep.include({ kind: "preVoteResponse", granted: false, term: 1 });
  });

  it("a restarted leader gets the vote of a follower that still counts it as the leader (R4)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.crash("c");
    cluster.crash("a");
    cluster.restart("a");
    cluster.timeout("a");
    cluster.settle();
    expect(cluster.leader?.id).to.equal("a");
    expect(cluster.get("a").status.currentTerm).to.equal(2);
  });

  it("logs are compared by the last term first, then by length (§3.6.1, R5)", () => {
    const cluster = new Cluster(["a", "b", "c"], {
      logs: { a: [1, 1, 1, 1, 1], b: [1, 2], c: [1, 2, 2] },
      terms: { a: 2, b: 2, c: 2 },
    });
    for (const loser of ["a", "b"]) {
      cluster.cut(loser, loser === "a" ? "b" : "a");
      cluster.timeout(loser);
      cluster.settle();
      expect(cluster.get(loser).status.role, loser).not.to.equal("leader");
    }
    cluster.mend();
    cluster.elect("c");
  });

  it("a learner votes when asked, and never campaigns (R5)", () => {
    const cluster = new Cluster(["a", "b", "l"], {
      configuration: configurationOf(["a", "b"], { learners: ["l"] }),
    });
    const l = cluster.get("l");
    cluster.tick("l", 10 * ELECTION_TICKS);
    expect(l.status.role).to.equal("follower");
    l.step({
      kind: "receive",
      message: {
        kind: "voteRequest",
        from: serverId("a"),
        to: l.id,
        term: term(1),
        lastLogIndex: logIndex(0),
        lastLogTerm: term(0),
        transfer: false,
      },
    });
    l.persist(1);
    expect(cluster.network.at(-1)?.message).to.deep.include({ kind: "voteResponse", granted: true });
  });

  it("a leader that hears no majority steps down and stops its heartbeats (R7)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.cut("b", "a");
    cluster.cut("c", "a");
    cluster.tick("a", 2 * ELECTION_TICKS);
    expect(a.status.role).not.to.equal("leader");
    cluster.network = [];
    cluster.tick("a", HEARTBEAT_TICKS);
    expect(kindsInFlight(cluster)).not.to.include("heartbeatRequest");
  });

  it("a leader steps down one election timeout after it last heard a majority, not later (R7)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    while (cluster.network.length === 0) cluster.tick("a");
    cluster.settle();
    cluster.isolate("a");
    cluster.tick("a", ELECTION_TICKS - 1);
    expect(a.status.role).to.equal("leader");
    cluster.tick("a");
    expect(a.status.role).to.equal("follower");
  });

  it("a follower campaigns after 1 to 1.5 election timeouts without a leader", () => {
    const waited = new Set<number>();
    for (let seed = 1; seed <= 100; seed += 1) {
      const cluster = new Cluster(["a", "b", "c"], { options: { seed } });
      const b = cluster.get("b");
      let ticks = 0;
      while (b.status.role === "follower") {
        cluster.tick("b");
        ticks += 1;
      }
      waited.add(ticks);
    }
    expect([...waited].sort((left, right) => left - right)).to.deep.equal([10, 11, 12, 13, 14]);
  });

  it("a candidate's timer pauses until its vote is on disk, so a slow disk does not stop it from winning (R1)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.timeout("a");
    while (cluster.deliver());
    cluster.tick("a", 10 * ELECTION_TICKS);
    expect(cluster.get("a").status).to.deep.include({ role: "candidate", currentTerm: 1 });
    cluster.settle();
    expect(cluster.leader?.id).to.equal("a");
  });

  it("a pre-candidate that votes for another server becomes a follower", () => {
    const cluster = new Cluster(["a", "b", "c"], { terms: { a: 1, b: 1, c: 1 } });
    cluster.timeout("b");
    const b = cluster.get("b");
    expect(b.status.role).to.equal("preCandidate");
    b.step({
      kind: "receive",
      message: {
        kind: "voteRequest",
        from: serverId("a"),
        to: b.id,
        term: term(1),
        lastLogIndex: logIndex(0),
        lastLogTerm: term(0),
        transfer: false,
      },
    });
    expect(b.status).to.deep.include({ role: "follower", votedFor: "a" });
  });

  it("the election timer restarts on an append that is refused (R6)", () => {
    const cluster = new Cluster(["a", "b", "c"], { logs: { a: [1, 1, 1] }, terms: { b: 1 } });
    const b = cluster.get("b");
    for (let count = 0; count < 10; count += 1) {
      cluster.tick("b", ELECTION_TICKS - 1);
      expect(b.status.role, "the timer did not fire").to.equal("follower");
      b.step({
        kind: "receive",
        message: {
          kind: "appendRequest",
          from: serverId("a"),
          to: b.id,
          term: term(1),
          prevLogIndex: logIndex(3),
          prevLogTerm: term(1),
          entries: { from: logIndex(4), to: logIndex(4), runs: [], sizes: [], configurations: [] },
          commitIndex: logIndex(0),
        },
      });
      expect(cluster.network.at(-1)?.message).to.deep.include({ kind: "appendResponse", success: false });
    }
    expect(b.status.role).to.equal("follower");
    expect(b.status.leader).to.equal("a");
  });

  it("a server whose term is ahead of the leader's rejoins, because its replies carry that term (R3)", () => {
    const cluster = new Cluster(["a", "b", "c"], { terms: { c: 9 } });
    cluster.isolate("c");
    cluster.elect("a");
    cluster.mend();
    cluster.until("everyone follows one leader", () =>
      [...cluster.servers.values()].every(
        ({ status }) => status.leader === cluster.leader?.id && status.currentTerm > 9,
      ),
    );
  });

  it("a granted vote restarts the voter's election timer (§3.4)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    startCandidacy(cluster, "a");
    cluster.tick("b", ELECTION_TICKS - 1);
    expect(cluster.get("b").status.role).to.equal("follower");
    cluster.deliver((message) => hasKind("voteRequest")(message) && message.to === "b");
    cluster.tick("b", ELECTION_TICKS - 1);
    expect(cluster.get("b").status.role).to.equal("follower");
  });
});
