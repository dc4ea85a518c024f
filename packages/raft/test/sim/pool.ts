import { Worker } from "node:worker_threads";
import { runSeedPool } from "@raftkv/kit";
import type { Outcome } from "./simulation.js";
import type { WorkerTask } from "./worker.js";

const WORKER = new URL("./worker.js", import.meta.url);

/** A seed normally needs a few seconds at most. */
const HANG_CPU_SECONDS = 60;

export interface PoolOptions extends WorkerTask {
  readonly seeds: { readonly from: number; readonly to: number };
  readonly jobs: number;
  /** Called as each seed finishes, in no particular order. Returning false stops the run. */
  readonly onOutcome: (outcome: Outcome) => boolean | Promise<boolean>;
}

/** Runs the seeds in worker threads. Resolves when all have finished or `onOutcome` has stopped the run. */
export async function runSeeds(options: PoolOptions): Promise<void> {
  const { jobs, onOutcome, overrides, seeds } = options;
  let next = seeds.from;
  let isEnough = false;
  await runSeedPool<Outcome>({
    startWorker: () => new Worker(WORKER, { workerData: { overrides } satisfies WorkerTask }),
    jobs,
    hangCpuSeconds: HANG_CPU_SECONDS,
    next: () => (isEnough || next > seeds.to ? null : next++),
    onOutcome: async (outcome) => {
      if (!isEnough && !(await onOutcome(outcome))) isEnough = true;
    },
    outcomeOfLost: (seed, cause) =>
      cause === "hung"
        ? ended(seed, "stalled: a step of the core does not come back", `in ${HANG_CPU_SECONDS} s`)
        : ended(seed, `${cause.name}: ${cause.message}`, cause.stack ?? ""),
  });
}

/** Returns the outcome for a seed that hung or crashed its thread. */
function ended(seed: number, what: string, stack: string): Outcome {
  return {
    seed,
    failure: { what, message: what, stack },
    trace: "",
    steps: 0,
    virtualMicros: 0,
    livenessTimeouts: 0,
    counts: {},
    marks: {},
  };
}
