import { loadCore, REAL_CORE } from "./core.js";
import { NO_OVERRIDES, ON_REAL_LOG } from "./parameters.js";
import { runSeeds } from "./pool.js";
import { simulate } from "./simulation.js";
import { REAL_WAL } from "./wal-module.js";

/**
 * Simulates a copy of the package that is broken in `file`, with up to `seeds` seeds. `dist` is the URL of its compiled
 * sources, with a trailing slash. Resolves with the first seed that fails and its violation, or with null.
 */
export async function hunt(dist: string, file: string, seeds: number): Promise<string | null> {
  const { core, overrides, wal } = file.startsWith("core/")
    ? { core: `${dist}core/index.js`, wal: REAL_WAL, overrides: NO_OVERRIDES }
    : { core: REAL_CORE, wal: dist, overrides: ON_REAL_LOG };
  const real = await loadCore(REAL_CORE);
  let killer: string | null = null;
  await runSeeds({
    core,
    wal,
    overrides,
    seeds: { from: 1, to: seeds },
    jobs: 1,
    onOutcome: async ({ failure, seed }) => {
      // A seed that also fails on the unmodified code does not count.
      if (failure === null || (await simulate(real, seed, overrides)).failure !== null) return true;
      killer = `seed ${seed}: ${failure.what}`;
      return false;
    },
  });
  return killer;
}
