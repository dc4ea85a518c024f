import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { logIndex } from "raft-ts";
import { Checkpointer } from "../../../dist/group/replica/checkpointer.js";
import { createLogger } from "../../../dist/log-lines/logger.js";

/** Longer than any test takes. */
const INTERVAL_MS = 1_000_000;

/** Returns a `Checkpointer` as `one`, and its checkpoints' indexes as `made`. `hasSpare` is false on a low disk. */
function checkpointer(hasSpare: () => boolean, checkpoint = () => Promise.resolve(logIndex(7))) {
  const made: number[] = [];
  const one = new Checkpointer({
    policy: { checkpointBytes: 1_000, checkpointEntries: 1_000, checkpointIntervalMs: INTERVAL_MS },
    logger: createLogger("silent", "n1", () => ({ group: 1, term: 1 })),
    onTook: () => undefined,
    checkpoint,
    afterwards: (index) => {
      made.push(index);
      return Promise.resolve();
    },
    hasSpare,
    onFailed: (error) => {
      throw error;
    },
  });
  return { made, one };
}

describe("Checkpointer", () => {
  it("takes a checkpoint after the interval, but only if an entry was applied", async () => {
    const { made, one } = checkpointer(() => true);
    const laterMs = performance.now() + 2 * INTERVAL_MS;
    one.tick(laterMs);
    await one.idle();
    expect(made).to.deep.equal([]);
    one.applied(1, 1);
    one.tick(performance.now());
    await one.idle();
    expect(made).to.deep.equal([]);
    one.tick(laterMs);
    await one.idle();
    expect(made).to.deep.equal([7]);
  });

  it("takes a checkpoint when the bytes or entries since the last one reach their limit", async () => {
    for (const [bytes, entries] of [
      [350, 1],
      [1, 350],
    ] as const) {
      const { made, one } = checkpointer(() => true);
      const counts: number[] = [];
      for (let batch = 0; batch < 6; batch += 1) {
        one.applied(bytes, entries);
        await one.idle();
        counts.push(made.length);
      }
      expect(counts).to.deep.equal([0, 0, 1, 1, 1, 2]);
    }
  });

  it("takes a checkpoint without new entries if space is low, so that the log can shrink (W12)", async () => {
    const { made, one } = checkpointer(() => false);
    one.tick(performance.now() + 2 * INTERVAL_MS);
    await one.idle();
    expect(made).to.deep.equal([7]);
  });
});

describe("Checkpointer.now (S2)", () => {
  it("lets all calls during a running checkpoint share the next one, which starts afterwards", async () => {
    let appliedIndex = 1;
    const ends: (() => void)[] = [];
    const { made, one } = checkpointer(
      () => true,
      async () => {
        const index = logIndex(appliedIndex);
        await new Promise<void>((resolve) => ends.push(resolve));
        return index;
      },
    );
    const asked = [one.now()];
    for (const requesters of [2, 1, 3]) {
      appliedIndex += 1;
      for (let i = 0; i < requesters; i += 1) asked.push(one.now());
      one.applied(1_000, 1_000);
      expect(ends, "under way").to.have.length(1);
      ends.pop()?.();
      await nextTurn();
    }
    ends.pop()?.();
    await nextTurn();
    expect(made).to.deep.equal([1, 2, 3, 4]);
    expect(await Promise.all(asked)).to.deep.equal([1, 2, 2, 3, 4, 4, 4]);
  });
});
