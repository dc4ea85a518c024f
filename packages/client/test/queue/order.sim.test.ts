// `reaches(jobs, counts)` waits until the queue has those counts, and without counts until it is empty. `pause(ms)`
// lets simulated time pass. A rate limit gives out `max` "permits" to begin a job in each window of `perMs`.
import type { Client, RaftKvError } from "@raftkv/client";
import { itLong, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, all, codeOf, forEver, onOneNode, reaches, storedKeys } from "./scene.js";

const ROOT = "queues/jobs/v1/";
/** A worker of 0.3.0 takes the entries whose keys match this, and recovers the claims under `claim/`. */
const PLAIN_ENTRY = /^due\/\d{15}-[0-9a-z]{12}-[0-9a-f]{16}$/;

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
        await jobs.add(`kept ${at}`, { keepMs: 1_000, priority: "normal" });
        await jobs.add(`high ${at}`, { priority: "high", backoffMs: 0 });
      }
      const seen: unknown[] = [];
      jobs.work(({ attempt, data }) => {
        seen.push(data);
        if (data === "high 1" && attempt === 1) throw new Error("no");
        return pause(100);
      }, QUIET);
      await reaches(jobs);
      expect(seen).to.deep.equal([
        "high 1",
        "high 2",
        "high 1",
        "normal 1",
        "kept 1",
        "normal 2",
        "kept 2",
        "low 1",
        "low 2",
        "high later",
      ]);
    }),
  );

  itLong(
    "apply across many pages of jobs, and among workers that choose at random",
    onOneNode(async ({ cluster, jobs }) => {
      for (const priority of ["low", "high"] as const)
        await Promise.all(Array.from({ length: 1_500 }, () => jobs.add(priority, { priority })));
      const seen: unknown[] = [];
      for (let at = 0; at < 3; at += 1)
        (await cluster.connect()).queue("jobs").work(({ data }) => seen.push(data), { concurrency: 16 });
      await reaches(jobs);
      // The last urgent jobs may be claimed and not yet begun.
      expect(seen.indexOf("low")).to.be.at.least(1_500 - 3 * 16);
    }),
  );

  it(
    "apply for a new worker that finds the urgent job only after pages of active ones",
    onOneNode(async ({ cluster, jobs }) => {
      await Promise.all(Array.from({ length: 1_000 }, () => jobs.add("active", { priority: "high" })));
      jobs.work(forEver, { concurrency: 1_000 });
      await reaches(jobs, { active: 1_000 });
      await jobs.add("high", { priority: "high" });
      // A client that has not read the time gives its job the time 0, so the worker need not read it either.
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
    "hide a job that needs a newer worker, and its claim, from workers of 0.3.0",
    onOneNode(async ({ client, jobs }) => {
      for (const options of [{ priority: "high" }, { priority: "low" }, { keepMs: 1 }] as const)
        await jobs.add(0, options);
      jobs.work(forEver, { concurrency: 4 });
      await reaches(jobs, { active: 3 });
      const seenByOld = async () =>
        (await storedKeys(client)).filter((key) => PLAIN_ENTRY.test(key) || key.startsWith("claim/"));
      expect(await seenByOld()).to.deep.equal([]);
      await jobs.add(0, { priority: "normal", keepMs: 0 });
      await reaches(jobs, { active: 4 });
      expect(await seenByOld()).to.have.length(2);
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
        await pause(5_000);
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
          return pause(2_000);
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
      await pause(30_000);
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
      await pause(1_500);
      // The pause is in the log, but not yet applied, when the job becomes due.
      const release = cluster.holdLog("n1");
      const pausing = client.put(`${ROOT}control/paused`, "");
      await pause(1_000);
      release();
      const { revision } = await pausing;
      await pause(5_000);
      const { entries } = await client.getRange({ prefix: `${ROOT}due/` });
      expect(attempts).to.deep.equal([]);
      expect(entries).to.have.length(1);
      expect(entries[0]?.modRevision, "the job was written back").to.be.above(revision);
      await jobs.resume();
      await reaches(jobs);
      expect(attempts).to.deep.equal([1]);
    }),
  );

  it(
    "is refused beside a worker of 0.3.0, and one that starts later is reported",
    onOneNode(async ({ client, jobs }) => {
      const reports: string[] = [];
      jobs.work(() => {}, { onError: (error) => reports.push((error as RaftKvError).code) });
      // This key makes the queue appear to have a worker of 0.3.0.
      await client.put(`${ROOT}claimer/old`, "");
      expect(await codeOf(() => jobs.pause())).to.equal("NOT_UPGRADED");
      await client.delete(`${ROOT}claimer/old`);
      await jobs.pause();
      await client.put(`${ROOT}claimer/later`, "");
      await jobs.add(1);
      await pause(1_000);
      expect(reports).to.deep.equal(["NOT_UPGRADED"]);
      expect(await jobs.status()).to.include({ paused: true, workers: 2, outdatedWorkers: 1 });
    }),
  );
});

