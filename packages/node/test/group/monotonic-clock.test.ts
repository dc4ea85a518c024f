// `monotonicMicros` is the clock of leader leases. It must never be 0, which in a heartbeat asks for no lease.
import { expect } from "chai";
import { stoppedClock } from "@raftkv/kit";
import { monotonicMicros } from "../../dist/group/monotonic-clock.js";

describe("monotonicMicros (R19)", () => {
  stoppedClock();

  it("is positive from the first instant", () => {
    expect(monotonicMicros()).to.be.above(0);
  });
});
