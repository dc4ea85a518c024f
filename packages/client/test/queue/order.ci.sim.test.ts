// These tests check when a queue's workers begin jobs: by priority, not during a pause, and within a rate limit.
// `onOneNode` runs a test with the queue `jobs` on a simulated node. `reaches(jobs, counts)` waits until the queue has
// those counts, and without counts until it is empty. `QUIET` silences a worker's errors, and the handler `forEver`
// never returns.
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause as letTimePass, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, all, forEver, onOneNode, reaches } from "./scene.js";

const ROOT = "queues/jobs/v1/";
/** Each job that is waiting or running is stored in one key under this prefix, its "entry". */
const ENTRIES = `${ROOT}due/`;
const PAUSED_KEY = `${ROOT}control/paused`;
/** A rate limit counts the permits of each window in one key under this prefix. */
const PERMIT_COUNTERS = `${ROOT}rate/`;

/** Stores a job that is due, and has lost the first of its two attempts to a crash of its worker. */
async function addCrashedJob(client: Client): Promise<void> {
  const name = `${"0".repeat(15)}-${"0".repeat(12)}-${"0".repeat(16)}`;
  // The header is [id, failed, attempts, backoffMs, error, diedAtMs]. A failure without an error is a crash.
  await client.put(ENTRIES + name, `[null,1,2,0,null,null]\n"suspect"`);
}

/** Adds jobs whose data are the numbers from 0 on. */
const addJobs = (client: Client, count: number) =>
  Promise.all(Array.from({ length: count }, (_, at) => client.queue("jobs").add(at)));

/** Returns the highest number of these times that fall into one second of the clock. */
function mostInOneSecond(timesMs: readonly number[]): number {
  const counts = new Map<number, number>();
  for (const ms of timesMs) {
    const second = Math.floor(ms / 1_000);
    counts.set(second, (counts.get(second) ?? 0) + 1);
  }
  return Math.max(...counts.values());
}

describe("the priorities of a queue (C17)", () => {
  it(
    "run the jobs of one priority in order, and lower ones only when no higher one is due",
    onOneNode(async ({ jobs }) => {
      await jobs.add("high later", { priority: "high", delayMs: 5_000 });
      for (const at of [1, 2]) {
        await jobs.add(`low ${at}`, { priority: "low" });
        await jobs.add(`normal ${at}`);
        // A job with `keepMs` is stored in another form, but must keep its place among the normal ones.
        await jobs.add(`kept ${at}`, { keepMs: 1_000, priority: "normal" });
        await jobs.add(`high ${at}`, { priority: "high", backoffMs: 0 });
      }
      const seen: unknown[] = [];
      jobs.work(({ attempt, data }) => {
        seen.push(data);
        if (data === "high 1" && attempt === 1) throw new Error("no");
        return letTimePass(100);
      }, QUIET);
      await reaches(jobs);
      expect(seen).to.deep.equal([
        "high 1",
        "high 2",
        "high 1", // The second attempt queues behind "high 2".
        "normal 1",
        "kept 1",
        "normal 2",
        "kept 2",
        "low 1",
        "low 2",
        "high later", // The others take less than a second, and this one is due after five.
      ]);
    }),
  );

  it(
    "apply across many pages of jobs, and among workers that choose at random @long",
    onOneNode(async ({ cluster, jobs }) => {
      for (const priority of ["low", "high"] as const)
        await Promise.all(Array.from({ length: 1_500 }, () => jobs.add(priority, { priority })));
      const seen: unknown[] = [];
      for (let at = 0; at < 3; at += 1)
        (await cluster.connect()).queue("jobs").work(({ data }) => seen.push(data), { concurrency: 16 });
      await reaches(jobs);
      // Each of the 3 workers may have claimed 16 of the last high jobs, and not yet begun them.
      expect(seen.indexOf("low")).to.be.at.least(1_500 - 3 * 16);
    }),
  );

  it(
    "apply for a new worker that finds the urgent job only after pages of active ones",
    onOneNode(async ({ cluster, jobs }) => {
      // The entries of running jobs stay in the queue, so a new worker must read past these to find "high".
      await Promise.all(Array.from({ length: 1_000 }, () => jobs.add("active", { priority: "high" })));
      jobs.work(forEver, { concurrency: 1_000 });
      await reaches(jobs, { active: 1_000 });
      await jobs.add("high", { priority: "high" });

      // A new client has not read the cluster's time, so in a transaction it makes "low" due at time 0. That tempts the
      // worker, which can begin such a job at once, without reading the time either.
      const producer = await cluster.connect();
      await producer
        .txn()
        .then(producer.queue("jobs").job("low", { priority: "low" }))
        .commit();

      const seen: unknown[] = [];
      (await cluster.connect()).queue("jobs").work(({ data }) => seen.push(data));
      await until("both have run", () => seen.length === 2, LONG);
      expect(seen).to.deep.equal(["high", "low"]);
    }),
  );

  it(
    "outlast the death of a worker, as keepMs does",
    onOneNode(async ({ cluster, jobs }) => {
      await jobs.add(0, { id: "a", priority: "low", keepMs: 60_000, backoffMs: 0 });
      // Two workers in turn die while they run the job: closing a client stands for that.
      for (let deaths = 0; deaths < 2; deaths += 1) {
        const own = await cluster.connect();
        own.queue("jobs").work(() => own.close(), { ttlSeconds: 1 });
        await letTimePass(5_000);
      }
      jobs.work(() => "sent");
      await reaches(jobs);
      expect(await jobs.get("a")).to.include({ state: "done", priority: "low", failures: 2, result: "sent" });
    }),
  );
});

