import { expect } from "chai";
import { Permits } from "../../dist/queue/worker/permits.js";

const DAY_MS = 86_400_000;

describe("the permits of a shift (C20)", () => {
  for (const isSeenBefore of [true, false])
    it(`go on when the queue's time is set back ${isSeenBefore ? "between two requests" : "by a request's own reading"}`, async () => {
      let trueMs = 2 * DAY_MS;
      const clock = { earliestMs: 0, refresh: async () => void (clock.earliestMs = trueMs) };
      const commit = async () => ({ results: [{ kind: "increment", value: 1 }] });
      const client = { txn: () => ({ then: () => ({ commit }) }) };
      const permits = new Permits({ client, clock, layout: { rate: "rate/" } } as never, {
        max: 1,
        perMs: 1_000,
      });
      const { signal } = new AbortController();
      await permits.ask(1, signal);
      expect([permits.use(), permits.use()]).to.deep.equal([true, false]);
      trueMs -= DAY_MS;
      if (isSeenBefore) {
        await clock.refresh();
        expect(permits.waitMs({ isHolding: false })).to.equal(0);
      }
      await permits.ask(1, signal);
      expect(permits.available).to.equal(1);
    });
});
