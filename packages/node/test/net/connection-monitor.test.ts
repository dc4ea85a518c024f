import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { ConnectionMonitor } from "../../dist/net/connection-monitor.js";

// `ConnectionMonitor` bounds the memory of all client connections: their unread replies (`unsentBytes`) and incomplete
// requests (`partialBytes`). `look(nowMs, intervalMs)` is its periodic check, and between checks `sent` and `received`
// add to estimates. It is "crowded" when unread replies exceed half their limit.

/** Monitors connections that hold the given bytes. Both limits are 100. */
function monitoring(kind: "unsentBytes" | "partialBytes", sizes: readonly number[]) {
  const dropped: number[] = [];
  const stalls: boolean[] = [];
  const connections = sizes.map((size) => ({
    unsentBytes: 0,
    partialBytes: 0,
    [kind]: size,
    look: (_: number, wasAsleep: boolean) => stalls.push(wasAsleep),
    drop: () => dropped.push(size),
  }));
  return {
    dropped,
    stalls,
    monitor: new ConnectionMonitor(
      { silenceMs: 400, allUnreadBytesMax: 100, partialBytesMax: 100 },
      new Set(connections),
    ),
  };
}

describe("ConnectionMonitor (C7)", () => {
  const clock = stoppedClock();

  it("drops the largest connections until the rest fit", () => {
    for (const kind of ["unsentBytes", "partialBytes"] as const)
      for (const [sizes, largest] of [
        [[40, 60], []],
        [[41, 60], [60]],
        [[40, 70, 60], [70]],
        [
          [41, 70, 60],
          [70, 60],
        ],
      ] as const) {
        const { dropped, monitor } = monitoring(kind, sizes);
        monitor.look(0, 10);
        expect(dropped).to.deep.equal(largest);
      }
  });

  it("recounts between checks when an estimate is too high, at most every 20 ms", () => {
    for (const [kind, report, allowed] of [
      ["unsentBytes", "sent", 50],
      ["partialBytes", "received", 100],
    ] as const)
      for (const [excess, afterMs, drops] of [
        [0, 20, 0],
        [1, 19, 0],
        [1, 20, 1],
      ] as const) {
        const { dropped, monitor } = monitoring(kind, [101]);
        clock.nowMs += afterMs;
        monitor[report](allowed);
        monitor[report](excess);
        expect(dropped).to.have.length(drops);
      }
  });

  it("is no longer crowded once the replies have been read", () => {
    const { monitor } = monitoring("unsentBytes", [50]);
    monitor.sent(51);
    expect(monitor.isCrowded).to.equal(true);
    monitor.look(0, 10);
    expect(monitor.isCrowded).to.equal(false);
  });

  it("reports a stall if a check is late by over an interval and a quarter of the silence", () => {
    const { monitor, stalls } = monitoring("unsentBytes", [0]);
    // Checks may be 10 + 10 + 400 / 4 = 120 ms apart. These gaps are 120, 121 and 10.
    for (const nowMs of [120, 241, 251]) monitor.look(nowMs, 10);
    expect(stalls).to.deep.equal([false, true, false]);
  });
});
