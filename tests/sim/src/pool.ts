import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Bundle } from "@raftkv/kit/sim";
import type { Outcome, Overrides } from "./outcome.js";

/** Most objects of a run die young. With Node's default size, collecting them takes a fifth of the time. */
const YOUNG_GENERATION_MB = 192;

export interface SeedsOptions {
  readonly bundle: Bundle;
  readonly overrides: Overrides;
  readonly jobs: number;
  /** Returns the next seed to run, or null if there is none. */
  readonly next: () => number | null;
  readonly onOutcome: (outcome: Outcome) => void;
  /** Abandons the seeds that are running, even one that is caught in a loop. */
  readonly signal?: AbortSignal;
}

/** Runs seeds in `jobs` threads, each of which runs one simulation at a time. */
export async function runSeeds(options: SeedsOptions): Promise<void> {
  const { bundle, jobs, next, onOutcome, overrides, signal } = options;
  const work = async (): Promise<void> => {
    const worker = new Worker(new URL("./worker.js", import.meta.url), {
      workerData: { bundle, overrides },
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB },
    });
    try {
      for (let seed = next(); seed !== null; seed = next()) {
        worker.postMessage(seed);
        const [outcome] = await once(worker, "message", { signal }).catch((cause: unknown) => {
          throw new Error(`seed ${seed} has ended its thread`, { cause });
        });
        onOutcome(outcome as Outcome);
      }
    } catch (error) {
      if (signal?.aborted !== true) throw error;
    } finally {
      await worker.terminate();
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
}
