import { expect } from "chai";
import { ClusterClock } from "../../dist/queue/clock.js";
import { showPauses } from "../support/steady-clock.js";

describe("ClusterClock (F11)", () => {
  afterEach(showPauses);

  it("treats a timestamp as a span of one millisecond, so that no delayed job runs early", async () => {
    performance.now = () => 0;
    const clock = new ClusterClock({
      append: () => Promise.resolve({ first: 0, timestampMs: 1_000 }),
    } as never);
    await clock.refresh();
    expect([clock.earliestMs, clock.latestMs]).to.deep.equal([1_000, 1_001]);
  });
});
