import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { logIndex } from "raft-ts";
import { Checkpointer } from "../../../dist/group/replica/checkpointer.js";
import { createLogger } from "../../../dist/log-lines/logger.js";

/** Longer than any test takes. */
const INTERVAL_MS = 1_000_000;

/** `made` collects the checkpoints' indexes. `hasSpare` is false on a disk that is low on space. */
function setUp({ hasSpare = true, checkpoint = () => Promise.resolve(logIndex(7)) } = {}) {
  const made: number[] = [];
  const checkpointer = new Checkpointer({
    policy: { checkpointBytes: 1_000, checkpointEntries: 1_000, checkpointIntervalMs: INTERVAL_MS },
    logger: createLogger("silent", "n1", () => ({ group: 1, term: 1 })),
    onTook: () => undefined,
    checkpoint,
    afterwards: (index) => {
      made.push(index);
      return Promise.resolve();
    },
    hasSpare: () => hasSpare,
    onFailed: (error) => {
      throw error;
    },
  });
  return { checkpointer, made };
}

describe("Checkpointer", () => {
  it("takes a checkpoint after the interval, but only if an entry was applied", async () => {
    const { checkpointer, made } = setUp();
    const laterMs = performance.now() + 2 * INTERVAL_MS;
    checkpointer.tick(laterMs);
    await checkpointer.idle();
    expect(made).to.deep.equal([]);
    checkpointer.applied(1, 1);
    checkpointer.tick(performance.now());
    await checkpointer.idle();
    expect(made).to.deep.equal([]);
    checkpointer.tick(laterMs);
    await checkpointer.idle();
    expect(made).to.deep.equal([7]);
  });

  it("takes only one timed checkpoint for an entry, however many intervals pass", async () => {
    const { checkpointer, made } = setUp();
    checkpointer.applied(1, 1);
    for (const intervals of [2, 4]) {
      checkpointer.tick(performance.now() + intervals * INTERVAL_MS);
      await checkpointer.idle();
    }
    expect(made).to.deep.equal([7]);
  });

  it("takes a checkpoint when the bytes or entries since the last one reach their limit", async () => {
    for (const { bytes, entries } of [
      { bytes: 350, entries: 1 },
      { bytes: 1, entries: 350 },
    ]) {
      const { checkpointer, made } = setUp();
      const totalAfterEachBatch: number[] = [];
      for (let batch = 0; batch < 6; batch += 1) {
        checkpointer.applied(bytes, entries);
        await checkpointer.idle();
        totalAfterEachBatch.push(made.length);
      }
      // Every third batch passes the limit of 1,000.
      expect(totalAfterEachBatch).to.deep.equal([0, 0, 1, 1, 1, 2]);
    }
  });

  it("takes a checkpoint without new entries if space is low, so that the log can shrink (W12)", async () => {
    const { checkpointer, made } = setUp({ hasSpare: false });
    checkpointer.tick(performance.now() + 2 * INTERVAL_MS);
    await checkpointer.idle();
    expect(made).to.deep.equal([7]);
  });
});

describe("Checkpointer.now (S2)", () => {
  it("lets all calls during a running checkpoint share the next one, which starts afterwards", async () => {
    let appliedIndex = 1;
    const running: (() => void)[] = [];
    const checkpoint = async () => {
      const index = logIndex(appliedIndex);
      await new Promise<void>((resolve) => running.push(resolve));
      return index;
    };
    const { checkpointer, made } = setUp({ checkpoint });
    const finishCheckpoint = async (): Promise<void> => {
      expect(running, "under way").to.have.length(1);
      running.pop()?.();
      await nextTurn();
    };
    /** Applies enough to make a checkpoint due, and calls `now` this often. Resolves with the calls' results. */
    const applyAndCall = ({ index, calls }: { index: number; calls: number }) => {
      appliedIndex = index;
      const results = Array.from({ length: calls }, () => checkpointer.now());
      checkpointer.applied(1_000, 1_000);
      return Promise.all(results);
    };

    const first = checkpointer.now();
    const duringFirst = applyAndCall({ index: 2, calls: 2 });
    await finishCheckpoint();
    const duringSecond = applyAndCall({ index: 3, calls: 1 });
    await finishCheckpoint();
    const duringThird = applyAndCall({ index: 4, calls: 3 });
    await finishCheckpoint();
    await finishCheckpoint();

    expect(made).to.deep.equal([1, 2, 3, 4]);
    expect(await first).to.equal(1);
    expect(await duringFirst).to.deep.equal([2, 2]);
    expect(await duringSecond).to.deep.equal([3]);
    expect(await duringThird).to.deep.equal([4, 4, 4]);
  });
});
