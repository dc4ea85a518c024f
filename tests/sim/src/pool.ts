import { Worker } from "node:worker_threads";
import { runSeedPool } from "@raftkv/kit";
import type { SeedPoolOptions } from "@raftkv/kit";
import type { Bundle } from "@raftkv/kit/sim";
import type { Outcome, Overrides } from "./outcome.js";

/** Most objects of a run die young. With Node's default size, collecting them takes a fifth of the time. */
const YOUNG_GENERATION_MB = 192;

export interface SeedsOptions extends Omit<SeedPoolOptions<Outcome>, "startWorker" | "outcomeOfLost"> {
  readonly bundle: Bundle;
  readonly overrides: Overrides;
}

export function runSeeds({ bundle, overrides, ...pool }: SeedsOptions): Promise<void> {
  return runSeedPool({
    ...pool,
    startWorker: () =>
      new Worker(new URL("./worker.js", import.meta.url), {
        workerData: { bundle, overrides },
        resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB },
      }),
    outcomeOfLost: (seed, cause) => {
      throw new Error(`seed ${seed} has ended its thread`, { cause });
    },
  });
}
