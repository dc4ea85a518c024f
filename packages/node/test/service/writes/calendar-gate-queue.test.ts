import { expect } from "chai";
import { CalendarGate } from "../../../dist/service/writes/calendar-gate.js";
import { QUEUE_BYTES, gatedWrites } from "./gated-writes.js";
import { standIn } from "../../support/stand-in.js";

// `CalendarGate` queues writes that need the cluster's time until a new leader knows it (`isSettled`). `write()` makes
// such a write, an increment with a TTL, whose deadline is at 100 ms. `outcomes()` returns the kinds of the admitted
// writes and the codes of the refused ones since its last call.

const NEW_LEADER = { leads: true, hasData: true, time: { isSettled: false, nowMs: () => 7 } };

function gateOf(group: object | null = NEW_LEADER) {
  const writes = gatedWrites();
  return {
    ...writes,
    gate: new CalendarGate(() => (group === null ? null : standIn({ group })), writes.admit),
  };
}

describe("CalendarGate's queue (F11)", () => {
  it("holds writes only on a leader with data", () => {
    for (const group of [null, { ...NEW_LEADER, leads: false }, { ...NEW_LEADER, hasData: false }]) {
      const { gate, outcomes, write } = gateOf(group);
      gate.pass(write());
      expect(outcomes()).to.equal("increment");
    }
  });

  it("lets renewals overtake (F5)", () => {
    const { gate, outcomes, write } = gateOf();
    gate.pass(write());
    for (const kind of ["leaseKeepAlive", "sessionKeepAlive"]) gate.pass(write({ command: { kind } }));
    expect(outcomes()).to.equal("leaseKeepAlive, sessionKeepAlive");
  });

  it("refuses writes beyond 32 MiB and at their deadline, and then has room again (C2)", () => {
    const { gate, outcomes, write } = gateOf();
    // The second write takes the queue over its limit, so the third is refused.
    for (const bytes of [QUEUE_BYTES, 1, 1]) gate.pass(write({ bytes }));
    gate.tick(99);
    expect(outcomes()).to.equal("OVERLOADED");
    gate.tick(100);
    gate.pass(write());
    expect([outcomes(), gate.isWaiting]).to.deep.equal(["OVERLOADED, OVERLOADED", true]);
  });

  it("holds a put or a transaction only if some put in it has a TTL", () => {
    const bytes = Buffer.from("k");
    const putFor = (ttlMs: number) => ({ kind: "put", key: bytes, value: bytes, extra: { ttlMs } });
    const txn = (branches: object) => ({ kind: "txn", compares: [], then: [], else: [], ...branches });
    const [lasting, expiring] = [putFor(0), putFor(5)];
    function isHeld(command: object): boolean {
      const { gate, write } = gateOf();
      gate.pass(write({ command }));
      return gate.isWaiting;
    }
    expect(isHeld(lasting)).to.equal(false);
    expect(isHeld(expiring)).to.equal(true);
    expect(isHeld(txn({ then: [lasting] }))).to.equal(false);
    expect(isHeld(txn({ else: [lasting] }))).to.equal(false);
    expect(isHeld(txn({ then: [lasting, expiring] }))).to.equal(true);
    expect(isHeld(txn({ else: [lasting, expiring] }))).to.equal(true);
  });

  it("stamps a change of a stream with the cluster's time (F1)", () => {
    const { gate, write } = gateOf({ ...NEW_LEADER, time: { isSettled: true, nowMs: () => 7 } });
    const change = { kind: "trim", seq: 1 };
    const command = { kind: "streamChange", name: Buffer.from("s"), change, nowMs: 0 };
    const proposal = write({ command });
    gate.pass(proposal);
    expect(proposal.command).to.deep.equal({ ...command, nowMs: 7 });
  });
});
