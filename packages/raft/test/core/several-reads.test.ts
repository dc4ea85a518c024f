// A leader grants a `read` under its lease, or after a round of heartbeats that a majority answers. A `readByMajority`
// always needs the round. A follower asks the leader for a read index, and numbers its requests in `readRound`.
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
const isReadIndexResponse = ({ kind }: Message): boolean => kind === "readIndexResponse";

/** Returns the granted reads as [read id, read index], sorted by id. */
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

/** Returns a heartbeat from c as the leader of the next term. */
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
  it("one round grants every waiting read and readByMajority", () => {
    const cluster = ledByA();
    const a = cluster.get("a");
    a.step(read(1), byMajority(2), read(3), byMajority(4));
    cluster.settle();
    expect(grants(a)).to.deep.equal([1, 2, 3, 4].map((readId) => [readId, 1]));
  });

  it("rounds overlap only after a slow round, and a response confirms no later round", () => {
    const cluster = ledByA();
    const a = cluster.get("a");
    /** Delivers only the messages of `round`, and returns the ids of all reads granted so far. */
    const completeRound = (round: number): number[] => {
      while (cluster.deliver((message) => "readRound" in message && message.readRound === round));
      return a.grants.map(({ readId }) => readId);
    };
    // Round 2 does not start while round 1 is open.
    for (const readId of [1, 2]) a.step(read(readId));
    expect(completeRound(2)).to.deep.equal([]);
    // Round 1 takes two ticks, which counts as slow. Rounds 2 to 4 then overlap.
    cluster.tick("a", 2);
    expect(completeRound(1)).to.deep.equal([1]);
    for (const readId of [3, 4]) a.step(read(readId));
    expect(completeRound(3)).to.deep.equal([1, 2, 3]);
    expect(completeRound(4)).to.deep.equal([1, 2, 3, 4]);
  });

  it("a lease grants every read at once, but no readByMajority", () => {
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

  it("stepping down rejects the reads of the open round and those that wait for the next", () => {
    const a = ledByA().get("a");
    a.step(read(1), byMajority(2));
    a.step(read(3), read(4), byMajority(5), byMajority(6));
    a.step({ kind: "receive", message: heartbeatOfNewLeader(a) });
    expect(lostReads(a)).to.deep.equal([1, 2, 3, 4, 5, 6]);
    expect(a.grants).to.deep.equal([]);
  });

  it("one round answers all waiting followers, and echoes each follower's own request number", () => {
    const cluster = ledByA();
    const [a, b, c] = [cluster.get("a"), cluster.get("b"), cluster.get("c")];
    b.step(read(1));
    cluster.settle();
    // The leader's own round is under way, so both followers wait for the next.
    a.step(read(2));
    b.step(read(3));
    c.step(read(4));
    while (cluster.deliver(({ kind }) => kind === "readIndexRequest"));
    while (cluster.deliver((message) => !isReadIndexResponse(message)));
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
  /**
   * Makes b send three requests, for reads 1 and 2, 3 and 4, and 5 and 6. A write is committed after each, so their
   * read indexes are 1, 2 and 3. The leader's three responses stay undelivered.
   */
  function askedThrice(): Cluster {
    const cluster = ledByA();
    for (const round of [1, 2, 3]) {
      cluster.get("b").step(read(2 * round - 1), read(2 * round));
      while (cluster.deliver((message) => !isReadIndexResponse(message)));
      const answers = cluster.network.splice(0);
      cluster.propose("a", "x");
      cluster.settle();
      cluster.network = answers;
    }
    return cluster;
  }

  it("a response grants the reads of its request, but no later reads, which must see later writes", () => {
    const cluster = askedThrice();
    const expected: number[][] = [];
    for (const round of [1, 2, 3]) {
      cluster.deliver(isReadIndexResponse);
      expected.push([2 * round - 1, round], [2 * round, round]);
      expect(grants(cluster.get("b"))).to.deep.equal(expected);
    }
  });

  it("a response also grants the reads of earlier requests, whose late responses then change nothing", () => {
    const cluster = askedThrice();
    const expected = [1, 2, 3, 4].map((readId) => [readId, 2]);
    for (const round of [2, 1]) {
      const isOfRound = (message: Message): boolean =>
        message.kind === "readIndexResponse" && message.readRound === round;
      expect(cluster.deliver(isOfRound)).to.equal(true);
      expect(grants(cluster.get("b"))).to.deep.equal(expected);
    }
  });

  it("a change of leader rejects all pending reads, whether or not their request was sent", () => {
    const b = ledByA().get("b");
    b.step(read(1), read(2));
    b.step(read(3));
    b.step(read(4), read(5), { kind: "receive", message: heartbeatOfNewLeader(b) });
    expect(lostReads(b)).to.deep.equal([1, 2, 3, 4, 5]);
    expect(b.grants).to.deep.equal([]);
  });
});
