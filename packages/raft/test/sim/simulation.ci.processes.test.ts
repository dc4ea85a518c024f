// A trace is a hash of the events of one simulated run. A mark names a situation that the runs should reach.
import { expect } from "chai";
import { UsageError } from "@raftkv/kit";
import { parseOptions, replayLine } from "./arguments.js";
import { NO_OVERRIDES } from "./parameters.js";
import { runSeeds } from "./pool.js";
import { Random } from "./random.js";
import { Scheduler } from "./scheduler.js";
import { simulate } from "./simulation.js";
import { Summary } from "./summary.js";
import { TRACES } from "./traces.js";

describe("the simulator", () => {
  it("reproduces the traces recorded in traces.ts, so that any change of behaviour is noticed", async () => {
    expect(TRACES).to.have.length(20);
    for (const [seed, trace] of TRACES) {
      const outcome = await simulate(seed, NO_OVERRIDES);
      expect(outcome.failure, replayLine(seed, NO_OVERRIDES)).to.equal(null);
      expect(outcome.trace, `the trace of seed ${seed}; traces.ts says what to do`).to.equal(trace);
    }
  });

  it("produces the same trace for the same seed, and a different trace for another seed", async () => {
    const [first, again, other] = await Promise.all([1, 1, 2].map((seed) => simulate(seed, NO_OVERRIDES)));
    expect(again).to.deep.equal(first);
    expect(other?.trace).to.not.equal(first?.trace);
  });

  it("passes 20 more seeds in threads, with at least 2,000 steps each", async () => {
    const summary = new Summary();
    const onOutcome = (outcome: Parameters<Summary["add"]>[0]): boolean => {
      summary.add(outcome);
      return true;
    };
    await runSeeds({
      overrides: NO_OVERRIDES,
      seeds: { from: 101, to: 120 },
      jobs: 2,
      onOutcome,
    });
    expect(summary.failures.map(({ seed, failure }) => `${seed}: ${failure?.message}`)).to.deep.equal([]);
    expect(summary.seeds).to.equal(20);
    expect(summary.stepsMin).to.be.at.least(2_000);
  });

  it("fails a run of 2,000 seeds, but not of 1,999, if a mark or a kind of fault never occurred", async () => {
    const summary = new Summary();
    const outcome = await simulate(1, { ...NO_OVERRIDES, servers: 1, steps: 10 });
    for (let seed = 1; seed <= 1_999; seed += 1) summary.add({ ...outcome, seed });
    expect(summary.hasPassed).to.equal(true);
    summary.add({ ...outcome, seed: 2_000 });
    expect(summary.hasPassed).to.equal(false);
    expect(summary.complaints().join("\n"))
      .to.contain("mark not reached: witnessLeads")
      .and.contain("fault too rare");
  });
});

describe("the simulator's parts", () => {
  it("Scheduler runs tasks in order of time, and simultaneous ones in the order of scheduling", () => {
    const scheduler = new Scheduler();
    const ran: string[] = [];
    for (const [delay, name] of [
      [5, "c"],
      [1, "a"],
      [5, "d"],
      [3, "b"],
    ] as const) {
      scheduler.after(delay, () => ran.push(name));
    }
    while (scheduler.runNext());
    expect(ran).to.deep.equal(["a", "b", "c", "d"]);
    expect(scheduler.now).to.equal(5);
  });

  it("Random repeats its numbers only for the same seed and stream", () => {
    const draw = (seed: number, stream: string): number[] => {
      const random = new Random(seed, stream);
      return Array.from({ length: 8 }, () => random.next());
    };
    expect(draw(1, "network")).to.deep.equal(draw(1, "network"));
    expect(draw(1, "network")).to.not.deep.equal(draw(2, "network"));
    expect(draw(1, "network")).to.not.deep.equal(draw(1, "disk"));
  });

  it("parseOptions names a bad option and its allowed values", () => {
    expect(() => parseOptions(["--seeds", "many"])).to.throw(
      UsageError,
      '--seeds is "many", but must be a whole number',
    );
    expect(() => parseOptions(["--servers", "8"])).to.throw(UsageError, "from 1 to 7");
    expect(() => parseOptions(["--without", "rain"])).to.throw(UsageError, "one of loss, duplicate");
    expect(() => parseOptions(["--sed", "1"])).to.throw(UsageError, "--sed");
  });
});
