import { assert } from "chai";
import { FAULTS, planRound, sharesGroup } from "@raftkv/chaos";
import { Random } from "@raftkv/kit";
import { NEMESES } from "../nemeses/all.js";
import { OPENING, planRun } from "./schedule.js";

const ALL = NEMESES.map(({ name }) => name);
const TOTAL_MS = 300_000;

/** Returns the random choices of a schedule, including the first choice within each fault. */
function drawn(faults: ReturnType<typeof planRun>): unknown[] {
  return faults.map(({ lastsMs, nemesis, random, startMs }) => [
    nemesis.name,
    startMs,
    lastsMs,
    random.next(),
  ]);
}

describe("the schedule of faults", () => {
  it("is the same for the same seed, and another for another", () => {
    const plan = (seed: number): unknown[] => drawn(planRun(ALL, TOTAL_MS, new Random(seed)));
    assert.deepEqual(plan(7), plan(7));
    assert.notDeepEqual(plan(7), plan(8));
  });

  it("has every kind that was chosen, none else, and ends in time", () => {
    for (let seed = 1; seed <= 50; seed += 1) {
      const chosen = ALL.filter((_, at) => at % 2 === seed % 2);
      const faults = planRun(chosen, TOTAL_MS, new Random(seed));
      assert.sameMembers([...new Set(faults.map(({ nemesis }) => nemesis.name))], chosen);
      for (const { lastsMs, startMs } of faults) assert.isAtMost(startMs + lastsMs, TOTAL_MS);
    }
  });

  it("lets faults overlap, but none with another of its group", () => {
    let overlaps = 0;
    for (let seed = 1; seed <= 50; seed += 1) {
      const faults = planRun(ALL, TOTAL_MS, new Random(seed));
      for (const [at, fault] of faults.entries()) {
        const meanwhile = faults
          .slice(at + 1)
          .filter(({ startMs }) => startMs < fault.startMs + fault.lastsMs);
        overlaps += meanwhile.length;
        for (const { nemesis } of meanwhile) assert.isFalse(sharesGroup(nemesis, fault.nemesis));
      }
    }
    assert.isAbove(overlaps, 0);
  });

  it("opens a run of one minute with the README's four faults, and goes on with others, for 2,000 seeds", () => {
    for (let seed = 1; seed <= 2_000; seed += 1) {
      const planned = planRun(ALL, 52_800, new Random(seed)).map(({ nemesis }) => nemesis);
      assert.sameOrderedMembers(planned.slice(0, 4), [...OPENING], `seed ${seed}`);
      assert.isAbove(planned.length, 4, `seed ${seed}`);
    }
  });

  it("has each fault of `raftkv chaos` once in every round, within 25 seconds, for 2,000 seeds", () => {
    for (let seed = 1; seed <= 2_000; seed += 1) {
      const round = planRound(FAULTS, new Random(seed));
      assert.sameMembers(
        round.map(({ nemesis }) => nemesis),
        [...FAULTS],
        `seed ${seed}`,
      );
      for (const { lastsMs, startMs } of round) assert.isBelow(startMs + lastsMs, 25_000, `seed ${seed}`);
    }
  });

  it("is empty without a nemesis, or without time", () => {
    assert.deepEqual(planRun([], TOTAL_MS, new Random(1)), []);
    assert.deepEqual(planRun(ALL, 100, new Random(1)), []);
  });
});
