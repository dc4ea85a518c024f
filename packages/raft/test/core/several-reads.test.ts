import { expect } from "chai";
import { serverId, term } from "../../dist/core/index.js";
import type { Message } from "../../dist/core/index.js";
import { Cluster, configurationOf, ELECTION_TICKS, HEARTBEAT_TICKS } from "./support/cluster.js";
import { TICK_MICROS } from "./support/server.js";
import type { Server } from "./support/server.js";

const NAMES = ["a", "b", "c"];
const LEASE = { electionTimeoutMicros: ELECTION_TICKS * TICK_MICROS, marginPercent: 25 };

const read = (readId: number) => ({ kind: "read", readId }) as const;
const byMajority = (readId: number) => ({ kind: "readByMajority", readId }) as const;
const isAnswer = ({ kind }: Message): boolean => kind === "readIndexResponse";

/** Read and index, by the read. */
function grants(server: Server): number[][] {
  return server.grants.toSorted((x, y) => x.readId - y.readId).map(({ readId, index }) => [readId, index]);
}

function lostReads(server: Server): number[] {
  return server.rejected
    .flatMap((one) => (one.kind === "read" && one.reason === "leadershipLost" ? [one.readId] : []))
    .toSorted((x, y) => x - y);
}

function ledByA(): Cluster {
  const cluster = new Cluster(NAMES);
  cluster.elect("a");
  return cluster;
}

/** A word of the leader of the next term. */
function heartbeatOfNewLeader(to: Server): Message {
  const { commitIndex, currentTerm } = to.status;
  return {
    kind: "heartbeatRequest",
    from: serverId("c"),
    to: to.id,
    term: term(currentTerm + 1),
    commitIndex,
    readRound: 0,
    sentMicros: 0,
    dataDurableIndex: commitIndex,
  };
}

describe("several reads at a leader (R18, R19)", () => {
  it("a round grants all that wait, plain ones and those that no lease may grant", () => {
    const cluster = ledByA();
    const a = cluster.get("a");
    a.step(read(1), byMajority(2), read(3), byMajority(4));
    cluster.settle();
    expect(grants(a)).to.deep.equal([1, 2, 3, 4].map((readId) => [readId, 1]));
  });

  it("rounds overlap only after a slow one, and an answer confirms no round after its own", () => {
    const cluster = ledByA();
    const a = cluster.get("a");
    const answer = (round: number): number[] => {
      while (cluster.deliver((message) => "readRound" in message && message.readRound === round));
      return a.grants.map(({ readId }) => readId);
    };
    for (const readId of [1, 2]) a.step(read(readId));
    expect(answer(2)).to.deep.equal([]);
    cluster.tick("a", 2);
    expect(answer(1)).to.deep.equal([1]);
    for (const readId of [3, 4]) a.step(read(readId));
    expect(answer(3)).to.deep.equal([1, 2, 3]);
    expect(answer(4)).to.deep.equal([1, 2, 3, 4]);
  });

  it("a lease grants all the plain ones at once, and none of the others", () => {
    const cluster = new Cluster(NAMES, { configuration: { ...configurationOf(NAMES), lease: LEASE } });
    cluster.outwaitPromises();
    const a = cluster.elect("a");
    cluster.round(2 * HEARTBEAT_TICKS);
    a.step(byMajority(1), read(2), byMajority(3), read(4));
    expect(a.grants.map(({ readId }) => readId)).to.deep.equal([2, 4]);
    cluster.settle();
    const later = a.grants.slice(2).map(({ readId, leaseEndMicros }) => [readId, leaseEndMicros]);
    expect(later).to.deep.equal([1, 3].map((readId) => [readId, null]));
  });

  it("all are refused when it steps down: those of the round under way, and those of both kinds behind it", () => {
    const a = ledByA().get("a");
    a.step(read(1), byMajority(2));
    a.step(read(3), read(4), byMajority(5), byMajority(6));
    a.step({ kind: "receive", message: heartbeatOfNewLeader(a) });
    expect(lostReads(a)).to.deep.equal([1, 2, 3, 4, 5, 6]);
    expect(a.grants).to.deep.equal([]);
  });

  it("one round answers every follower that waits, each for a round of its own, without being asked again", () => {
    const cluster = ledByA();
    const [a, b, c] = [cluster.get("a"), cluster.get("b"), cluster.get("c")];
    b.step(read(1));
    cluster.settle();
    // The leader's own round is under way, so both followers wait for the next.
    a.step(read(2));
    b.step(read(3));
    c.step(read(4));
    while (cluster.deliver(({ kind }) => kind === "readIndexRequest"));
    while (cluster.deliver((message) => !isAnswer(message)));
    const answers = cluster.network.flatMap(({ message }) =>
      message.kind === "readIndexResponse" ? [[message.to, message.readRound, message.bootEpoch]] : [],
    );
    expect(answers).to.deep.equal([
      ["b", 2, b.options.bootEpoch],
      ["c", 1, c.options.bootEpoch],
    ]);
    cluster.settle();
    expect([a, b, c].map((server) => server.grants.map(({ readId }) => readId))).to.deep.equal([
      [2],
      [1, 3],
      [4],
    ]);
  });
});

describe("several reads at a follower (R18)", () => {
  /** Asks in three rounds with a write between each two, and leaves the leader's three answers in the network. */
  function askedThrice(): Cluster {
    const cluster = ledByA();
    for (const round of [1, 2, 3]) {
      cluster.get("b").step(read(2 * round - 1), read(2 * round));
      while (cluster.deliver((message) => !isAnswer(message)));
      const answers = cluster.network.splice(0);
      cluster.propose("a", "x");
      cluster.settle();
      cluster.network = answers;
    }
    return cluster;
  }

  it("the answer to a round grants its reads and none that came later: those must see what was written meanwhile", () => {
    const cluster = askedThrice();
    const expected: number[][] = [];
    for (const round of [1, 2, 3]) {
      cluster.deliver(isAnswer);
      expected.push([2 * round - 1, round], [2 * round, round]);
      expect(grants(cluster.get("b"))).to.deep.equal(expected);
    }
  });

  it("an answer that overtakes grants the earlier rounds too, and their own answers grant nothing more", () => {
    const cluster = askedThrice();
    const expected = [1, 2, 3, 4].map((readId) => [readId, 2]);
    for (const round of [2, 1]) {
      const isOfRound = (message: Message): boolean =>
        message.kind === "readIndexResponse" && message.readRound === round;
      expect(cluster.deliver(isOfRound)).to.equal(true);
      expect(grants(cluster.get("b"))).to.deep.equal(expected);
    }
  });

  it("all are refused when another leads: those that were asked for, and those of the same turn", () => {
    const b = ledByA().get("b");
    b.step(read(1), read(2));
    b.step(read(3));
    b.step(read(4), read(5), { kind: "receive", message: heartbeatOfNewLeader(b) });
    expect(lostReads(b)).to.deep.equal([1, 2, 3, 4, 5]);
    expect(b.grants).to.deep.equal([]);
  });
});
