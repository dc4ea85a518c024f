import { expect } from "chai";
import { parseOptions, replayLine } from "./arguments.js";
import { ON_REAL_LOG } from "./parameters.js";
import { runSeeds } from "./pool.js";
import { simulate } from "./simulation.js";
import { Summary } from "./summary.js";

/** These runs are short, because the test needs many openings rather than many steps. */
const SHORT = { ...ON_REAL_LOG, steps: 2_000 };

describe("the simulator over the real log", () => {
  it("passes 16 seeds in threads, with torn, lost and failing writes (W1 to W11)", async () => {
    const summary = new Summary();
    const onOutcome = (outcome: Parameters<Summary["add"]>[0]): boolean => {
      summary.add(outcome);
      return true;
    };
    const seeds = { from: 1, to: 16 };
    await runSeeds({ overrides: SHORT, seeds, jobs: 1, onOutcome });
    const failures = summary.failures.map(
      ({ seed, failure }) => `${failure?.message}; again: ${replayLine(seed, SHORT)}`,
    );
    expect(failures).to.deep.equal([]);
    for (const kind of ["openings", "rotations", "segmentsDeleted", "tornTails", "refusals"] as const)
      expect(summary.counts.get(kind), kind).to.be.above(0);
  });

  it("produces the same trace for the same seed, although the log is asynchronous", async () => {
    const runs = [];
    for (const seed of [3, 3, 4]) runs.push(await simulate(seed, SHORT));
    const [first, again, other] = runs;
    expect(first?.failure).to.equal(null);
    expect(again).to.deep.equal(first);
    expect(other?.trace).to.not.equal(first?.trace);
  });

  it("fails a run of 1,000 seeds, but not of 999, if a kind of disk fault never occurred", async () => {
    const summary = new Summary();
    const outcome = await simulate(1, { ...ON_REAL_LOG, servers: 1, steps: 10 });
    for (let seed = 1; seed <= 999; seed += 1) summary.add({ ...outcome, seed });
    expect(summary.hasPassed).to.equal(true);
    summary.add({ ...outcome, seed: 1_000 });
    expect(summary.hasPassed).to.equal(false);
    expect(summary.complaints().join("\n")).to.contain("fault too rare: staleSegment");
  });

  it("prints a replay command that parses back to the same seed and options", () => {
    const overrides = { ...ON_REAL_LOG, servers: 2, without: ["bitFlip", "loss"] as const };
    const options = parseOptions(replayLine(7, overrides).split(" ").slice(4));
    expect(options).to.deep.include({ seeds: { from: 7, to: 7 }, overrides });
  });
});
