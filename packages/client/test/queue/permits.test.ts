import { expect } from "chai";
import { toRate } from "../../dist/queue/queue-options.js";
import { Permits } from "../../dist/queue/worker/permits.js";

const DAY_MS = 86_400_000;

describe("the permits of a worker's rate limit (C20)", () => {
  it("are normalized by toRate() to a whole number in a window of at least 100 ms", () => {
    // Each row is `[max, perMs]`, and each result is "max/perMs".
    const given = [
      [5, 30 * DAY_MS],
      ["5", "1000"],
      [0.5, 1_000],
      [2.5, 1_000],
      [1, 50],
      [3, 1],
      [1_000 / 3, "24h"],
    ];
    const rates = given.map(([max, perMs]) => Object.values(toRate({ max, perMs } as never)).join("/"));
    expect(rates).to.deep.equal([
      `5/${30 * DAY_MS}`,
      "5/1000",
      "1/2000",
      "2/800",
      "2/100",
      "300/100",
      `333/${DAY_MS}`,
    ]);
  });

  for (const isSeenBefore of [true, false])
    it(`survive a clock that is set back ${isSeenBefore ? "between requests" : "during a request"}`, async () => {
      let trueMs = 2 * DAY_MS;
      const clock = { earliestMs: 0, refresh: async () => void (clock.earliestMs = trueMs) };
      // The stubbed cluster reports each window's counter as 1, so a request always gets the window's only permit.
      const commit = async () => ({ results: [{ kind: "increment", value: 1 }] });
      const client = { txn: () => ({ then: () => ({ commit }) }) };
      const permits = new Permits({ client, clock, layout: { counter: () => "rate" } } as never, {
        max: 1,
        perMs: 1_000,
      });
      await permits.ask(1);
      expect([permits.use(), permits.use()]).to.deep.equal([true, false]);
      trueMs -= DAY_MS;
      if (isSeenBefore) {
        await clock.refresh();
        expect(permits.waitMs({ isHolding: false })).to.equal(0);
      }
      await permits.ask(1);
      expect(permits.available).to.equal(1);
    });
});
