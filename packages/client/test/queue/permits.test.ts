import { expect } from "chai";
import { toRate } from "../../dist/queue/queue-options.js";
import { Permits } from "../../dist/queue/worker/permits.js";

const DAY_MS = 86_400_000;

describe("the permits of an epoch (C20)", () => {
  it("are whole, in a window of at least 100 ms", () => {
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
    it(`go on when the queue's time is set back ${isSeenBefore ? "between two requests" : "by a request's own reading"}`, async () => {
      let trueMs = 2 * DAY_MS;
      const clock = { earliestMs: 0, refresh: async () => void (clock.earliestMs = trueMs) };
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
