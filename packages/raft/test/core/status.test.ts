import { expect } from "chai";
import { logIndex, serverId } from "../../dist/core/index.js";
import { Cluster, ELECTION_TICKS, HEARTBEAT_TICKS, configurationOf } from "./support/cluster.js";
import { TICK_MICROS } from "./support/server.js";
import { formatStatus } from "./support/format-status.js";

const LEASE = { electionTimeoutMicros: ELECTION_TICKS * TICK_MICROS, marginPercent: 25 };

describe("formatStatus", () => {
  it("shows the members, each follower's progress, a full window, a silent member and the lease", () => {
    const cluster = new Cluster(["a", "b", "w"], {
      configuration: { ...configurationOf(["a", "b", "w"], { witnesses: ["w"] }), lease: LEASE },
      options: { inflightMessagesMax: 1 },
    });
    cluster.outwaitPromises();
    const a = cluster.elect("a");
    cluster.crash("w");
    cluster.propose("a", "x");
    cluster.round(ELECTION_TICKS + HEARTBEAT_TICKS);
    const text = formatStatus(a.status, a.nowMicros);
    expect(text).to.include("a: leader in term 1, leader a, voted for a");
    expect(text).to.include("voters a b w(w), leases of 100000 µs less 25 %");
    expect(text).to.include("b: replicate, match 2, next 3");
    expect(text).to.match(
      /w: replicate, match 1, next 3, 1 in flight, 33 bytes, window full, not heard for \d+ ticks/,
    );
    expect(text).to.match(/lease for \d+ µs more/);
    expect(formatStatus(a.status, (a.status.leaseEndMicros ?? 0) + 1)).to.include("lease ended");
  });

  it("shows a pending snapshot, a leadership transfer and an unknown leader", () => {
    const cluster = new Cluster(["a", "b", "c"]);
    const a = cluster.elect("a");
    cluster.isolate("b");
    cluster.propose("a", "x", "y");
    cluster.settle();
    a.compact(logIndex(3));
    cluster.mend();
    cluster.heldSnapshots.add("b");
    cluster.until("b awaits it", () => cluster.get("b").status.incomingSnapshot !== null);
    expect(formatStatus(cluster.get("b").status)).to.include("awaits a snapshot up to entry 3 from a");
    expect(formatStatus(a.status)).to.match(/b: snapshot, match \d, next \d, snapshot up to 3/);
    a.step({ kind: "transferLeadership", to: serverId("b") });
    expect(formatStatus(a.status)).to.include("handing over to b for 0 ticks");
    expect(formatStatus(cluster.restart("c").status)).to.include("no leader known");
  });
});
