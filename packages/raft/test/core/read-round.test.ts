// A leader confirms reads with a round of heartbeats. To save messages, it sends the round only to its fast peers: the
// followers whose answers formed the majority in the last round that was sent to all.
import { expect } from "chai";
import { serverId } from "../../dist/core/index.js";
import { Cluster, HEARTBEAT_TICKS, configurationOf } from "./support/cluster.js";

/** Returns the recipients of the heartbeats in flight. */
const heartbeatRecipients = (cluster: Cluster): string[] =>
  cluster.network
    .filter(({ message }) => message.kind === "heartbeatRequest")
    .map(({ message }) => message.to)
    .sort();

const granted = (cluster: Cluster, name: string): number[] =>
  cluster.get(name).grants.map(({ readId }) => readId);

/** Returns a cluster whose leader a has granted read 1, in a round that `first` answered first. */
function clusterWithFastPeer(first: string, names = ["a", "b", "c"]): Cluster {
  const cluster = new Cluster(names);
  const a = cluster.elect("a");
  a.step({ kind: "read", readId: 1 });
  cluster.deliver((message) => message.to === first);
  cluster.deliver((message) => message.from === first);
  expect(granted(cluster, "a")).to.deep.equal([1]);
  cluster.settle();
  return cluster;
}

describe("the recipients of a read's confirmation round (R18)", () => {
  it("a round is sent only to the follower that answered the last broadcast first", () => {
    for (const first of ["b", "c"]) {
      const cluster = clusterWithFastPeer(first);
      cluster.get("a").step({ kind: "read", readId: 2 });
      expect(heartbeatRecipients(cluster)).to.deep.equal([first]);
      cluster.settle();
      expect(granted(cluster, "a")).to.deep.equal([1, 2]);
    }
  });

  it("a round is broadcast if the fast peer does not answer, and the next one uses a new fast peer", () => {
    const cluster = clusterWithFastPeer("b");
    cluster.isolate("b");
    cluster.get("a").step({ kind: "read", readId: 2 });
    cluster.round(2);
    expect(granted(cluster, "a")).to.deep.equal([1, 2]);
    cluster.network = [];
    cluster.get("a").step({ kind: "read", readId: 3 });
    expect(heartbeatRecipients(cluster)).to.deep.equal(["c"]);
  });

  it("a round is broadcast at once when the connection to the fast peer drops", () => {
    const cluster = clusterWithFastPeer("b");
    cluster.get("a").step({ kind: "read", readId: 2 });
    cluster.network = [];
    cluster.get("a").step({ kind: "connectionLost", peer: serverId("b") });
    expect(heartbeatRecipients(cluster)).to.deep.equal(["b", "c"]);
    cluster.isolate("b");
    cluster.settle();
    expect(granted(cluster, "a")).to.deep.equal([1, 2]);
  });

  it("regular heartbeats still go to all when they are due, however many rounds there are", () => {
    const cluster = clusterWithFastPeer("b");
    let regular = 0;
    for (let tick = 0; tick < 5 * HEARTBEAT_TICKS; tick++) {
      cluster.get("a").step({ kind: "read", readId: 10 + tick });
      cluster.settle();
      cluster.tick("a");
      if (heartbeatRecipients(cluster).includes("c")) regular += 1;
      cluster.settle();
    }
    expect(regular).to.equal(5);
  });

  it("a round is broadcast if, after a promotion, leader and fast peer are no longer a majority", () => {
    const cluster = new Cluster(["a", "b", "c"], {
      servers: ["a", "b", "c", "d"],
      configuration: configurationOf(["a", "b", "c"], { learners: ["d"] }),
    });
    const a = cluster.elect("a");
    a.step({ kind: "read", readId: 1 });
    cluster.deliver((message) => message.to === "b");
    cluster.deliver((message) => message.from === "b");
    cluster.settle();
    a.step({
      kind: "changeMembership",
      change: { members: [{ kind: "promote", id: serverId("d") }], joint: "auto" },
    });
    expect(a.status.configuration.voters).to.have.length(4);
    cluster.network = [];
    a.step({ kind: "read", readId: 2 });
    expect(heartbeatRecipients(cluster)).to.deep.equal(["b", "c", "d"]);
    cluster.settle();
    expect(granted(cluster, "a")).to.deep.equal([1, 2]);
  });
});
