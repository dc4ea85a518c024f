// Runs the workload `ordered-jobs` under every fault.
import { byTier, commandOf, seeds } from "@raftkv/kit";
import { expect } from "chai";
import { build, load } from "./build.js";
import type { RunSeed } from "./build.js";
import { FAULTS } from "./inside/faults/all.js";

const FULL = { workloads: ["ordered-jobs"], faults: FAULTS.map(({ name }) => name) };
const BRIEF = { ...FULL, isBrief: true };

describe("Jobs in order for each key (C35), and waits for jobs (C34)", () => {
  let runSeed: RunSeed;

  before(async () => {
    runSeed = load(await build());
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
});