describe("Queue.pause (C18)", () => {
  it(
    "lets running jobs end, begins none in any worker, and ends with resume",
    onOneNode(async ({ cluster, jobs }) => {
      const seen: unknown[] = [];
      async function startWorker(): Promise<void> {
        (await cluster.connect()).queue("jobs").work(({ data }) => {
          seen.push(data);
          return letTimePass(2_000);
        });
      }
      await jobs.add(1);
      await startWorker();
      await until("the first job runs", () => seen.length === 1, LONG);

      // Repeating `pause` or `resume` changes nothing.
      await jobs.pause();
      await jobs.pause();
      await jobs.add(2, { priority: "high" });
      await startWorker();
      await letTimePass(30_000);
      expect(await jobs.status()).to.include({ waiting: 1, active: 0, paused: true });
      expect(seen).to.deep.equal([1]);

      await jobs.resume();
      await jobs.resume();
      await reaches(jobs);
      expect(seen).to.deep.equal([1, 2]);
    }),
  );

  it(
    "returns a job whose claim arrives after the pause, without counting an attempt",
    onOneNode(async ({ client, cluster, jobs }) => {
      const attempts: number[] = [];
      jobs.work(({ attempt }) => attempts.push(attempt), QUIET);
      await jobs.add(0, { attempts: 1, delayMs: 2_000 });
      await letTimePass(1_500);

      // The log stalls from 1.5 s to 2.5 s, with the pause in it. The job is due at 2 s, so the worker claims it
      // without knowing of the pause, and its claim is applied after the pause.
      const release = cluster.holdLog("n1");
      const pausing = client.put(PAUSED_KEY, "");
      await letTimePass(1_000);
      release();
      const { revision } = await pausing;
      await letTimePass(5_000);

      const { entries } = await client.getRange({ prefix: ENTRIES });
      expect(attempts).to.deep.equal([]);
      expect(entries).to.have.length(1);
      expect(entries[0]?.modRevision, "the job was written back").to.be.above(revision);

      await jobs.resume();
      await reaches(jobs);
      expect(attempts, "it runs as attempt 1").to.deep.equal([1]);
    }),
  );
});

