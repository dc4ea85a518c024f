// Generates finite backlogs of jobs under a quota, and runs them with the client of any build.
import type { Client, Queue } from "@raftkv/client";
import { Random, until } from "@raftkv/kit";

interface Step {
  readonly dataBytes: number;
  /** The step stores a key of this size, unless it is 0. The job's last step deletes the keys of the others. */
  readonly storedBytes: number;
  /** The step keeps a result of this size, unless it is 0. */
  readonly resultBytes: number;
  readonly failsOnce: boolean;
}

export interface Backlog {
  readonly seed: number;
  readonly jobs: number;
  readonly steps: readonly Step[];
  readonly attempts: number;
  readonly concurrency: number;
  readonly limits: { readonly keys?: number; readonly bytes?: number };
}

export interface Outcome {
  readonly hasDrained: boolean;
  readonly hasRepeatedLastAttempt: boolean;
}

export function drawBacklog(seed: number): Backlog {
  const random = new Random(seed);
  const attempts = random.pick([1, 2, 5]);
  const sometimes = (): number => (random.chance(0.25) ? random.pick([50, 3_000, 25_000]) : 0);
  const steps = Array.from({ length: random.between(2, 4) }, (_, at) => ({
    dataBytes: random.pick(at === 0 ? [0, 0, 2_000] : [0, 500, 6_000, 12_000]),
    storedBytes: sometimes(),
    resultBytes: sometimes(),
    failsOnce: attempts > 1 && random.chance(0.2),
  }));
  const limits = random.pick([
    { bytes: 10_000 },
    { bytes: 20_000 },
    { keys: 8 },
    { keys: 30, bytes: 10_000 },
  ]);
  return { seed, jobs: random.pick([1, 6, 12]), steps, attempts, concurrency: random.pick([1, 4]), limits };
}

export async function runBacklog(client: Client, backlog: Backlog): Promise<Outcome> {
  const { attempts, concurrency, jobs, limits, seed, steps } = backlog;
  const prefix = `team-${seed}/`;
  const queue = client.namespace(prefix).queue<{ job: number; at: number; text: string }>("backlog");
  const dataOf = (job: number, at: number) => ({ job, at, text: "x".repeat(steps[at]?.dataBytes ?? 0) });
  const optionsOf = (at: number) => ({
    attempts,
    backoffMs: 60_000,
    ...(steps[at]?.resultBytes !== 0 && { keepMs: 3_600_000 }),
  });
  for (let job = 0; job < jobs; job += 1) await queue.add(dataOf(job, 0), optionsOf(0));
  await client.quotas.set({ prefix }, limits);
  const begun = new Set<string>();
  let hasRepeatedLastAttempt = false;
  const worker = queue.work(
    ({ attempt, data: { job, at } }, tx) => {
      const { failsOnce, resultBytes, storedBytes } = steps[at] as Step;
      const name = `${job} ${at} ${attempt}`;
      hasRepeatedLastAttempt ||= attempt === attempts && begun.has(name);
      begun.add(name);
      if (failsOnce && attempt === 1) throw new Error("the provider is down");
      if (storedBytes > 0) tx.put(`stored/${job}/${at}`, "x".repeat(storedBytes));
      if (at + 1 < steps.length) tx.enqueue(queue.job(dataOf(job, at + 1), optionsOf(at + 1)));
      else for (let earlier = 0; earlier < at; earlier += 1) tx.delete(`stored/${job}/${earlier}`);
      return "x".repeat(resultBytes);
    },
    { concurrency, onError: () => {} },
  );
  const hasDrained = await drains(queue, () => begun.size);
  await worker.close();
  return { hasDrained, hasRepeatedLastAttempt };
}

/** Skips all delays, until the queue is empty, a job is dead, or another try of every job has changed nothing. */
export async function drains<Data>(queue: Queue<Data>, progress: () => number): Promise<boolean> {
  for (let previous = ""; ;) {
    const { dead, delayed } = await until("the workers rest", async () => {
      const counts = await queue.counts();
      return counts.waiting + counts.active === 0 && counts;
    });
    const state = `${delayed} ${progress()}`;
    if (dead > 0 || state === previous) return false;
    if (delayed === 0) return true;
    previous = state;
    const ids: string[] = [];
    for await (const { id } of queue.list({ state: "delayed" })) ids.push(id);
    // The pause lets all jobs go on side by side, however fast the worker is.
    await queue.pause();
    await Promise.all(ids.map((id) => queue.promote(id)));
    await queue.resume();
  }
}
