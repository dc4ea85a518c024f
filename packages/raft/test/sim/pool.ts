import { Worker } from "node:worker_threads";
import type { Outcome } from "./simulation.js";
import type { WorkerTask } from "./worker.js";

const WORKER = new URL("./worker.js", import.meta.url);

/**
 * A seed is considered hung after this much CPU time, although it normally needs a few seconds at most. Wall-clock time
 * is not used, because it depends on how busy the machine is.
 */
const HANG_CPU_SECONDS = 60;
const LOOK_MILLIS = 1_000;

export interface PoolOptions extends WorkerTask {
  readonly seeds: { readonly from: number; readonly to: number };
  readonly jobs: number;
  /** Called as each seed finishes, in no particular order. Returning false stops the run. */
  readonly onOutcome: (outcome: Outcome) => boolean | Promise<boolean>;
}

/** Runs the seeds in worker threads. Resolves when all have finished or `onOutcome` has stopped the run. */
export async function runSeeds(options: PoolOptions): Promise<void> {
  const { from, to } = options.seeds;
  let next = from;
  let isEnough = false;
  const take = (): number | null => {
    if (isEnough || next > to) return null;
    next += 1;
    return next - 1;
  };
  const jobs = Math.min(options.jobs, to - from + 1);
  const report = async (outcome: Outcome): Promise<void> => {
    if (!isEnough && !(await options.onOutcome(outcome))) isEnough = true;
  };
  await Promise.all(Array.from({ length: jobs }, () => runThread(options, take, report)));
}

function runThread(
  task: WorkerTask & { readonly jobs: number },
  take: () => number | null,
  report: (outcome: Outcome) => Promise<void>,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const { core, overrides, wal } = task;
    const worker = new Worker(WORKER, { workerData: { core, overrides, wal } satisfies WorkerTask });
    let current = 0;
    let watchdog: NodeJS.Timeout | undefined;
    const startWatchdog = (): void => {
      const before = process.cpuUsage();
      watchdog = setInterval(() => {
        // This is the CPU time of all threads, so the limit is multiplied by their number.
        const { system, user } = process.cpuUsage(before);
        if (system + user > HANG_CPU_SECONDS * 1e6 * task.jobs)
          giveUp("stalled: a step of the core does not come back", `in ${HANG_CPU_SECONDS} s`);
      }, LOOK_MILLIS);
    };
    const end = (): void => {
      clearInterval(watchdog);
      worker.terminate().then(() => resolve(), reject);
    };
    /** A hung loop can only be stopped by terminating its thread. A new thread runs the remaining seeds. */
    const giveUp = (what: string, stack: string): void => {
      clearInterval(watchdog);
      Promise.all([report(ended(current, what, stack)), worker.terminate()])
        .then(() => runThread(task, take, report))
        .then(resolve, reject);
    };
    const give = (): void => {
      clearInterval(watchdog);
      const seed = take();
      if (seed === null) return end();
      current = seed;
      startWatchdog();
      worker.postMessage(seed);
    };
    // This handles exceptions that the simulation could not catch.
    worker.on("error", (error) => giveUp(`${error.name}: ${error.message}`, error.stack ?? ""));
    worker.on("message", (outcome: Outcome) => {
      clearInterval(watchdog);
      report(outcome).then(give, reject);
    });
    give();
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
