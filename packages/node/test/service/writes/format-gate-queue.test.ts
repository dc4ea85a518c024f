import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { FormatGate } from "../../../dist/service/writes/format-gate.js";
import { QUEUE_BYTES, gatedWrites } from "./gated-writes.js";
import { standIn } from "../../support/stand-in.js";

// `FormatGate` queues a write that needs a newer log format than the one in effect. `formatOfAll` is the newest that
// all members support. `write()` makes such a write, whose deadline is at 100 ms. `outcomes()` returns the kinds of the
// admitted writes and the codes of the refused ones since its last call.

/** Builds the gate of a leader whose log has format 1. */
function gateOf(formatOfAll: number | null, more = {}) {
  const writes = gatedWrites();
  const group = { leads: true, isCaughtUpLeader: true, formatOfAll };
  const data = { replica: { machine: { settings: { logFormat: 1 } } } };
  return {
    ...writes,
    gate: new FormatGate(() => standIn({ group, data, store: {}, ...more }), writes.admit),
  };
}

describe("FormatGate's queue (F10)", () => {
  stoppedClock();

  it("refuses writes beyond 32 MiB (C2)", () => {
    const { gate, outcomes, write } = gateOf(null);
    // The second write takes the queue over its limit, so the third is refused.
    for (const bytes of [QUEUE_BYTES, 1, 1]) gate.pass(write({ bytes }));
    expect(outcomes()).to.equal("OVERLOADED");
  });

  it("admits a write that every version understands, even while the queue is full", () => {
    const { gate, outcomes, write } = gateOf(null);
    gate.pass(write({ bytes: QUEUE_BYTES + 1 }));
    gate.pass(write({ command: { kind: "put" }, envelope: {} }));
    expect(outcomes()).to.equal("put");
  });

  it("refuses a write at once on a leader without a store", () => {
    const { gate, outcomes, write } = gateOf(null, { store: null });
    gate.pass(write());
    expect(outcomes()).to.equal("UNAVAILABLE");
  });

  for (const [formatOfAll, percent, code] of [
    [null, 80, "NOT_UPGRADED"],
    [8, 100, "UNAVAILABLE"],
  ] as const)
    it(`waits for ${percent}% of a write's time if the members' format is ${formatOfAll ?? "unknown"}`, () => {
      const { gate, outcomes, write } = gateOf(formatOfAll);
      gate.pass(write());
      gate.tick(percent - 1);
      expect(outcomes()).to.equal("");
      gate.tick(percent);
      expect(outcomes()).to.equal(code);
    });
});
