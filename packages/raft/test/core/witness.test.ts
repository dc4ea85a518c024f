// A witness votes and stores the log, but has no state machine. The other members are data members. In these tests, v
// and w are witnesses. A log's base is its last compacted entry.
import { expect } from "chai";
import { logIndex, serverId } from "../../dist/core/index.js";
import type { MemberChange, Message } from "../../dist/core/index.js";
import { Cluster, ELECTION_TICKS, HEARTBEAT_TICKS, configurationOf } from "./support/cluster.js";
import type { ClusterOptions } from "./support/cluster.js";

const withWitness = (settings: ClusterOptions = {}): Cluster =>
  new Cluster(["a", "b", "w"], {
    configuration: configurationOf(["a", "b", "w"], { witnesses: ["w"] }),
    ...settings,
  });

function change(cluster: Cluster, members: readonly MemberChange[]): void {
  cluster.get("a").step({ kind: "changeMembership", change: { members, joint: "auto" } });
}

function completeWrites(cluster: Cluster): void {
  for (const server of cluster.servers.values()) server.persist(server.pending.length);
}

/** Crashes the leader a after it has committed "x" with w alone. */
function leaveNewestEntryOnWitness(cluster: Cluster): void {
  cluster.elect("a");
  cluster.isolate("b");
  cluster.propose("a", "x");
  cluster.settle();
  cluster.crash("a");
  cluster.mend();
}

/** Takes entries 2 to 4. Entry 1 is the leader's empty one. */
function proposeThree(cluster: Cluster): void {
  for (const letter of ["x", "y", "z"]) cluster.propose("a", letter);
}

/** Delivers one message at a time, and stops as soon as a replicates to d. Returns d's `matchIndex` at that moment. */
function runUntilReplicatingToD(cluster: Cluster): number {
  const progress = () => cluster.get("a").status.progress.find(({ id }) => id === serverId("d"));
  const isReplicating = (): boolean => progress()?.state === "replicate";
  while (!isReplicating()) {
    cluster.tick("a");
    for (let step = 0; step < 20 && !isReplicating(); step += 1) {
      cluster.deliver();
      completeWrites(cluster);
    }
  }
  return progress()?.matchIndex ?? 0;
}

