import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { LogCompactedError, LogRangeError, groupId, logIndex } from "raft-ts";
import { Applier } from "../../../dist/group/replica/applier.js";
import { frameOf } from "../../support/core-values.js";
import { CATCH_UP_LIMITS } from "../../../dist/group/replica/catch-up-limits.js";

// `Applier` feeds committed entries to the state machine in batches. It is suspended while a snapshot is installed, and
// `resume` takes that snapshot's index. `commit(n)` commits up to index n, and `applied()` returns the applied index.

/** Builds an applier that no client waits for. Reads from its log fail with `readFailure`, if one is given. */
function member(readFailure?: Error) {
  const failures: unknown[] = [];
  const cached = (_group: number, from: number, to: number) =>
    readFailure ? null : Array.from({ length: to - from }, (_, at) => frameOf(from + at, 1));
  const applier = new Applier({
    limits: CATCH_UP_LIMITS,
    group: groupId(1),
    appliedIndex: logIndex(0),
    log: { cached, read: () => Promise.reject(readFailure) },
    machine: () => ({ apply: async (frames) => frames.map(() => null) }),
    isAwaited: () => false,
    onResult() {},
    onApplied() {},
    onTook() {},
    onFailed: (failure: unknown) => failures.push(failure),
  });
  const commit = (index: number) =>
    applier.add({ from: logIndex(applier.commitIndex + 1), to: logIndex(index + 1) });
  return { applier, commit, failures, applied: () => nextTurn().then(() => applier.appliedIndex) };
}

describe("Applier's pauses (R23, F4)", () => {
  const { pass } = stoppedClock();

  it("applies entries that nobody awaits after a short time", async () => {
    const { applied, commit } = member();
    commit(5);
    commit(9);
    expect(await applied()).to.equal(0);
    pass(100);
    expect(await applied()).to.equal(9);
  });

  for (const halt of ["stop", "suspend"] as const)
    it(`applies nothing after a ${halt}, not even what it was reading`, async () => {
      const { applied, applier, commit } = member();
      commit(200);
      await applier[halt]();
      commit(400);
      expect(await applied()).to.equal(0);
    });

  const compacted = new LogCompactedError(groupId(1), logIndex(1), logIndex(5));
  for (const [error, halt, isFatal] of [
    [compacted, "suspend", false],
    [new LogRangeError(groupId(1), 1, 201, 0), "suspend", false],
    [new TypeError("bug"), "suspend", true],
    [compacted, "stop", true],
  ] as const)
    it(`${isFatal ? "reports" : "expects"} a ${error.name} during a ${halt}`, async () => {
      const { applied, applier, commit, failures } = member(error);
      commit(200);
      await applier[halt]();
      expect([await applied(), failures]).to.deep.equal([0, isFatal ? [error] : []]);
    });
});
