// A job whose worker has died is a "suspect", since it may have caused the crash. Workers run a suspect's last attempt
// alone, so that a poison job does not use up the attempts of healthy ones. See src/queue/worker/isolation.ts.
import type { Client, Job, Queue, Stm } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { QUIET, all, forEver, onOneNode, reaches } from "./scene.js";

const HEALTHY_JOBS = 1_000;
const PATIENT = { limitMs: 3_000_000, everyMs: 5_000 };

/** Keeps a program with `workers` workers running, as a supervisor does. Closing its client stands for its crash. */
async function supervise(
  cluster: SimulatedCluster,
  options: { readonly workers: number; readonly concurrency: number },
  handler: (job: Job, tx: Stm, crash: () => void) => unknown,
): Promise<void> {
  const own: Client = await cluster.connect();
  const crash = (): void => void own.close().then(() => supervise(cluster, options, handler));
  for (let at = 0; at < options.workers; at += 1)
    own.queue("jobs").work((job, tx) => handler(job, tx, crash), {
      concurrency: options.concurrency,
      ttlSeconds: 3,
      ...QUIET,
    });
}

function onlyDeadAreLeft(jobs: Queue): Promise<unknown> {
  const isSettled = async (): Promise<boolean> => {
    const { active, delayed, waiting } = await jobs.counts();
    return active + delayed + waiting === 0;
  };
  return until("only dead jobs are left", isSettled, PATIENT);
}

/** Returns a list to which the worker adds the data of each job that it begins. */
function startWorkerWhoseFirstJobHangs(jobs: Queue): unknown[] {
  const runs: unknown[] = [];
  const handler = ({ data }: Job) => {
    runs.push(data);
    return runs.length === 1 ? forEver() : undefined;
  };
  jobs.work(handler, { concurrency: 4 });
  return runs;
}

describe("a job that crashes its workers (C15)", () => {
  for (const { programs, workers } of [
    { programs: 1, workers: 1 },
    { programs: 3, workers: 1 },
    { programs: 1, workers: 2 },
  ])
    it(`is the only one of 1,001 to die, with ${programs} × ${workers} workers @long`, () =>
      simulate({ nodes: 1 }, async (cluster) => {
        const random = cluster.world.random.fork();
        const client = await cluster.connect();
        const jobs = client.queue("jobs");
        const poisonAt = random.below(HEALTHY_JOBS);
        const crashAfterMs = random.pick([0, 50, 1_000]);
        const options = { attempts: random.pick([3, 3, 4, 5]), backoffMs: random.pick([0, 0, 1_000]) };
        // A healthy job's data is its duration. The poison job's neighbours run long, so that its crashes hit them.
        const durationMsOf = (at: number): number =>
          Math.abs(at - poisonAt) < 8 ? random.pick([2_000, 10_000, 45_000]) : random.pick([0, 20, 2_000]);
        await Promise.all(
          Array.from({ length: HEALTHY_JOBS + 1 }, (_, at) =>
            jobs.add(at === poisonAt ? "poison" : durationMsOf(at), options),
          ),
        );
        const concurrency = random.pick([16, 64]);
        for (let at = 0; at < programs; at += 1)
          await supervise(cluster, { workers, concurrency }, async ({ data, signal }, tx, crash) => {
            await pause(data === "poison" ? crashAfterMs : Number(data));
            if (data === "poison" && !signal.aborted) crash();
            tx.increment("done");
          });
        await onlyDeadAreLeft(jobs);
        expect((await all(jobs.dead())).map(({ data }) => data)).to.deep.equal(["poison"]);
        expect((await client.get("done"))?.text()).to.equal(String(HEALTHY_JOBS));
      }));

  it(
    "does not kill a neighbour that has failed before",
    onOneNode(async ({ cluster, jobs }) => {
      for (const data of ["flaky", "poison"]) await jobs.add(data, { attempts: 3, backoffMs: 0 });
      await supervise(cluster, { workers: 1, concurrency: 4 }, async ({ attempt, data }, _tx, crash) => {
        if (data === "flaky" && attempt === 1) throw new Error("no");
        await pause(data === "poison" ? 1_000 : 5_000);
        if (data === "poison") crash();
      });
      await onlyDeadAreLeft(jobs);
      expect((await all(jobs.dead())).map(({ data }) => data)).to.deep.equal(["poison"]);
    }),
  );

  /** Returns the key of a job that is due at time 0, with the position `at` in the queue. */
  const suspect = (at: number) =>
    `queues/jobs/v1/due/${"0".repeat(15)}-${String(at).padStart(12, "0")}-${"0".repeat(16)}`;
  /** A stored job that has used 2 of its 3 attempts and has no error, which means that both ended in crashes. */
  const LAST_ATTEMPT = '[null,2,3,0,null,null]\n"suspect"';

  it(
    "lets other jobs run beside a suspect that never returns, even behind a page of further suspects @long",
    onOneNode(async ({ client, jobs }) => {
      await Promise.all(Array.from({ length: 600 }, (_, at) => client.put(suspect(at), LAST_ATTEMPT)));
      await jobs.add("would die with the suspect", { attempts: 1 });
      await jobs.add("later");
      const runs = startWorkerWhoseFirstJobHangs(jobs);
      await until("the later job has run", () => runs.length > 1, PATIENT);
      await pause(120_000);
      expect(runs).to.deep.equal(["suspect", "later"]);
      await until("the job on its last attempt has run too", () => runs.length > 2, PATIENT);
    }),
  );

  it(
    "does not block a worker for ever that cannot run it alone because another handler never returns @long",
    onOneNode(async ({ client, jobs }) => {
      await jobs.add("hangs");
      const runs = startWorkerWhoseFirstJobHangs(jobs);
      await reaches(jobs, { active: 1 });
      await client.put(suspect(0), LAST_ATTEMPT);
      await jobs.add("later");
      await reaches(jobs, { active: 1, waiting: 1 });
      expect(runs).to.deep.equal(["hangs", "later"]);
    }),
  );
});
