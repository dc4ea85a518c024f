import { expect } from "chai";
import { setImmediate } from "node:timers/promises";
import { HistoryMonitor } from "../../../dist/group/upkeep/history-monitor.js";
import { withSetClock } from "../../support/set-clock.js";
import { standIn } from "../../support/stand-in.js";

// `HistoryMonitor` reports how long old revisions are kept (a `keepMs` of 0 is for ever), and warns if they fill the
// store. `counts` says how often it measured the fake store's sizes, sampled its old versions, and warned.

const MIB = 1024 * 1024;

function monitorOf({ historyBytes = 16 * MIB, latestBytes = 1, settings = {} } = {}) {
  const counts = { measured: 0, sampled: 0, warned: 0 };
  const store = {
    sizes() {
      counts.measured += 1;
      return { historyBytes, latestBytes };
    },
    oldVersionsShare() {
      counts.sampled += 1;
      return 1;
    },
  };
  const monitor = new HistoryMonitor(
    standIn({
      keepMs: 0,
      machine: () => ({ settings }),
      store: () => store,
      logger: { warn: () => (counts.warned += 1) },
    }),
  );
  return { counts, monitor };
}

describe("HistoryMonitor", () => {
  it("prefers the cluster's limit to the node's", () => {
    expect(monitorOf().monitor.status).to.include({ keepMs: 0, source: "node" });
    expect(monitorOf({ settings: { historyKeepMs: 5 } }).monitor.status).to.include({
      keepMs: 5,
      source: "cluster",
    });
  });

  it("warns only of unlimited history that has 16 MiB and is most of the store", async () => {
    for (const [store, warned] of [
      [{}, 1],
      [{ historyBytes: 16 * MIB - 1 }, 0],
      [{ latestBytes: 16 * MIB }, 0],
      [{ settings: { historyKeepMs: 1 } }, 0],
    ] as const) {
      const { counts, monitor } = monitorOf(store);
      await monitor.measureBriefly();
      expect(counts.warned, JSON.stringify(store)).to.equal(warned);
    }
  });

  it("measures after ten seconds and then each minute, or after ten seconds again if it is hurried", () =>
    withSetClock(async (pass) => {
      const { counts, monitor } = monitorOf();

      async function expectMeasurementAfter(ms: number): Promise<void> {
        const before = counts.measured;
        for (const [stepMs, added] of [
          [ms - 1, 0],
          [1, 1],
        ] as const) {
          pass(stepMs);
          monitor.tick(performance.now());
          await setImmediate();
          expect(counts.measured).to.equal(before + added);
        }
      }
      await expectMeasurementAfter(10_000);
      await expectMeasurementAfter(60_000);
      monitor.hurry();
      await expectMeasurementAfter(10_000);
      expect(counts).to.include({ sampled: 1, warned: 1 });
    }));
});
