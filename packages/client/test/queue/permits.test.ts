import { expect } from "chai";
import { toRate } from "../../dist/queue/queue-options.js";
import { Permits } from "../../dist/queue/worker/permits.js";

const DAY_MS = 86_400_000;

/** Returns the permits for one job a second, and the cluster's time, which their clock reads on each refresh. */
function onePermitASecond() {
  const cluster = { nowMs: 2 * DAY_MS };
  const clock = { earliestMs: 0, refresh: async () => void (clock.earliestMs = cluster.nowMs) };
  // The fake cluster reports each window's counter as 1, so a request always gets the window's only permit.
  const commit = async () => ({ results: [{ kind: "increment", value: 1 }] });
  const client = { txn: () => ({ then: () => ({ commit }) }) };
  const context = { client, clock, layout: { counter: () => "rate" } };
  return { clock, cluster, permits: new Permits(context as never, { max: 1, perMs: 1_000 }) };
}

async function useUpWindow(permits: Permits): Promise<void> {
  await permits.ask(1);
  expect(permits.use()).to.equal(true);
  expect(permits.use()).to.equal(false);
}

describe("toRate (C20)", () => {
  it("leaves a whole number in a long window as it is", () => {
    expect(toRate({ max: 5, perMs: 30 * DAY_MS })).to.deep.equal({ max: 5, perMs: 30 * DAY_MS });
  });

  it("reads numbers that are given as text", () => {
    expect(toRate({ max: "5", perMs: "1000" } as never)).to.deep.equal({ max: 5, perMs: 1_000 });
  });

  it("makes a small fraction whole by scaling the window", () => {
    expect(toRate({ max: 0.5, perMs: 1_000 })).to.deep.equal({ max: 1, perMs: 2_000 });
    expect(toRate({ max: 2.5, perMs: 1_000 })).to.deep.equal({ max: 2, perMs: 800 });
  });

  it("rounds a large fraction down, and keeps its window", () => {
    expect(toRate({ max: 1_000 / 3, perMs: "24h" } as never)).to.deep.equal({ max: 333, perMs: DAY_MS });
  });

  it("merges short windows into one of 100 ms", () => {
    expect(toRate({ max: 1, perMs: 50 })).to.deep.equal({ max: 2, perMs: 100 });
    expect(toRate({ max: 3, perMs: 1 })).to.deep.equal({ max: 300, perMs: 100 });
  });
});

describe("Permits (C20)", () => {
  it("survive a clock that is set back between requests", async () => {
    const { clock, cluster, permits } = onePermitASecond();
    await useUpWindow(permits);
    cluster.nowMs -= DAY_MS;
    await clock.refresh();
    expect(permits.waitMs({ isHolding: false })).to.equal(0);
    await permits.ask(1);
    expect(permits.available).to.equal(1);
  });

  it("survive a clock that is set back during a request", async () => {
    const { cluster, permits } = onePermitASecond();
    await useUpWindow(permits);
    cluster.nowMs -= DAY_MS;
    await permits.ask(1);
    expect(permits.available).to.equal(1);
  });
});
