import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { decodeReason } from "../../dist/peer/reason.js";
import { PeerRefusals } from "../../dist/peer/formation/peer-refusals.js";
import { member, peer, record, three } from "../support/founders.js";

// `PeerRefusals` picks the refusal that a node's health probes report. `refusedCluster` and `welcomedCluster` record
// this node's verdict on a cluster, and `refusedBy` a peer's refusal of this node. REPLACING means that the leader is
// going to give this node the place of a member that lost its data.

const EMPTY = record({ clusterId: null, start: "init", members: [] });

describe("PeerRefusals of an empty node with --auto", () => {
  it("reports a peer's REPLACING in place of its own WRONG_CLUSTER only after accepting a cluster", () => {
    const refusals = new PeerRefusals(true);
    refusals.refusedCluster({ code: "WRONG_CLUSTER", message: "n1 joins only another cluster" });
    refusals.refusedBy("n2", { code: "REPLACING", message: "the leader replaces that server" });
    expect(refusals.of(EMPTY, { kind: "admission" })).to.include({ code: "WRONG_CLUSTER" });
    refusals.welcomedCluster();
    expect(refusals.of(EMPTY, { kind: "admission" })).to.include({ code: "REPLACING" });
  });
});

describe("PeerRefusals", () => {
  const clock = stoppedClock();
  /** A refusal counts for this long. */
  const FRESH_MS = 3_000;
  /** A refused node with --auto counts as waiting for this long. */
  const GRACE_MS = 5_000;

  function setUp({ isAuto = false, own = record() } = {}) {
    const refusals = new PeerRefusals(isAuto);
    const refuse = (name: string, code: string, message = "") =>
      refusals.refusedBy(name, decodeReason({ code, message }));
    return { refusals, refuse, reported: () => refusals.of(own, { kind: "admission" }) };
  }

  it("reports a member as shut out only if more than half of its cluster refuse it", () => {
    const own = record({ clusterId: "c", members: [...three(), member("n4")] });
    const { refusals, refuse, reported } = setUp({ own });
    refuse("n2", "REMOVED");
    refuse("n3", "REMOVED");
    refuse("n4", "IDENTITY_CHANGED");
    expect(reported(), "a wiped peer sends IDENTITY_CHANGED").to.equal(null);
    refuse("n4", "REMOVED");
    expect(reported()?.code).to.equal("REMOVED");
    refusals.met(peer({ name: "n4", clusterId: null }));
    expect(reported(), "a wiped peer has no say").to.equal(null);
  });

  it("reports another founder's refusal until it is no longer fresh", () => {
    const { refusals, refuse, reported } = setUp();
    refusals.met(peer({ name: "n2", clusterId: null }));
    refuse("n2", "WRONG_CLUSTER");
    clock.nowMs = FRESH_MS - 1;
    expect(reported()).to.include({ code: "WRONG_CLUSTER", isWaiting: false });
    clock.nowMs = FRESH_MS;
    expect(reported()).to.equal(null);
  });

  it("ignores the refusals that are about their sender", () => {
    const { refuse, reported } = setUp();
    refuse("n2", "WRONG_NODE");
    refuse("n3", "OLDER_COPY");
    expect(reported()).to.equal(null);
  });

  it("prefers the cluster's verdict to the refusal of another empty node", () => {
    for (const verdict of ["NOT_REPLACED", "WRONG_KIND"]) {
      const { refuse, reported } = setUp();
      refuse("n2", "IDENTITY_CHANGED");
      refuse("n3", verdict);
      expect(reported()?.code).to.equal(verdict);
    }
  });

  it("lets a node with --join wait to be added, unless it runs with --auto", () => {
    for (const { code, isAuto, isReported } of [
      { code: "UNKNOWN_MEMBER", isAuto: false, isReported: false },
      { code: "WRONG_CLUSTER", isAuto: false, isReported: false },
      { code: "WRONG_KIND", isAuto: false, isReported: true },
      { code: "UNKNOWN_MEMBER", isAuto: true, isReported: true },
    ]) {
      const { refuse, reported } = setUp({ isAuto, own: record({ start: "join" }) });
      refuse("n2", code);
      expect(reported() !== null, code).to.equal(isReported);
    }
  });

  it("counts as waiting while this node or the refusing founder looks for a backup (B11)", () => {
    const { refusals, refuse, reported } = setUp();
    refuse("n2", "WRONG_CLUSTER");
    expect(refusals.of(record(), { kind: "backup", reason: "it restores" })?.isWaiting).to.equal(true);
    refuse("n2", "WRONG_CLUSTER", "n2 founds no cluster before it has settled what its backup holds");
    expect(reported()?.isWaiting).to.equal(true);
  });

  /** Repeats a refusal every second until the grace is over, and returns whether the node was waiting each time. */
  function waitingUnder(code: string, { refusesCluster = false } = {}) {
    const { refusals, refuse, reported } = setUp({ isAuto: true });
    const waiting: (boolean | undefined)[] = [];
    for (clock.nowMs = 0; clock.nowMs <= GRACE_MS; clock.nowMs += 1_000) {
      if (refusesCluster) refusals.refusedCluster({ code: "WRONG_CLUSTER", message: "" });
      refuse("n2", code);
      waiting.push(reported()?.isWaiting);
    }
    return waiting;
  }

  it("with --auto, waits for five seconds, or for as long as the leader is going to admit it (R30)", () => {
    const forFiveSeconds = [true, true, true, true, true, false];
    expect(waitingUnder("NOT_REPLACED")).to.deep.equal(forFiveSeconds);
    expect(waitingUnder("REPLACING", { refusesCluster: true })).to.deep.equal(forFiveSeconds);
    expect(waitingUnder("REPLACING")).to.deep.equal([true, true, true, true, true, true]);
  });
});
