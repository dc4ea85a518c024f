import { expect } from "chai";
import { judge, misfits, mutantsOf, roundsOf, withKillers } from "./mutant-judge.mjs";
import { allMisfits, patchMisfits } from "./mutants-fit.mjs";

/** `npm run mutants fsm` tries the whole list. */
const SHORT_LIST = ["a batch is carried out behind one that failed"];

describe("The mutants", () => {
  it("all apply to the source, and name only tests that exist", async () => {
    expect((await allMisfits()).problems).to.deep.equal([]);
  });

  it("do not fit when their file is gone, or has their original never or twice", () => {
    const changes = [
      { says: "gone", file: "gone.ts", original: "export" },
      { says: "never", file: "index.ts", original: "no such text" },
      { says: "twice", file: "index.ts", original: "export" },
    ];
    expect(misfits("fsm", changes)).to.have.length(3);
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
  it("notice a rule that is broken, and so do the histories", async () => {
    const chosen = (await mutantsOf("fsm")).filter(({ says }) => SHORT_LIST.includes(says));
    const verdicts = await judge("fsm", chosen, { jobs: 1, allHistories: true });
    for (const { mutant, test, histories } of verdicts) {
      expect([test === null, histories], mutant.says).to.deep.equal([false, true]);
    }
    expect(verdicts).to.have.length(SHORT_LIST.length);
  });
});
