// Runs the workload `ordered-jobs` under every fault, on examples/src/ordered-queue.ts and on copies with a planted bug.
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

const bug = (says: string, original: string, replacement: string, symptom: RegExp) => ({
  says,
  symptom,
  patch: { file: "examples/src/ordered-queue.ts", original, replacement } satisfies Patch,
});

const STUCK = /every item ends/;
const MUTANTS = [
  bug(
    "a run that handles an item reads the tail",
    "stored === null && next > (await numberAt(tx, tail))",
    "next > (await numberAt(tx, tail))",
    /a conflict repeats the handler/,
  ),
  bug("a run that handles an item enqueues no successor", "tx.enqueue(this.#jobOf(job.id));", "", STUCK),
  bug(
    "a key ends without a check of what its last run has read",
    "for (const counter of [head, tail]) tx.delete(counter);",
    "",
    STUCK,
  ),
  bug(
    "only a key's first add enqueues its job",
    "tx.enqueue(this.#jobOf(key));",
    `const job = this.#jobOf(key);
    void tx.get(this.#placesOf(key).tail).then((tail) => tail === null && tx.enqueue(job)).catch(() => {});`,
    /every item ends \(removed /,
  ),
  bug(
    "a missing item ends its key",
    "stored === null && next > (await numberAt(tx, tail))",
    "stored === null",
    /every item ends|out of order/,
  ),
  bug(
    "the items lie outside the queue's prefix",
    "`queues/${this.jobs.name}/ordered/",
    "`ordered/${this.jobs.name}/",
    /outside the queue's prefix/,
  ),
  bug(
    "two adds in one transaction take the same number",
    "tx.increment(tail);",
    "tx.put(tail, String((await numberAt(tx, tail)) + 1));",
    /every item ends|out of order/,
  ),
];

describe("The example of jobs in order for each key", () => {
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
