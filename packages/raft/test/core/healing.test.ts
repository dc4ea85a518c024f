import { expect } from "chai";
import { logIndex, serverId } from "../../dist/core/index.js";
import { Cluster, ELECTION_TICKS, configurationOf } from "./support/cluster.js";

function ledByA(): Cluster {
  const cluster = new Cluster(["a", "b", "c"]);
  cluster.elect("a");
  return cluster;
}

function damage(cluster: Cluster, ...names: readonly string[]): void {
  for (const name of names) cluster.get(name).step({ kind: "storeDamaged" });
}

describe("a server whose store is damaged (R26)", () => {
  it("still acknowledges and votes, so the group survives the loss of another member", () => {
    const cluster = ledByA();
    damage(cluster, "b");
    cluster.isolate("c");
    cluster.propose("a", "x");
    cluster.settle();
    expect(cluster.get("a").applied).to.include("x");
    cluster.mend();
    cluster.heartbeats("a", 2);
    cluster.crash("a");
    cluster.until("c leads", () => cluster.leader?.id === "c");
  });

  it("refuses proposals as a leader, and hands over at once", () => {
    const cluster = ledByA();
    damage(cluster, "a");
    cluster.propose("a", "x");
    expect(cluster.get("a").rejected.map(({ reason }) => reason)).to.deep.equal(["storeDamaged"]);
    cluster.settle();
    expect(cluster.leader?.id).to.equal("b");
  });

  it("ignores TimeoutNow, so a damaged leader hands over to the healthy member instead", () => {
    const cluster = ledByA();
    damage(cluster, "b", "a");
    cluster.until("c leads", () => cluster.leader?.id === "c", 3 * ELECTION_TICKS);
    expect(cluster.get("c").status.currentTerm).to.equal(2);
  });

  it("is skipped by the next leadership transfer once it has declined one", () => {
    const cluster = ledByA();
    damage(cluster, "b");
    cluster.get("a").step({ kind: "transferLeadership", to: null });
    cluster.round(ELECTION_TICKS);
    expect(cluster.leader?.id).to.equal("a");
    cluster.get("a").step({ kind: "transferLeadership", to: null });
    cluster.settle();
    expect(cluster.leader?.id).to.equal("c");
  });

  it("is elected if the only healthy member has a shorter log, brings it up to date, and hands over", () => {
    const cluster = ledByA();
    cluster.isolate("c");
    cluster.propose("a", "x");
    cluster.settle();
    damage(cluster, "b");
    cluster.crash("a");
    cluster.mend();
    cluster.until("c leads", () => cluster.leader?.id === "c", 800);
    expect(cluster.get("c").applied).to.include("x");
  });

  it("steps down if its store is restored while it leads, as the snapshot may skip its term's first entry", () => {
    const configuration = configurationOf(["a"], { learners: ["l"] });
    const cluster = new Cluster(["a", "l"], { configuration });
    const a = cluster.elect("a");
    damage(cluster, "a");
    cluster.round(2 * ELECTION_TICKS);
    expect(a.status).to.include({ role: "leader", isStoreDamaged: true });
    a.step({ kind: "storeRestored", index: logIndex(1) });
    expect(a.status).to.include({ role: "follower", isStoreDamaged: false });
    cluster.until("a leads again", () => cluster.leader?.id === serverId("a"));
  });
});