// A rate limit gives out `max` "permits" to begin a job in each window of `perMs`.
describe("the rate limit of a queue (C20)", () => {
  it("is kept in every window by three workers across a leader's death, and is nearly reached @long", () =>
    simulate({ nodes: 3 }, async (cluster, leader) => {
      const client = await cluster.connect();
      await addJobs(client, 3_200);
      // The windows are the seconds of the cluster's clock, which a worker knows to within a few milliseconds.
      const starts: number[] = [];
      const handler = () => {
        starts.push(cluster.driver.machine.wallMs(cluster.world.nowMs));
        return letTimePass(20);
      };
      for (let at = 0; at < 3; at += 1)
        (await cluster.connect()).queue("jobs").work(handler, {
          concurrency: 8,
          rate: { max: 50, perMs: 1_000 },
          ...QUIET,
        });
      await letTimePass(10_000 + cluster.world.random.below(400));
      cluster.kill(leader.name);
      await letTimePass(50_000);
      expect(mostInOneSecond(starts)).to.equal(50);
      // The workers have run for 10 + 50 s and a fraction, which is about 61 windows.
      expect(starts.length / 61).to.be.at.least(45);
    }));

  it(
    "does not add permits that an outage has delayed to those of a later window",
    onOneNode(async ({ client, cluster, jobs }) => {
      await addJobs(client, 40);
      const starts: number[] = [];
      const wallMs = (): number => cluster.driver.machine.wallMs(cluster.world.nowMs);
      jobs.work(() => starts.push(wallMs()), {
        // A worker with a higher concurrency would ask again at once, and so replace the late permits.
        concurrency: 5,
        rate: { max: 5, perMs: 1_000 },
        ...QUIET,
      });
      // The log stalls 100 ms before a window begins, and resumes in the middle of the window after that.
      const untilThirdWindowMs = 3_000 - (wallMs() % 1_000);
      await letTimePass(untilThirdWindowMs - 100);
      const release = cluster.holdLog("n1");
      await letTimePass(100 + 1_000 + 500);
      release();
      await reaches(jobs);
      expect(mostInOneSecond(starts)).to.equal(5);
    }),
  );

  it("keeps a job whose permit ends during a slow claim, instead of passing it between the workers", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      await addJobs(client, 50);
      // Getting a permit and claiming a job take a round trip each, which together outlast a window of 100 ms.
      cluster.world.network.latencyMs = 30;
      // A worker that gives a job back writes its entry again.
      const rewritten: string[] = [];
      async function watchEntries(): Promise<void> {
        for await (const { key, kind } of client.watch({ prefix: ENTRIES }))
          if (kind === "put") rewritten.push(key);
      }
      // The watch fails when the client is closed.
      watchEntries().catch(() => {});
      let begun = 0;
      for (let at = 0; at < 2; at += 1)
        (await cluster.connect()).queue("jobs").work(() => (begun += 1), { rate: { max: 1, perMs: 100 } });
      await until("all jobs have begun", () => begun === 50, LONG);
      expect(rewritten).to.deep.equal([]);
    }));

  it(
    "gives no permits to a worker while it runs a job alone that is suspected of causing crashes",
    onOneNode(async ({ client, jobs }) => {
      await addCrashedJob(client);
      jobs.work(forEver, { concurrency: 16, rate: { max: 5, perMs: 1_000 } });
      await reaches(jobs, { active: 1 });
      await addJobs(client, 20);
      const counters = async () =>
        (await client.getRange({ prefix: PERMIT_COUNTERS })).entries.map((kv) => kv.text());
      const before = await counters();
      await letTimePass(10_000);
      expect(await counters()).to.deep.equal(before);
    }),
  );

  it(
    "leaves the jobs over the limit waiting in order, and closes without waiting for the next window",
    onOneNode(async ({ client, jobs }) => {
      await addJobs(client, 10);
      // The window lasts for weeks, so only 3 of the 10 jobs run.
      const worker = jobs.work(() => {}, { concurrency: 16, rate: { max: 3, perMs: 2 ** 31 - 1 } });
      await reaches(jobs, { waiting: 7 });
      await letTimePass(10_000);
      await worker.close();
      const waiting = await all(jobs.list({ state: "waiting" }));
      expect(waiting.map(({ data }) => data)).to.deep.equal([3, 4, 5, 6, 7, 8, 9]);
    }),
  );
});
