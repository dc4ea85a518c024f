import { expect } from "chai";
import { ClusterClock } from "../../dist/queue/clock.js";
import { showPauses } from "../support/steady-clock.js";

describe("a queue's reading of the cluster's time (F11)", () => {
  afterEach(showPauses);

  it("spans the whole millisecond of its timestamp, so that no delayed job is early", async () => {
    performance.now = () => 0;
    const clock = new ClusterClock({
      append: () => Promise.resolve({ first: 0, timestampMs: 1_000 }),
    } as never);
    await clock.refresh();
    expect([clock.earliestMs, clock.latestMs]).to.deep.equal([1_000, 1_001]);
  });
});
