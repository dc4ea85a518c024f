// A majority comes back: a restarted server asks at once, and a server with a longer log campaigns in its place.
import { expect } from "chai";
import { PRIORITY_MAX, serverId } from "../../dist/core/index.js";
import { Cluster, configurationOf } from "./support/cluster.js";
import type { ClusterOptions } from "./support/cluster.js";
import { TICK_MICROS } from "./support/server.js";

const TIMEOUT_TICKS = 100;
const THREE = ["a", "b", "c"];
const LEASE = { electionTimeoutMicros: TIMEOUT_TICKS * TICK_MICROS, marginPercent: 25 };

/** Returns servers without a leader, of which c has the shortest log. */
function leaderless(names: readonly string[], { options, ...more }: ClusterOptions = {}): Cluster {
  const logs = Object.fromEntries(names.map((name) => [name, name === "c" ? [1] : [1, 1]]));
  return new Cluster(names, { logs, options: { electionTimeoutTicks: TIMEOUT_TICKS, ...options }, ...more });
}

function restart(cluster: Cluster, name: string): void {
  cluster.crash(name);
  cluster.restart(name).step({ kind: "restarted" });
}

describe("a majority that comes back (R2, R4)", () => {
  for (const returning of ["a", "c"])
    it(`elects the longer log at once when ${returning} returns`, () => {
      const cluster = leaderless(THREE);
      cluster.crash("b");
      restart(cluster, returning);
      cluster.round(6);
      expect(cluster.leader?.id).to.equal("a");
    });

  it("asks again if its first request is lost", () => {
    const cluster = leaderless(THREE);
    cluster.crash("b");
    cluster.isolate("c");
    restart(cluster, "c");
    cluster.round(3);
    cluster.mend();
    cluster.round(20);
    expect(cluster.leader?.id).to.equal("a");
  });

  it("does not split the vote of two servers with equal logs", () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const cluster = leaderless([...THREE, "d", "e"], { options: { seed } });
      for (const name of ["d", "e"]) cluster.crash(name);
      restart(cluster, "c");
      cluster.round(10);
      expect(cluster.leader?.status.currentTerm, `seed ${seed}`).to.equal(2);
    }
  });

  it("lets the highest priority go first", () => {
    const cluster = leaderless(THREE, { optionsOf: { a: { priority: PRIORITY_MAX - 1 } } });
    restart(cluster, "c");
    cluster.round(20);
    expect(cluster.leader?.id).to.equal("b");
  });

  it("leaves a working leader and its follower alone", () => {
    const cluster = leaderless(THREE);
    const { currentTerm } = cluster.elect("a").status;
    cluster.crash("c");
    cluster.propose("a", "x");
    cluster.settle();
    cluster.cut("a", "c");
    restart(cluster, "c");
    // The leader is silent for less than a timeout.
    for (let ticks = 0; ticks < TIMEOUT_TICKS / 2; ticks += 1) {
      for (const name of ["b", "c"]) cluster.tick(name);
      cluster.settle();
    }
    expect(cluster.get("b").status).to.include({ role: "follower", leader: "a", currentTerm });
  });

  it("gives an election in which a server has just voted its time", () => {
    const cluster = leaderless(THREE);
    cluster.cut("a", "c");
    cluster.timeout("a");
    while (cluster.get("a").status.role !== "candidate") cluster.deliver();
    cluster.cut("b", "a");
    cluster.settle();
    expect(cluster.get("b").status.votedFor).to.equal("a");
    restart(cluster, "c");
    cluster.round(TIMEOUT_TICKS / 2);
    expect(["a", "b"].map((name) => cluster.get(name).status.role)).to.deep.equal(["candidate", "follower"]);
  });

  it("hurries no witness, and nobody without fast failover", () => {
    const configuration = configurationOf(THREE, { witnesses: ["a"] });
    for (const more of [{ configuration }, { options: { fastFailoverTicks: 0 } }]) {
      const cluster = leaderless(THREE, more);
      restart(cluster, "a");
      cluster.round(TIMEOUT_TICKS / 2);
      expect(cluster.get("a").status).to.include({ role: "follower", currentTerm: 1 });
    }
  });

  it("R8: keeps the whole random timeout of a restarted server if leases are on", () => {
    const cluster = leaderless(THREE, { configuration: { ...configurationOf(THREE), lease: LEASE } });
    restart(cluster, "a");
    expect(cluster.get("a").status.electionTimeoutTicks).to.be.at.least(TIMEOUT_TICKS);
  });

  it("R19: keeps the promise of a server that a shorter log asks", () => {
    const cluster = leaderless(THREE, { configuration: { ...configurationOf(THREE), lease: LEASE } });
    cluster.timeout("c");
    restart(cluster, "a");
    cluster.deliver(({ to }) => to === serverId("a"));
    cluster.tick("a", TIMEOUT_TICKS - 1);
    expect(cluster.get("a").status.role).to.equal("follower");
  });
});
