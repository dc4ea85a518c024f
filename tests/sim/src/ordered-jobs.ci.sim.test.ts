// Runs the workload `ordered-jobs` under every fault, on the client as it is and with planted bugs.
import { byTier, commandOf, seed, seeds } from "@raftkv/kit";
import { misfitOf } from "@raftkv/kit/sim";
import type { Patch } from "@raftkv/kit/sim";
import { expect } from "chai";
import { build, load } from "./build.js";
import type { RunSeed } from "./build.js";
import { FAULTS } from "./inside/faults/all.js";

const FULL = { workloads: ["ordered-jobs"], faults: FAULTS.map(({ name }) => name) };
const BRIEF = { ...FULL, isBrief: true };
const MUTANT_SEEDS_MAX = 40;

const bugIn = (file: string) => (says: string, original: string, replacement: string, symptom: RegExp) => ({
  says,
  symptom,
  patch: { file: `packages/client/src/queue/${file}.ts`, original, replacement } satisfies Patch,
});
const [ofRun, ofAdd, ofItems, ofWait] = [
  bugIn("worker/held-key"),
  bugIn("ordered/adds"),
  bugIn("ordered/items"),
  bugIn("waiting"),
];

const STUCK = /every item ends|out of order/;
const WRONG_END = /the wait for/;
const MUTANTS = [
  ofRun(
    "an item's commit depends on the tail",
    "...changes.compares,",
    "...changes.compares, compare(folder.tail).modRevision.equals(tail?.modRevision ?? 0),",
    /a conflict repeats the handler/,
  ),
  ofItems("a key that goes on gets no successor", "String(number)), ...writes]", "String(number))]", STUCK),
  ofItems(
    "a key ends although an add has slipped in",
    ".if(compare(folder.tail).modRevision.equals(tail?.modRevision ?? 0))",
    "",
    STUCK,
  ),
  ofRun("a key ends although its handler has added to it", " || isWritten(folder.tail)", "", STUCK),
  ofAdd(
    "two adds in one transaction take the same number",
    "(lastNumbers.get(folder.tail) ?? 0) + 1",
    "(lastNumbers.get(folder.tail) ?? 0) + Number(!grown.has(folder.tail))",
    STUCK,
  ),
  ofAdd("once overlooks a result", "earlier?.kv || result", "earlier?.kv", /added twice|run twice/),
  ofItems(
    "an item's id is its place",
    "\\n${createRevision}\\n`)\n    .update(value)",
    "`)",
    /no id of its own/,
  ),
  ofWait(
    "a wait watches only from now on",
    "{ fromRevision, signal }",
    "{ signal }",
    /no answer .* after the last fault/,
  ),
  ofWait(
    "a wait takes the result of an earlier job or step",
    "if (!Array.isArray(outcome)) return outcome;",
    `const result = await client.get(layout.result + id, { signal });
    if (result !== null) return describeEnded(context, "done", result, { signal });
    if (!Array.isArray(outcome)) return outcome;`,
    WRONG_END,
  ),
  ofWait("a wait overlooks a death", 'pointer?.text() === ""', "false", WRONG_END),
];

describe("Jobs in order for each key (C35), and waits for jobs (C34)", () => {
  let runSeed: RunSeed;

  before(async () => {
    runSeed = load(await build(null));
  });

  for (const one of seeds(byTier(1, 3)))
    it(`ends each key's items once and in order, beside a failing key, with seed ${one}`, async () => {
      const { failure } = await runSeed(one, BRIEF);
      expect(failure, failure ?? "").to.equal(null);
    });

  for (const one of seeds(byTier(1, 5)))
    it(`does so under faults that last longer, with seed ${one} @long`, async () => {
      const { failure } = await runSeed(one, FULL);
      const again = commandOf("sim", { whole: true, seed: one, ...FULL, log: true });
      expect(failure, `${failure}\nagain: ${again}\n`).to.equal(null);
    });

  it("has the text that each planted bug replaces", () => {
    expect(MUTANTS.flatMap(({ patch }) => misfitOf(patch) ?? [])).to.deep.equal([]);
  });

  for (const { patch, says, symptom } of MUTANTS)
    it(`fails if ${says}, with a seed from ${seed()} on @long`, async () => {
      const runMutant = load(await build(null, [patch]));
      for (const one of seeds(MUTANT_SEEDS_MAX)) {
        const { failure } = await runMutant(one, BRIEF);
        if (!symptom.test(failure ?? "")) continue;
        expect((await runSeed(one, BRIEF)).failure, `seed ${one} without the bug`).to.equal(null);
        return;
      }
      expect.fail(`the bug survives ${MUTANT_SEEDS_MAX} seeds`);
    });
});
