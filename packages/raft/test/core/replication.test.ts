// In `Cluster`, a server's writes do not complete while it is in `heldDisks`, and `persist(n)` completes up to n of
// them. `logs` gives the terms of each server's initial entries. A leader's no-op is applied as "".
import { expect } from "chai";
import { logIndex, serverId, term } from "../../dist/core/index.js";
import type { AppendRequest, Message, Term } from "../../dist/core/index.js";
import { Cluster, HEARTBEAT_TICKS } from "./support/cluster.js";
import type { Envelope } from "./support/server.js";

/** Timings that leave many ticks between two heartbeats. */
const RARE_HEARTBEATS = { heartbeatTicks: 10, electionTimeoutTicks: 30 };

const entriesOf = (message: Message): number =>
  message.kind === "appendRequest" ? message.entries.to - message.entries.from : 0;
const appendsTo = (cluster: Cluster, to: string): AppendRequest[] =>
  cluster.network.flatMap(({ message }) =>
    message.kind === "appendRequest" && message.to === to ? [message] : [],
  );

/** Returns an append to b, whose only entry has index 1 and the leader's term. */
function firstEntryFrom(leader: string, leaderTerm: Term): Envelope {
  const [from, to] = [logIndex(1), logIndex(2)];
  return {
    bodies: [
      {
        index: from,
        term: leaderTerm,
        kind: "command",
        text: `${leaderTerm}`,
        bytes: 40,
        configuration: null,
      },
    ],
    message: {
      kind: "appendRequest",
      from: serverId(leader),
      to: serverId("b"),
      term: leaderTerm,
      prevLogIndex: logIndex(0),
      prevLogTerm: term(0),
      entries: { from, to, runs: [{ term: leaderTerm, from, to }], sizes: [40], configurations: [] },
      commitIndex: logIndex(0),
    },
  };
}

/** Commits x and y at indexes 2 and 3, and returns the append that had carried x to b. */
function commitTwoAndKeepFirstAppend(cluster: Cluster): AppendRequest {
  cluster.elect("a");
  cluster.propose("a", "x");
  const [append] = appendsTo(cluster, "b");
  cluster.settle();
  cluster.propose("a", "y");
  cluster.settle();
  return append ?? expect.fail("x was not sent to b");
}