describe("witnesses (R24)", () => {
  it("a witness votes and stores the log: either data member can be lost", () => {
    const cluster = withWitness();
    cluster.elect("a");
    cluster.crash("b");
    cluster.propose("a", "x");
    cluster.settle();
    expect(cluster.get("a").applied.at(-1)).to.equal("x");
    expect(cluster.get("w").status.lastIndex).to.equal(2);
  });

  it("a witness that alone has the newest entry is elected, brings a data member up to date and hands over", () => {
    const cluster = withWitness();
    leaveNewestEntryOnWitness(cluster);
    cluster.until("b leads", () => cluster.leader?.id === cluster.get("b").id, 800);
    expect(cluster.get("b").applied).to.include("x");
  });

  it("a witness has a longer election timeout, which a lost connection to the leader does not shorten", () => {
    const cluster = withWitness();
    cluster.elect("a");
    const { status } = cluster.get("w");
    cluster.get("w").step({ kind: "connectionLost", peer: serverId("a") });
    expect(cluster.get("w").status.electionTimeoutTicks).to.equal(status.electionTimeoutTicks);
    expect(status.electionTimeoutTicks).to.be.at.least(2 * ELECTION_TICKS);
    expect(cluster.get("b").status.electionTimeoutTicks).to.be.below(2 * ELECTION_TICKS);
  });

  it("a witness rejects proposals while it leads", () => {
    const cluster = withWitness({
      onReady: ({ id }, { softState }) => {
        // b is kept from catching up, or w would hand over at once.
        if (id === serverId("w") && softState?.role === "leader") cluster.heldDisks.add("b");
      },
    });
    leaveNewestEntryOnWitness(cluster);
    const w = cluster.get("w");
    cluster.until("w leads", () => w.status.role === "leader", 800);
    cluster.propose("w", "y");
    expect(w.rejected.map(({ reason }) => reason)).to.deep.equal(["witness"]);
    cluster.heldDisks.clear();
    cluster.settle();
    expect(cluster.leader?.id).to.equal("b");
  });

  it("a witness may compact only the entries that every data member has on disk", () => {
    const cluster = withWitness();
    const a = cluster.elect("a");
    cluster.isolate("b");
    proposeThree(cluster);
    cluster.round(2 * HEARTBEAT_TICKS);
    expect(a.status.commitIndex).to.equal(4);
    expect(cluster.get("w").status.witnessCompactable, "b lacks the rest").to.equal(1);
    cluster.mend();
    cluster.round(3 * HEARTBEAT_TICKS);
    expect(cluster.get("w").status.witnessCompactable).to.equal(4);
    expect(a.status.witnessCompactable, "a data member goes by its checkpoint").to.equal(0);
  });

  it("a learner is not promoted while it lacks entries that the witnesses have compacted", () => {
    const cluster = new Cluster(["a", "v", "w"], {
      servers: ["a", "d", "v", "w"],
      configuration: configurationOf(["a", "v", "w"], { witnesses: ["v", "w"] }),
      // One entry a message, and one message at a time: d catches up in small steps.
      options: { messageBytesMax: 1, inflightMessagesMax: 1 },
    });
    const a = cluster.elect("a");
    proposeThree(cluster);
    cluster.round(2 * HEARTBEAT_TICKS);
    for (const name of ["v", "w"]) {
      const witness = cluster.get(name);
      expect(witness.status.witnessCompactable).to.equal(4);
      witness.compact(logIndex(4));
    }

    change(cluster, [{ kind: "addLearner", id: serverId("d"), witness: false }]);
    const matchIndex = runUntilReplicatingToD(cluster);
    expect(matchIndex).to.be.below(4);
    change(cluster, [{ kind: "promote", id: serverId("d") }]);
    expect(a.refused.map(({ reason }) => reason)).to.deep.equal(["notCaughtUp"]);

    // Once d has the compacted entries, it is promoted even if it lags, because the witnesses keep the later ones.
    cluster.round(2 * HEARTBEAT_TICKS);
    cluster.heldDisks.add("d");
    cluster.propose("a", "last");
    cluster.settle();
    change(cluster, [
      { kind: "promote", id: serverId("d") },
      { kind: "remove", id: serverId("a") },
    ]);
    cluster.settle();
    expect(a.status.role, "removed, with the votes of v and w").to.equal("follower");
    cluster.crash("a");
    cluster.heldDisks.clear();
    cluster.until("d leads", () => cluster.leader?.id === serverId("d"), 800);
    expect(cluster.get("d").applied).to.include("last");
  });

  it("a leading witness that lacks the entries a data member needs hands over to a witness that has them", () => {
    const names = ["a", "b", "c", "v", "w"];
    const cluster = new Cluster(names, { configuration: configurationOf(names, { witnesses: ["v", "w"] }) });
    const a = cluster.elect("a");
    // b and w miss entries 2 to 4. Then w skips them with a snapshot, so only v still has them in its log.
    cluster.isolate("b");
    cluster.isolate("w");
    proposeThree(cluster);
    cluster.round(2 * HEARTBEAT_TICKS);
    for (const name of ["a", "c"]) cluster.get(name).compact(a.status.appliedIndex);
    cluster.mend();
    cluster.isolate("b");
    cluster.until("w has the base", () => cluster.get("w").status.base.index === 4);

    // Only b, v and w remain. Once b and v have given up on a, w is the first to campaign.
    cluster.crash("a");
    cluster.crash("c");
    cluster.mend();
    for (const name of ["b", "v"]) cluster.tick(name, ELECTION_TICKS);
    cluster.timeout("w");
    cluster.settle();
    expect(cluster.leader?.id).to.equal("w");

    // Only v can bring b up to date, so b can lead only if w hands over to v.
    cluster.until("b leads", () => cluster.leader?.id === serverId("b"), 800);
    expect(cluster.get("b").applied).to.include("z");
  });

  it("a witness's snapshot has only the base, and no data", () => {
    const cluster = withWitness();
    const a = cluster.elect("a");
    cluster.isolate("w");
    proposeThree(cluster);
    cluster.settle();
    a.compact(logIndex(3));
    cluster.mend();
    const sent: Message[] = [];
    for (let ticks = 0; ticks < 60 && cluster.get("w").status.base.index === 0; ticks += 1) {
      cluster.tick("a");
      // Everything else is delivered first, so that a snapshot stays in the network to be looked at.
      while (cluster.deliver(({ kind }) => kind !== "installSnapshot"));
      sent.push(...cluster.network.map(({ message }) => message));
      cluster.deliver();
      completeWrites(cluster);
    }
    const snapshots = sent.filter(({ kind }) => kind === "installSnapshot");
    expect(snapshots.at(-1)).to.include({ withData: false });
    expect(cluster.get("w").status.base.index).to.equal(3);
  });
});
