import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { parseOptions, replayLine } from "../packages/raft/dist-test/sim/arguments.js";
import { loadCore } from "../packages/raft/dist-test/sim/core.js";
import { NO_OVERRIDES } from "../packages/raft/dist-test/sim/parameters.js";
import { shrink } from "../packages/raft/dist-test/sim/shrink.js";
import { simulate } from "../packages/raft/dist-test/sim/simulation.js";
import { writeDeclarations } from "../tests/kit/dist/index.js";
import { MutantError, inCopy, judge, misfits, mutantsOf, roundsOf, withKillers } from "./mutant-judge.mjs";
import { patchMisfits } from "./mutants-fit.mjs";

/** `npm run mutants fsm` tries the whole list. */
const SHORT_LIST = ["a batch is carried out behind one that failed"];

describe("The mutants", () => {
  // A mutant is compiled against the declarations of its package.
  before(writeDeclarations);

  it("do not fit when their file is gone, or has their original never or twice", () => {
    const changes = [
      { says: "gone", file: "gone.ts", original: "export" },
      { says: "never", file: "index.ts", original: "no such text" },
      { says: "twice", file: "index.ts", original: "export" },
    ];
    expect(misfits("fsm", changes)).to.have.length(3);
  });

  it("are an error when they do not apply, or do not compile", async () => {
    for (const [original, what] of [
      ["no such line", "occurs 0 times"],
      ["return advanceCommit(state, index);", "does not compile"],
    ]) {
      const mutant = { says: what, file: "core/commit.ts", original, replacement: "return 7;" };
      const error = await inCopy("raft", mutant, () => null).catch((thrown) => thrown);
      expect(error).to.be.instanceOf(MutantError);
      expect(error.message).to.contain(what);
    }
  });

  it("of the node include the rule of the log that it upholds", async () => {
    expect((await mutantsOf("node")).map(({ rule }) => rule)).to.include("W12");
  });

  it("of the simulator do not fit when their file is gone, or an earlier patch has taken their text", async () => {
    const patch = { file: "package.json", original: '"name": "raftkv"', replacement: "" };
    expect(await patchMisfits([patch])).to.deep.equal([]);
    expect(await patchMisfits([patch, patch, { ...patch, file: "gone.ts" }])).to.have.length(2);
  });
});

describe("The known killer of a mutant", () => {
  const suite = { first: ["store"], last: ["histories"], leftOut: [] };
  const there = ["histories", "read/ranges", "store", "tables/parts"];
  const mutant = { says: "it is wrong", file: "tables/table.ts" };

  it("is tried alone, and then every other test file", () => {
    expect(roundsOf(mutant, suite, there, { "it is wrong": "ranges" })).to.deep.equal([
      ["read/ranges"],
      ["tables/parts", "store", "histories"],
    ]);
  });

  it("may be unknown or gone: the mutant meets every test file", () => {
    for (const killers of [{}, { "it is wrong": "gone" }]) {
      expect(roundsOf(mutant, suite, there, killers)).to.deep.equal([
        ["tables/parts", "store", "read/ranges", "histories"],
      ]);
    }
  });

  it("does not count for a mutant that names its tests", () => {
    const named = { ...mutant, tests: ["store"] };
    expect(roundsOf(named, suite, there, { "it is wrong": "ranges" })).to.deep.equal([["store"]]);
  });

  it("is recorded for those that were killed, kept for the others, and dropped with its mutant", () => {
    const [killed, alive, untried] = [{ says: "killed" }, { says: "alive" }, { says: "untried" }];
    const known = { killed: "store", untried: "parts", removed: "store" };
    const verdicts = [
      { mutant: killed, killer: "ranges" },
      { mutant: alive, killer: null },
    ];
    expect(withKillers(known, [killed, alive, untried], verdicts)).to.deep.equal({
      killed: "ranges",
      untried: "parts",
    });
  });
});

describe("The tests of the state machine", () => {
  before(writeDeclarations);

  it("notice a rule that is broken, and so do the histories", async () => {
    const chosen = (await mutantsOf("fsm")).filter(({ says }) => SHORT_LIST.includes(says));
    const verdicts = await judge("fsm", chosen, { jobs: 1, allHistories: true });
    for (const { mutant, test, histories } of verdicts) {
      expect([test === null, histories], mutant.says).to.deep.equal([false, true]);
    }
    expect(verdicts).to.have.length(SHORT_LIST.length);
  });
});

describe("The simulator of the core", () => {
  before(writeDeclarations);

  const OLD_ENTRIES = "entries of earlier terms are committed by counting (figure 8)";
  const mutantThat = async (says) => (await mutantsOf("raft")).find((mutant) => mutant.says === says);

  // The first few seeds kill these, each through a different check.
  for (const [says, seeds] of [
    ["entries are acknowledged before they are on disk", 100],
    [OLD_ENTRIES, 100],
    ["a lease ends after the others are free to elect another", 100],
    ["an append counts as durable as soon as it is written", 60],
    ["a segment's name is not on disk when its first record is acknowledged", 60],
  ]) {
    it(`notices that ${says}`, async () => {
      const [{ test }] = await judge("raft", [await mutantThat(says)], { jobs: 1, seeds });
      expect(test).to.match(/^seed /);
    });
  }

  it("fails on a mutant with a smaller version of itself that runs again", async () => {
    const core = await inCopy("raft", await mutantThat(OLD_ENTRIES), (folder) =>
      loadCore(pathToFileURL(`${folder}/dist/core/index.js`).href),
    );
    let failing = await simulate(core, 1, NO_OVERRIDES);
    while (failing.failure === null && failing.seed < 50)
      failing = await simulate(core, failing.seed + 1, NO_OVERRIDES);
    expect(failing.failure?.what).to.contain("(R9)");
    const smaller = await shrink(core, failing, NO_OVERRIDES);
    expect(smaller.outcome.failure?.what).to.equal(failing.failure.what);
    expect(smaller.outcome.steps).to.be.at.most(failing.steps);
    const { seeds, overrides } = parseOptions(
      replayLine(failing.seed, smaller.overrides).split(" ").slice(4),
    );
    expect(await simulate(core, seeds.from, overrides)).to.deep.equal(smaller.outcome);
  });
});
