import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { isTimeLeft, scanTurn } from "../../dist/read/scan-turns.js";

describe("scanTurn and isTimeLeft (C5)", () => {
  const now = performance.now.bind(performance);
  let clockMs = 1_000;
  beforeEach(() => {
    performance.now = () => clockMs;
  });
  afterEach(() => {
    performance.now = now;
  });

  /** Simulates a scan. It checks the time budget before each step, and a step advances the fake clock by 0.5 ms. */
  async function scan(steps: number, onStep: () => void, hasPriority = false): Promise<void> {
    for (let step = 0; step < steps; step += 1) {
      if (!isTimeLeft()) await scanTurn(hasPriority);
      clockMs += 0.5;
      onStep();
      await Promise.resolve();
    }
  }

  it("concurrent scans share 2 ms of each event-loop turn, and progress evenly", async () => {
    const stepsOf = Array.from({ length: 20 }, () => 0);
    const all = { areDone: false };
    const scans = Promise.all(
      stepsOf.map((_, i) => scan(30, () => (stepsOf[i] = (stepsOf[i] ?? 0) + 1))),
    ).then(() => (all.areDone = true));
    let longestMs = 0;
    let turns = 0;
    let mostApart = 0;
    while (!all.areDone) {
      const beganMs = clockMs;
      await nextTurn();
      longestMs = Math.max(longestMs, clockMs - beganMs);
      turns += 1;
      mostApart = Math.max(mostApart, Math.max(...stepsOf) - Math.min(...stepsOf));
    }
    await scans;
    expect(stepsOf).to.deep.equal(Array.from({ length: 20 }, () => 30));
    // One interval that this test measures may include the budgets of two turns.
    expect(longestMs).to.be.at.most(4.5);
    expect(turns).to.be.at.least((20 * 30 * 0.5) / 4.5);
    expect(mostApart, "one that was ahead").to.be.at.most(8);
  });

  it("a scan with priority, as for a log entry, goes ahead of the waiting scans", async () => {
    let done = 0;
    const readers = Promise.all(Array.from({ length: 20 }, () => scan(30, () => (done += 1))));
    await nextTurn();
    const before = done;
    await scan(12, () => {}, true);
    expect(done - before, "steps of readers meanwhile").to.be.below(40);
    await readers;
  });

  it("a scan does not wait while the turn has time left", async () => {
    await nextTurn();
    let turns = 0;
    const count = setImmediate(() => (turns += 1));
    await scan(3, () => {});
    expect(turns).to.equal(0);
    clearImmediate(count);
  });
});
