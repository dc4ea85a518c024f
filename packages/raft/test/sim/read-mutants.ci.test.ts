// These tests show that the simulator has the schedules in which a wrongly confirmed read does harm. A change of the
// core or the simulator can shift the seeds. `npm run mutants raft -- --only R18` then prints new ones.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { temporaryDirectory } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";
import { REQUEST_MUTANTS } from "../mutants/reads.js";
import { loadCore, REAL_CORE } from "./core.js";
import type { CoreModule } from "./core.js";
import { NO_OVERRIDES } from "./parameters.js";
import { simulate } from "./simulation.js";

const STALE_READ = "a read sees what was committed before it was asked (R18, R19)";
const WRONG_TERM = "a read index answers a request of the leader's own term (R18)";

const CATCHES = [
  { mutant: REQUEST_MUTANTS.minority, seed: 42, broken: STALE_READ },
  { mutant: REQUEST_MUTANTS.learner, seed: 149, broken: STALE_READ },
  { mutant: REQUEST_MUTANTS.olderTerm, seed: 3, broken: WRONG_TERM },
  { mutant: REQUEST_MUTANTS.nothingCommitted, seed: 4, broken: STALE_READ },
  { mutant: REQUEST_MUTANTS.otherReads, seed: 76, broken: STALE_READ },
];

function coreWith({ file, original, replacement }: Mutant): Promise<CoreModule> {
  const folder = temporaryDirectory();
  cpSync(new URL(".", REAL_CORE), join(folder, "core"), { recursive: true });
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module" }));
  const path = join(folder, file.replace(/\.ts$/, ".js"));
  const around = readFileSync(path, "utf8").split(original);
  expect(around, `the parts around "${original}"`).to.have.length(2);
  writeFileSync(path, around.join(replacement));
  return loadCore(pathToFileURL(join(folder, "core/index.js")).href);
}

describe("the simulator, on a core that confirms reads wrongly (R18)", () => {
  for (const { broken, mutant, seed } of CATCHES) {
    it(`notices with seed ${seed} that ${mutant.says}`, async () => {
      const mutated = await simulate(await coreWith(mutant), seed, NO_OVERRIDES);
      expect(mutated.failure?.what).to.equal(broken);
      const sound = await simulate(await loadCore(REAL_CORE), seed, NO_OVERRIDES);
      expect(sound.failure).to.equal(null);
    });
  }
});