describe("replication (thesis §3.5, §10.2.1)", () => {
  it("a burst of proposals is one write and one append to each follower", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.propose("a", "x", "y", "z");
    expect(a.pending.length).to.equal(1);
    expect(appendsTo(cluster, "b").map(entriesOf)).to.deep.equal([3]);
    expect(appendsTo(cluster, "c").map(entriesOf)).to.deep.equal([3]);
    cluster.settle();
    for (const server of cluster.servers.values()) expect(server.applied).to.deep.equal(["", "x", "y", "z"]);
  });

  it("the leader sends entries before it has synced them, and two followers can commit them (§10.2.1)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.heldDisks.add("a");
    cluster.propose("a", "x");
    cluster.settle();
    expect(a.status.durableIndex).to.equal(1);
    expect(a.status.commitIndex).to.equal(2);
    expect(a.applied).to.deep.equal(["", "x"]);
  });

  it("the leader's own copy counts only after its fsync: one follower and a slow leader are no majority (R1)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.heldDisks.add("a");
    cluster.heldDisks.add("c");
    cluster.propose("a", "x");
    cluster.settle();
    expect(a.status.commitIndex).to.equal(1);
    cluster.heldDisks.delete("a");
    cluster.settle();
    expect(a.status.commitIndex).to.equal(2);
  });

  it("a follower acknowledges only what is on its disk (R1)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.propose("a", "x");
    cluster.deliver((message) => message.to === "b");
    expect(cluster.network.some(({ message }) => message.kind === "appendResponse")).to.equal(false);
    cluster.get("b").persist(1);
    expect(cluster.network.some(({ message }) => message.kind === "appendResponse")).to.equal(true);
  });

  it("an entry of an earlier term on a majority is not committed; one of the leader's own term commits both (R9, §3.6.2)", () => {
    // A message takes one entry, so b acknowledges entry 2 of term 2 before it has the no-op of term 3.
    const cluster = new Cluster(["a", "b", "c"], {
      logs: { a: [1, 2], b: [1] },
      terms: { b: 2, c: 2 },
      options: { messageBytesMax: 40 },
    });
    cluster.isolate("c");
    cluster.timeout("a");
    const a = cluster.get("a");
    const matchOfB = (): number | undefined =>
      a.status.progress.find(({ id }) => id === serverId("b"))?.matchIndex;
    while (matchOfB() !== 2) {
      cluster.get("b").persist(9);
      a.persist(9);
      expect(cluster.deliver()).to.equal(true);
    }
    expect(a.status.durableIndex).to.equal(3);
    expect(a.status.commitIndex).to.equal(0);
    cluster.settle();
    expect(a.status.commitIndex).to.equal(3);
  });

  it("conflicting entries are found a term at a time and replaced (§3.5, R13)", () => {
    const cluster = new Cluster(["a", "b", "c"], {
      logs: { a: [1, 1, 1, 4, 4, 5, 5, 6, 6, 6], b: [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3, 3] },
      terms: { a: 7, b: 7, c: 7 },
    });
    cluster.timeout("a");
    // Messages are delivered one at a time, so an append counts once for each step that it spends in the network.
    const servers = [...cluster.servers.values()];
    let probes = 0;
    let isMoving = true;
    while (isMoving) {
      probes += appendsTo(cluster, "b").length;
      for (const server of servers) server.persist(server.pending.length);
      isMoving = cluster.deliver() || servers.some(({ pending }) => pending.length > 0);
    }
    cluster.settle();
    expect(cluster.get("b").status.lastIndex).to.equal(11);
    expect(cluster.get("b").applied.join(" "), "the terms of a's log").to.equal("1 1 1 4 4 5 5 6 6 6 ");
    expect(probes).to.be.below(12);
  });

  it("a stale append whose entries match truncates nothing (R10)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const old = commitTwoAndKeepFirstAppend(cluster);
    expect(old.entries.to).to.equal(3);
    cluster.get("b").step({ kind: "receive", message: old });
    expect(cluster.get("b").status.lastIndex).to.equal(3);
  });

  it("an append wholly below the commit index is answered with the commit index (R10)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const old = commitTwoAndKeepFirstAppend(cluster);
    cluster.get("b").step({ kind: "receive", message: { ...old, prevLogTerm: term(0) } });
    expect(cluster.network.at(-1)?.message).to.deep.include({
      kind: "appendResponse",
      success: true,
      matchIndex: 3,
    });
  });

  it("a follower does not commit its entries beyond the end of the append (figure 3.1, step 5)", () => {
    const cluster = new Cluster(["a", "b", "c"], { logs: { b: [1, 1, 2] }, terms: { b: 3 } });
    cluster.get("b").step({
      kind: "receive",
      message: {
        kind: "appendRequest",
        from: serverId("a"),
        to: serverId("b"),
        term: term(3),
        prevLogIndex: logIndex(2),
        prevLogTerm: term(1),
        entries: { from: logIndex(3), to: logIndex(3), runs: [], sizes: [], configurations: [] },
        commitIndex: logIndex(3),
      },
    });
    expect(cluster.get("b").status.commitIndex).to.equal(2);
    expect(cluster.get("b").status.lastIndex, "nothing conflicts, so nothing goes (R10)").to.equal(3);
  });

  it("a heartbeat's commit index is capped at the follower's matchIndex (R10)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.elect("a");
    cluster.cut("a", "b");
    cluster.propose("a", "x");
    cluster.settle();
    expect(cluster.get("a").status.commitIndex).to.equal(2);
    cluster.tick("a", HEARTBEAT_TICKS);
    const commits = cluster.network.flatMap(({ message }) =>
      message.kind === "heartbeatRequest" ? [[message.to, message.commitIndex]] : [],
    );
    expect(commits).to.deep.equal([
      ["b", 1],
      ["c", 2],
    ]);
  });

  it("appends are pipelined until the window is full, and lost ones are resent after a heartbeat (R12)", () => {
    const cluster = new Cluster(["a", "b", "c"], { options: { inflightMessagesMax: 2 } });
    cluster.elect("a");
    cluster.cut("a", "b");
    for (const text of ["u", "v", "w", "x"]) cluster.propose("a", text);
    expect(appendsTo(cluster, "b").length).to.equal(2);
    cluster.settle();
    expect(cluster.get("a").status.progress.find(({ id }) => id === "b")?.inflightFull).to.equal(true);
    cluster.mend();
    cluster.round(2 * HEARTBEAT_TICKS);
    expect(cluster.get("b").applied.join("")).to.equal("uvwx");
  });

  for (const probed of [false, true]) {
    const what = probed ? "a repeated probe" : "an empty append";
    it(`a slow follower gets ${what} twice per heartbeat interval, not once per read (R12)`, () => {
      // Each read causes a heartbeat, and each heartbeat response may trigger a retransmission.
      let appends = 0;
      const cluster = new Cluster(["a", "b", "c"], {
        options: RARE_HEARTBEATS,
        onMessage: ({ kind, to }) => {
          if (kind === "appendRequest" && to === "b") appends += 1;
        },
      });
      const a = cluster.elect("a");
      cluster.isolate("c");
      cluster.heldDisks.add("b");
      cluster.propose("a", "x");
      if (probed) a.step({ kind: "unreachable", peer: serverId("b") });
      cluster.settle();
      appends = 0;
      const read = (): void => {
        a.step({ kind: "read", readId: a.grants.length + 1 });
        cluster.settle();
      };

      for (let reads = 0; reads < 1_000; reads += 1) read();
      expect(appends, "within a tick").to.equal(1);

      for (let ticks = 0; ticks < 3 * RARE_HEARTBEATS.heartbeatTicks; ticks += 1) {
        cluster.tick("a");
        read();
      }
      expect(appends, "in three heartbeat intervals more").to.equal(1 + 3 * 2);
      expect(a.grants, "b has confirmed each of them (R18)").to.have.length(
        1_000 + 3 * RARE_HEARTBEATS.heartbeatTicks,
      );
    });
  }

  it("if the empty append that a read triggered is lost, the next heartbeat triggers another (R12)", () => {
    const cluster = new Cluster(["a", "b", "c"], { options: RARE_HEARTBEATS });
    const a = cluster.elect("a");
    const isAppendToB = ({ kind, to }: Message): boolean => kind === "appendRequest" && to === "b";
    cluster.propose("a", "x");
    expect(cluster.drop(isAppendToB), "the entry").to.equal(1);
    a.step({ kind: "read", readId: 1 });
    while (cluster.deliver((message) => !isAppendToB(message)));
    expect(appendsTo(cluster, "b").map(entriesOf)).to.deep.equal([0]);
    cluster.drop(isAppendToB);
    cluster.round(RARE_HEARTBEATS.heartbeatTicks - 1);
    expect(cluster.get("b").status.lastIndex, "nobody has told it yet").to.equal(1);
    cluster.round();
    expect(cluster.get("b").applied.join("")).to.equal("x");
  });

  it("inflightBytesMax limits what is sent to a follower with a slow disk", () => {
    const cluster = new Cluster(["a", "b", "c"], { options: { messageBytesMax: 40, inflightBytesMax: 100 } });
    cluster.elect("a");
    cluster.heldDisks.add("b");
    for (let count = 0; count < 20; count += 1) cluster.propose("a", "01234567");
    cluster.settle();
    const b = cluster.get("a").status.progress.find(({ id }) => id === "b");
    expect(b?.inflightBytes).to.be.within(80, 120);
    cluster.heldDisks.delete("b");
    cluster.round(HEARTBEAT_TICKS);
    expect(cluster.get("b").status.lastIndex).to.equal(21);
  });

  it("the completed write of an overwritten entry does not make its replacement durable (R15)", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const b = cluster.get("b");
    b.receive(firstEntryFrom("a", term(1)));
    b.receive(firstEntryFrom("c", term(2)));
    expect(b.pending.length).to.equal(2);
    b.persist(1);
    expect(b.status.durableIndex, "entry 1 of term 2 is not on disk yet").to.equal(0);
    b.persist(1);
    expect(b.status.durableIndex).to.equal(1);
  });

  it("a proposal above uncommittedBytesMax is refused, unless nothing is uncommitted (R14)", () => {
    const cluster = new Cluster(["a", "b", "c"], { options: { uncommittedBytesMax: 100 } });
    const a = cluster.elect("a");
    cluster.propose("a", "x".repeat(500));
    cluster.propose("a", "y");
    expect(a.rejected).to.deep.equal([
      { kind: "proposal", proposal: { text: "y", bytes: 33 }, reason: "overloaded", leader: "a" },
    ]);
    cluster.settle();
    cluster.propose("a", "z");
    cluster.settle();
    expect(a.applied.at(-1)).to.equal("z");
    expect(a.status.uncommittedBytes).to.equal(0);
  });

  it("once uncommittedBytesMax refuses a proposal, the rest of its batch is refused too (R14)", () => {
    const cluster = new Cluster(["a", "b", "c"], { options: { uncommittedBytesMax: 150 } });
    const a = cluster.elect("a");
    const large = "x".repeat(100);
    cluster.propose("a", "u", "v", large, "y", "z");
    const refused = a.rejected.map((one) => (one.kind === "proposal" ? one.proposal.text : null));
    expect(refused).to.deep.equal([large, "y", "z"]);
    cluster.settle();
    expect(a.applied).to.deep.equal(["", "u", "v"]);
  });

  it("a follower refuses proposals and names the leader; a server without a leader says so", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    cluster.propose("b", "x");
    cluster.elect("a");
    cluster.propose("b", "y");
    expect(cluster.get("b").rejected.map(({ reason, leader }) => [reason, leader])).to.deep.equal([
      ["noLeader", null],
      ["notLeader", "a"],
    ]);
  });
});
