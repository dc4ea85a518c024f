import { once } from "node:events";
import type { Worker } from "node:worker_threads";

const LOOK_MS = 1_000;

export interface SeedPoolOptions<Outcome> {
  /** Starts a thread that answers each seed with its outcome. */
  readonly startWorker: () => Worker;
  readonly jobs: number;
  /** Returns the next seed to run, or null if there is none. */
  readonly next: () => number | null;
  readonly onOutcome: (outcome: Outcome) => void | Promise<void>;
  /** Returns the outcome of a seed that crashed or hung its thread. A new thread goes on, unless this throws. */
  readonly outcomeOfLost: (seed: number, cause: Error | "hung") => Outcome;
  /** A seed has hung after this much processor time. Wall-clock time would depend on how busy the machine is. */
  readonly hangCpuSeconds?: number;
  /** Abandons the seeds that are running, even one that is caught in a loop. */
  readonly signal?: AbortSignal;
}

/** Runs seeds in up to `jobs` threads, each of which runs one at a time. */
export async function runSeedPool<Outcome>(options: SeedPoolOptions<Outcome>): Promise<void> {
  await Promise.all(Array.from({ length: options.jobs }, () => runJob(options)));
}

async function runJob<Outcome>(options: SeedPoolOptions<Outcome>): Promise<void> {
  const { next, onOutcome, outcomeOfLost, signal, startWorker } = options;
  let worker: Worker | null = null;
  try {
    for (let seed = next(); seed !== null; seed = next()) {
      worker ??= startWorker();
      const answer = await runSeed(worker, seed, options);
      if (signal?.aborted === true) return;
      if (Array.isArray(answer)) await onOutcome(answer[0] as Outcome);
      else {
        await worker.terminate();
        worker = null;
        await onOutcome(outcomeOfLost(seed, answer));
      }
    }
  } finally {
    await worker?.terminate();
  }
}

/** Resolves with the arguments of the thread's next message, or with the reason why none will come. */
function runSeed<Outcome>(
  worker: Worker,
  seed: number,
  { hangCpuSeconds = Infinity, jobs, signal }: SeedPoolOptions<Outcome>,
): Promise<unknown[] | Error | "hung"> {
  const before = process.cpuUsage();
  let watchdog: NodeJS.Timeout;
  return new Promise<unknown[] | Error | "hung">((resolve) => {
    watchdog = setInterval(() => {
      // This is the time of all threads, so the limit is multiplied by their number.
      const { system, user } = process.cpuUsage(before);
      if (system + user > hangCpuSeconds * 1e6 * jobs) resolve("hung");
    }, LOOK_MS).unref();
    once(worker, "message", { signal }).then(resolve, resolve);
    worker.postMessage(seed);
  }).finally(() => clearInterval(watchdog));
}