describe("the rate limit of a queue (C20)", () => {
  const fill = (client: Client, count: number) =>
    Promise.all(Array.from({ length: count }, (_, at) => client.queue("jobs").add(at)));

  itLong("is kept in every window by three workers across a leader's death, and is nearly reached", () =>
    simulate({ nodes: 3 }, async (cluster, leader) => {
      const client = await cluster.connect();
      await fill(client, 3_200);
      // A start belongs to the window of its worker's reading, which lags by a few milliseconds at most.
      const starts: number[] = [];
      const handler = () => {
        starts.push(cluster.driver.machine.wallMs(cluster.world.nowMs));
        return pause(20);
      };
      for (let at = 0; at < 3; at += 1)
        (await cluster.connect()).queue("jobs").work(handler, {
          concurrency: 8,
          rate: { max: 50, perMs: 1_000 },
          ...QUIET,
        });
      await pause(10_000 + cluster.world.random.below(400));
      cluster.kill(leader.name);
      await pause(50_000);
      expect(mostInOneSecond(starts)).to.equal(50);
      // The workers have run for 10 + 50 s and a fraction, which is about 61 windows.
      expect(starts.length / 61).to.be.at.least(45);
    }),
  );

  it(
    "does not add permits that an outage has delayed to those of a later window",
    onOneNode(async ({ client, cluster, jobs }) => {
      await fill(client, 40);
      const starts: number[] = [];
      const wallMs = (): number => cluster.driver.machine.wallMs(cluster.world.nowMs);
      jobs.work(() => starts.push(wallMs()), {
        // A worker with a higher concurrency would ask again at once, and so replace the late permits.
        concurrency: 5,
        rate: { max: 5, perMs: 1_000 },
        ...QUIET,
      });
      // The log stalls 100 ms before a window begins, and resumes in the middle of the window after that.
      await pause(2_900 - (wallMs() % 1_000));
      const release = cluster.holdLog("n1");
      await pause(1_600);
      release();
      await reaches(jobs);
      expect(mostInOneSecond(starts)).to.equal(5);
    }),
  );

  it("keeps a job whose permit ends during a slow claim, instead of passing it between the workers", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      await fill(client, 50);
      cluster.world.network.latencyMs = 30;
      const rewritten: string[] = [];
      async function watchEntries(): Promise<void> {
        for await (const { key, kind } of client.watch({ prefix: `${ROOT}due/` }))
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
      // This stored job has lost the first of its two attempts to a crash.
      const suspect = `[null,1,2,0,null,null]\n"suspect"`;
      await client.put(`${ROOT}due/${"0".repeat(15)}-${"0".repeat(12)}-${"0".repeat(16)}`, suspect);
      jobs.work(forEver, { concurrency: 16, rate: { max: 5, perMs: 1_000 } });
      await reaches(jobs, { active: 1 });
      await fill(client, 20);
      const counters = async () =>
        (await client.getRange({ prefix: `${ROOT}rate/` })).entries.map((kv) => kv.text());
      const before = await counters();
      await pause(10_000);
      expect(await counters()).to.deep.equal(before);
    }),
  );

  it(
    "leaves the jobs over the limit waiting in order, and closes without waiting for the next window",
    onOneNode(async ({ client, jobs }) => {
      await fill(client, 10);
      const worker = jobs.work(() => {}, { concurrency: 16, rate: { max: 3, perMs: 2 ** 31 - 1 } });
      await reaches(jobs, { waiting: 7 });
      await pause(10_000);
      await worker.close();
      const waiting = await all(jobs.list({ state: "waiting" }));
      expect(waiting.map(({ data }) => data)).to.deep.equal([3, 4, 5, 6, 7, 8, 9]);
    }),
  );
});
