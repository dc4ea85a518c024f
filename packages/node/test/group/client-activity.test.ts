import { expect } from "chai";
import { ClientActivity } from "../../dist/group/client-activity.js";

describe("ClientActivity", () => {
  let [appliedIndex, nowMs] = [0, 0];
  let activity: ClientActivity;
  beforeEach(() => {
    [appliedIndex, nowMs] = [0, 0];
    activity = new ClientActivity({ appliedIndex: () => appliedIndex, nowMs: () => nowMs });
  });

  /** Reads at the given interval for three seconds. Returns the distinct results of `isQuiet` in the last second. */
  function quietWithReadsEvery(intervalMs: number): boolean[] {
    const answers = new Set<boolean>();
    for (const endMs = nowMs + 3_000; nowMs < endMs; nowMs += intervalMs) {
      activity.noteRead();
      const isQuiet = activity.isQuiet();
      if (endMs - nowMs <= 1_000) answers.add(isQuiet);
    }
    return [...answers];
  }

  it("becomes quiet one second after a write", () => {
    expect(activity.isQuiet()).to.equal(true);
    appliedIndex += 1;
    activity.tick(nowMs);
    nowMs = 999;
    expect(activity.isQuiet()).to.equal(false);
    nowMs = 1_000;
    expect(activity.isQuiet()).to.equal(true);
  });

  it("is not quiet after a single long read, and never in an embedded node", () => {
    activity.noteLongRead();
    expect(activity.isQuiet()).to.equal(false);
    const embedded = new ClientActivity({ appliedIndex: () => 0, nowMs: () => 5_000, isEmbedded: true });
    expect(embedded.isQuiet()).to.equal(false);
  });

  it("counts 20 reads a second as activity, but not 5, which may be health probes", () => {
    expect(quietWithReadsEvery(200)).to.deep.equal([true]);
    expect(quietWithReadsEvery(50)).to.deep.equal([false]);
    expect(quietWithReadsEvery(200)).to.deep.equal([true]);
  });
});
